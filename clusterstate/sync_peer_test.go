package clusterstate

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func (r *rig) quietBytes() float64 {
	return r.sentBy(func() { r.must(r.Run(time.Minute)) })
}

func TestQuietClusterSendsNothingForItsState(t *testing.T) {
	options := sim.Options{Nodes: 8, Seed: testenv.Seed(1)}
	r := newRig(t, options, withFiles)
	op := setOp(1, 100)
	op.Expires = r.node(0).Now().Add(time.Hour).UnixMilli()
	r.write(0, op, addOp(1))
	r.must(r.Run(10 * time.Second))
	without := newRig(t, options, func(int) (Config, bool) { return Config{}, false })
	without.must(without.Run(10 * time.Second))
	// A probe at the edge of the minute can count or not.
	if got, want := r.quietBytes(), without.quietBytes(); got > want+want/60 {
		t.Errorf("a node sends %.0f bytes a minute, and %.0f without cluster state", got, want)
	}
}

// spread returns the median time of some writes, and the bytes of one for each member.
func (r *rig) spread(valueBytes int) (time.Duration, float64) {
	const writes = 11
	quiet, start := r.sentBy(func() { r.must(r.Run(10 * time.Second)) })/10, r.Now()
	var times []time.Duration
	sent := r.sentBy(func() {
		for i := range writes {
			r.write(r.Rand().IntN(len(r.Nodes())), setOp(i%3, valueBytes))
			times = append(times, r.untilEqual(time.Minute))
			r.must(r.Run(time.Second))
		}
	})
	slices.Sort(times)
	return times[writes/2], (sent - quiet*(r.Now()-start).Seconds()) / writes
}

func TestCostOfOneWrite(t *testing.T) {
	testenv.Long(t)
	for _, nodes := range []int{16, 128} {
		r := newRig(t, sim.Options{Nodes: nodes, Seed: testenv.Seed(1)}, nil)
		for _, bar := range []struct {
			valueBytes int
			took       time.Duration
			bytes      float64
		}{{100, 25 * time.Millisecond, 1000}, {1000, 60 * time.Millisecond, 2200}} {
			took, bytes := r.spread(bar.valueBytes)
			if t.Logf("%d members, %d bytes: all have it after %v, for %.0f bytes each", nodes, bar.valueBytes, took, bytes); took > bar.took || bytes > bar.bytes {
				t.Errorf("want at most %v and %.0f bytes", bar.took, bar.bytes)
			}
		}
	}
}

// Two groups have no links to each other, only to a third, which can be one member. Each member writes in turn, so the others
// have no news of their own.
func TestWritesPassMissingLinks(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 4, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 12, Seed: seed}, nil)
		groups, bridges := r.Rand().Perm(12), 1+int(seed%4)
		// First, one member loses the links to all its neighbours.
		lonely := r.node(groups[0])
		for _, n := range r.stores[lonely].peers {
			r.Cut(lonely, r.Node(n.id))
			r.Cut(r.Node(n.id), lonely)
		}
		r.write(groups[1], setOp(0, 1))
		r.untilEqual(time.Minute)
		r.Heal()
		r.must(r.Run(time.Minute))
		for i, a := range groups[bridges:] {
			for k, b := range groups[bridges:] {
				if i%2 != k%2 {
					r.Cut(r.node(a), r.node(b))
				}
			}
		}
		for i := range r.Nodes() {
			r.write(i, setOp(i, 1))
			r.untilEqual(2 * time.Minute)
		}
		r.Heal()
		r.must(r.Run(2 * time.Minute))
		for _, s := range r.stores {
			if len(s.peers) > 2*rings || len(s.published.Detours) > 0 {
				t.Fatalf("after the repair, a member has %d neighbours and the detours %v", len(s.peers), s.published.Detours)
			}
		}
	})
}

func TestTransferOutlastsASplit(t *testing.T) {
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		const entries, valueBytes = 50, 60_000
		r := newRig(t, sim.Options{Nodes: 2, Seed: seed}, nil)
		r.fill(0, entries, valueBytes)
		sent := 2 * r.sentBy(func() {
			_, start := r.Sent()
			r.must(r.Until(func() bool { _, now := r.Sent(); return now-start > entries*valueBytes*2/3 }, time.Minute))
			r.Split(r.Nodes()[:1])
			r.must(r.Run(time.Minute))
			if r.node(0).View().Len() != 1 || r.store(1).snapshot().Len() != 0 {
				t.Fatal("the split has not interrupted the transfer")
			}
			r.Heal()
			r.untilEqual(time.Minute)
		})
		if sent > entries*valueBytes*4/3 {
			t.Errorf("%.0f bytes were sent for %d", sent, entries*valueBytes)
		}
	})
}
