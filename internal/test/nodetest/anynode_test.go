package nodetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	limiterv1 "github.com/hearsay-gossip/hearsay/examples/limiter/gen/limiter/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// script is a test for both kinds of nodes. It runs in a function of a, and b is the other member of its cluster.
type script func(t *testing.T, a, b hearsay.AnyNode)

// onBothKinds runs a script on real nodes and on simulated ones.
func onBothKinds(t *testing.T, run script) {
	t.Run("real", func(t *testing.T) {
		testenv.Virtual(t, func(t *testing.T) {
			network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1), Link: memory.Link{Latency: time.Millisecond}})
			if err != nil {
				t.Fatal(err)
			}
			go memory.Drive(t.Context(), network, time.Millisecond)
			start := func(id string, seeds ...string) *hearsay.Node {
				n, err := hearsay.Start(t.Context(), hearsay.Config{
					NodeID: id, Cluster: "test", Seeds: seeds, Seed: testnode.Seed(t), Transport: memory.Config{Network: network},
				})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = n.Close() })
				return n
			}
			a := start("n0")
			b := start("n1", a.LocalAddr().String())
			time.Sleep(10 * time.Second)
			run(t, a, b)
		})
	})
	t.Run("simulated", func(t *testing.T) {
		c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		hasReturned := false
		c.At(10*time.Second, func() {
			c.Node("n0").Go(func() { run(t, c.Node("n0"), c.Node("n1")); hasReturned = true })
		})
		if err := c.Until(func() bool { return hasReturned }, time.Hour); err != nil {
			t.Fatal(err)
		}
	})
}

// sleep waits for a time on the clock of a node.
func sleep(n hearsay.AnyNode, d time.Duration) error {
	ctx, cancel := n.WithTimeout(context.Background(), d)
	defer cancel()
	return n.WaitSignal(ctx, nil)
}

func TestAnyNodeWaitsForSignalOrTime(t *testing.T) {
	onBothKinds(t, func(t *testing.T, a, _ hearsay.AnyNode) {
		began, signal := a.Now(), make(chan struct{}, 1)
		a.After(time.Second, func() { signal <- struct{}{} })
		if err := a.WaitSignal(t.Context(), signal); err != nil || a.Now().Sub(began) != time.Second || len(signal) > 0 {
			t.Errorf("after %v, with %d signals left: %v", a.Now().Sub(began), len(signal), err)
		}
		if err := sleep(a, time.Minute); !errors.Is(err, context.DeadlineExceeded) || a.Now().Sub(began) != 61*time.Second {
			t.Errorf("after %v: %v", a.Now().Sub(began), err)
		}
		cause := errors.New("enough")
		ended, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		for range 100 {
			signal <- struct{}{}
			if first, second := a.WaitSignal(ended, signal), a.WaitSignal(ended, signal); first != nil || second != cause {
				t.Errorf("with a context that has ended: %v with a signal, and %v without", first, second)
				return
			}
		}
	})
}

func TestAnyNodeTimersEndWithStopAndWithTheNode(t *testing.T) {
	testenv.Slow(t)
	onBothKinds(t, func(t *testing.T, a, b hearsay.AnyNode) {
		var ticks, stopped atomic.Int32
		b.Every(time.Second, func() { ticks.Add(1) })
		b.After(time.Minute, func() { stopped.Add(1) })
		b.After(time.Second, func() { stopped.Add(1) })()
		b.Every(time.Second, func() { stopped.Add(1) })()
		_ = sleep(a, 3100*time.Millisecond)
		b.Go(func() { _ = b.LeaveAndWait(t.Context()) })
		_ = sleep(a, 2*time.Minute)
		if ticks.Load() != 3 || stopped.Load() != 0 || !errors.Is(b.Err(), hearsay.ErrLeft) {
			t.Errorf("%d ticks, %d calls after a stop, and the end %v", ticks.Load(), stopped.Load(), b.Err())
		}
	})
}

func TestAnyNodeLoopsFollowAnotherMember(t *testing.T) {
	loops := map[string]func(ctx context.Context, a hearsay.AnyNode, r *limiterv1.DemandReplica) (isSeen bool){
		"Changes": func(ctx context.Context, _ hearsay.AnyNode, r *limiterv1.DemandReplica) bool {
			for change := range r.Changes(ctx) {
				return change.Member == "n1" && change.Value.Rate == 7
			}
			return false
		},
		"Views": func(ctx context.Context, a hearsay.AnyNode, r *limiterv1.DemandReplica) bool {
			for range a.Views(ctx) {
				if demand, ok := r.Of("n1"); ok && demand.Rate == 7 {
					return true
				}
			}
			return false
		},
		"Rosters": func(ctx context.Context, a hearsay.AnyNode, r *limiterv1.DemandReplica) bool {
			rosters, err := hearsay.Rosters(ctx, a, r)
			if err != nil {
				return false
			}
			for roster := range rosters {
				if m, ok := roster.Get("n1"); ok && m.State.Rate == 7 {
					return true
				}
			}
			return false
		},
		"Events": func(ctx context.Context, a hearsay.AnyNode, _ *limiterv1.DemandReplica) bool {
			for event := range a.Events(ctx, 0) {
				if e, ok := event.(hearsay.MemberHealthChanged); ok {
					return e.Member.ID == "n1"
				}
			}
			return false
		},
	}
	for _, name := range slices.Sorted(maps.Keys(loops)) {
		t.Run(name, func(t *testing.T) {
			onBothKinds(t, func(t *testing.T, a, b hearsay.AnyNode) {
				here, err1 := hearsay.Attach(a, limiterv1.NewDemandReplica())
				there, err2 := hearsay.Attach(b, limiterv1.NewDemandReplica())
				if err := errors.Join(err1, err2); err != nil {
					t.Error(err)
					return
				}
				began := a.Now()
				short, cancel := a.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if loops[name](short, a, here) || a.Now().Sub(began) != time.Second {
					t.Errorf("without a change, the loop ends after %v", a.Now().Sub(began))
				}
				b.After(time.Second, func() { _, _ = there.SetRate(7), b.SetHealth(hearsay.HealthDegraded) })
				if !loops[name](t.Context(), a, here) {
					t.Error("the loop has ended without the change")
				}
			})
		})
	}
}

func TestAnyNodeEndsItsLoopsAndWaits(t *testing.T) {
	onBothKinds(t, func(t *testing.T, a, b hearsay.AnyNode) {
		shards, err := placement.Start(b, placement.Config{Shards: 4})
		if err != nil {
			t.Error(err)
			return
		}
		ctx, ended := context.Background(), atomic.Int32{}
		waits := []func() bool{
			func() bool { _ = slices.Collect(b.Views(ctx)); return true },
			func() bool { _ = slices.Collect(b.Events(ctx, 0)); return true },
			func() bool { _ = slices.Collect(b.Metadata().Changes(ctx)); return true },
			func() bool { all := slices.Collect(shards.Changes(ctx)); return len(all) == 8 && len(all[7].To) == 0 },
			func() bool {
				return errors.Is(b.WaitSignal(ctx, nil), hearsay.ErrLeft) && errors.Is(b.WaitJoined(ctx), hearsay.ErrLeft)
			},
		}
		for _, wait := range waits {
			b.Go(func() {
				if wait() {
					ended.Add(1)
				}
			})
		}
		if _ = sleep(a, time.Second); ended.Load() > 0 || b.Err() != nil {
			t.Errorf("%d waits have ended too early: %v", ended.Load(), b.Err())
		}
		b.Go(func() { _ = b.LeaveAndWait(ctx) })
		if _ = sleep(a, time.Second); int(ended.Load()) != len(waits) {
			t.Errorf("%d of %d waits have ended correctly", ended.Load(), len(waits))
		}
		_, attachErr := hearsay.Attach(b, limiterv1.NewDemandReplica())
		_, startErr := placement.Start(b, placement.Config{Name: "late", Shards: 1})
		for _, err := range []error{b.Err(), b.SetHealth(hearsay.HealthDegraded), attachErr, startErr} {
			if !errors.Is(err, hearsay.ErrClosed) || !errors.Is(err, hearsay.ErrLeft) {
				t.Errorf("after the end: %v, want ErrClosed and ErrLeft", err)
			}
		}
	})
}

func TestAnyNodeHasOneReplicaOfEachType(t *testing.T) {
	onBothKinds(t, func(t *testing.T, a, b hearsay.AnyNode) {
		first := limiterv1.NewDemandReplica()
		if _, err := hearsay.Rosters(t.Context(), a, first); err != nil {
			t.Error(err)
		}
		if second, err := hearsay.Attach(a, limiterv1.NewDemandReplica()); second != first || !errors.Is(err, hearsay.ErrOpen) {
			t.Errorf("a second Attach returns another replica, or %v", err)
		}
		_, ofOtherNode := hearsay.Rosters(t.Context(), b, first)
		_, ofSameType := hearsay.Rosters(t.Context(), a, limiterv1.NewDemandReplica())
		if !errors.Is(ofOtherNode, hearsay.ErrNotOpen) || !errors.Is(ofSameType, hearsay.ErrNotOpen) {
			t.Errorf("Rosters: %v and %v, want ErrNotOpen", ofOtherNode, ofSameType)
		}
		for _, name := range []string{"one", "two"} { // they share their replica
			if _, err := placement.Start(a, placement.Config{Name: name, Shards: 1}); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestAnyNodeRefusesAReplicaThatWasNotCreated(t *testing.T) {
	onBothKinds(t, func(t *testing.T, a, _ hearsay.AnyNode) {
		for _, r := range []hearsay.RosterReplica[limiterv1.Demand]{nil, (*limiterv1.DemandReplica)(nil), &limiterv1.DemandReplica{}} {
			_, ofAttach := hearsay.Attach(a, r)
			_, ofRosters := hearsay.Rosters(t.Context(), a, r)
			if text := fmt.Sprint(ofAttach, ofRosters); strings.Count(text, "create it with") != 2 || a.Err() != nil {
				t.Errorf("%#v: %s", r, text)
			}
		}
	})
}

func TestAnyNodeShowsTheFindingsOfLibraries(t *testing.T) {
	onBothKinds(t, func(t *testing.T, a, _ hearsay.AnyNode) {
		findings := func() string {
			found, err := a.(interface {
				Findings() ([]hearsay.Finding, error)
			}).Findings()
			return fmt.Sprint(found, err)
		}
		a.Report("queue", hearsay.Report{Findings: []hearsay.Finding{{Kind: "full", Problem: "is full", Remedy: "add a member"}}})
		if got, want := findings(), "[n0: is full; add a member] <nil>"; got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if a.Report("queue", hearsay.Report{}); findings() != "[] <nil>" {
			t.Errorf("after an empty report: %s", findings())
		}
	})
}

func TestReportsReachOtherMembersAndTheMetrics(t *testing.T) {
	withPatients(t, 3, func(p *patients) {
		n := p.nodes[1]
		gauges := map[string]float64{"length": 3, "ratio": math.NaN(), "\xff": 1}
		n.Report("queue", hearsay.Report{Gauges: gauges, Findings: []hearsay.Finding{{Kind: "full\xff", Problem: "is full", Remedy: "wait"}}})
		gauges["length"] = 4 // the node has a copy
		shards, err := placement.Start(n, placement.Config{Shards: 8})
		if err != nil {
			p.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		encoded, err := json.Marshal(n.Stats().Libraries["queue"].Gauges)
		if owned := n.Stats().Libraries["placement"].Gauges; string(encoded) != `{"length":3}` || owned["shards_owned"] != 8 || owned["shards_held"] != 0 {
			p.Errorf("the metrics are %s and %v: %v", encoded, owned, err)
		}
		d, err := p.nodes[0].Diagnose(context.Background())
		if err != nil || len(d.Findings) != 1 || d.Findings[0].Kind != "full?" || d.Findings[0].Nodes[0] != n.ID() {
			p.Errorf("another member finds %+v: %v", d.Findings, err)
		}
		if shards.Close(); len(n.Stats().Libraries) != 1 {
			p.Errorf("after Close: %v", n.Stats().Libraries)
		}
	})
}
