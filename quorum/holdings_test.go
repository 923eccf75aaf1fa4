package quorum

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// holdNames lets some processes contend for each of count names. It returns a condition: each name has a running holder.
func (w *world) holdNames(count, contenders int) (areHeld func() bool) {
	all, held := w.running(), map[*process]int{}
	for i := range count * contenders {
		p := all[i%len(all)]
		p.node.Go(func() {
			_ = p.Lead(context.Background(), fmt.Sprint("tenant-", i/contenders), func(ctx context.Context, _ uint64) error {
				held[p]++
				defer func() { held[p]-- }()
				return p.node.WaitSignal(ctx, nil)
			})
		})
	}
	areHeld = func() bool {
		sum := 0
		for _, p := range w.running() {
			sum += held[p]
		}
		return sum == count
	}
	w.until("all names", areHeld, repairLimit)
	w.run(2 * time.Second)
	return areHeld
}

// lockCost returns the bytes that all members send and allocate for one lock and unlock.
func (w *world) lockCost() (sent, allocated uint64) {
	const cycles = 30
	read := func() (sent, allocated uint64) {
		for _, n := range w.Nodes() {
			_, bytes := n.Sent()
			sent += bytes
		}
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return sent, stats.TotalAlloc
	}
	sentBefore, allocatedBefore := read()
	for i := range cycles {
		p := w.running()[i%w.nodes]
		w.must(w.on(p.node, func(ctx context.Context) error { return p.Lead(ctx, fmt.Sprint("cycle-", i), doNothing) }))
	}
	sent, allocated = read()
	return (sent - sentBefore) / cycles, (allocated - allocatedBefore) / cycles
}

// countWishes returns the number of names that the processes would ask a new leader for.
func (w *world) countWishes() (count int) {
	for _, p := range w.running() {
		count += len(p.holdings.wants)
	}
	return count
}

func TestLockCostIgnoresOtherNames(t *testing.T) {
	testenv.Slow(t)
	const names = 300
	for _, c := range []struct {
		name       string
		contenders int
	}{{"held", 1}, {"held and awaited", 3}} {
		t.Run(c.name, func(t *testing.T) {
			w := readyWorld(t, setup{nodes: 3, seed: testenv.Seed(1)})
			sentAlone, allocatedAlone := w.lockCost()
			wishesAlone := w.countWishes()
			w.holdNames(names, c.contenders)
			sent, allocated := w.lockCost()
			t.Logf("bytes alone and beside the names: %d and %d sent, %d and %d allocated", sentAlone, sent, allocatedAlone, allocated)
			if sent > sentAlone*3/2 || allocated > allocatedAlone*3/2 {
				t.Error("the other names make a lock more expensive")
			}
			for _, p := range w.running() {
				if count := len(p.waits.active); count > 0 {
					t.Errorf("each input of %v evaluates %d waits", p.node, count)
				}
			}
			if wishes, waiters := w.countWishes()-wishesAlone, names*(c.contenders-1); wishes != waiters {
				t.Errorf("a new leader would get %d wishes for %d waiters", wishes, waiters)
			}
		})
	}
}

func TestManyNamesPassOnAtTheCrashOfTheLeader(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		areHeld := w.holdNames(30, 3)
		w.leader().node.Crash()
		w.until("the takeover", areHeld, 8*time.Second)
	})
}

func TestHeldNamesAreAskedForAgainAfterAnExpiry(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		p := w.processes[w.others(w.leader().node)[0]]
		set, err := locks.Of(p.Group).Open("own", 1)
		w.must(err)
		set.Want(locks.Bitmap{1})
		w.run(3 * time.Second)
		before := set.Token(0)
		p.node.CutOff(7 * time.Second)
		w.until("a new grant", func() bool { return set.Token(0) > before }, 7*time.Second+repairLimit)
	})
}

func TestIgnoredAmendmentIsFollowedByAllWishes(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		w.holdNames(10, 3)
		p, began := w.processes[w.others(w.leader().node)[0]], w.Now()
		w.leader().replica.leader.processes[p.session.key].wishes.Version-- // so the next amendment does not apply
		w.must(w.on(p.node, func(ctx context.Context) error { return p.Lead(ctx, "new", doNothing) }))
		if took := w.Now() - began; took > 50*time.Millisecond {
			w.t.Errorf("the lock took %v", took)
		}
	})
}

func TestAmendmentNeedsTheVersionBefore(t *testing.T) {
	const key = 7
	w := readyWorld(t, setup{nodes: 3, seed: testenv.Seed(1)})
	p := w.leader()
	wishes := func(version uint64) *quorumv1.Wishes {
		return &quorumv1.Wishes{Version: version, Wants: []quorumv1.Want{{Name: fmt.Sprint(version), Width: 1, Slots: []byte{1}}}}
	}
	p.do(func() {
		l := p.replica.leader
		l.renew(&quorumv1.Renewal{Session: key, Wishes: wishes(2)})
		for _, version := range []uint64{4, 1, 3} {
			l.renew(&quorumv1.Renewal{Session: key, Amendment: wishes(version)})
		}
		if got := byName(l.queues.bySession[key]); len(got) != 2 || got[0].Name != "2" || got[1].Name != "3" {
			t.Errorf("the session wants %v", got)
		}
	})
}

func TestTimerOfAnIdleFollowerFiresOnlyToRenew(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		const intervals = 10
		p := w.processes[w.others(w.leader().node)[0]]
		last, fired := p.alarm, 0
		w.Always("counting alarms", func() error {
			if p.alarm != last && p.isDue(last.at) {
				fired++
			}
			last = p.alarm
			return nil
		})
		if w.run(intervals * p.interval); fired > intervals+1 {
			w.t.Errorf("the timer has fired %d times in %d intervals", fired, intervals)
		}
	})
}
