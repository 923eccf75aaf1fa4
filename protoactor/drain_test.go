package protoactor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// savers starts a member with actors that call save when they stop.
func (w *world) savers(node *hearsay.Node, save func()) *process {
	p := w.prepare(node, cluster.WithKinds(cluster.NewKind("saver", actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*actor.Stopping); ok {
			save()
		}
	}))))
	p.StartMember()
	for i := range actors {
		w.await("an actor runs", func() bool { return p.Get(fmt.Sprint(i), "saver") != nil })
	}
	return p
}

func TestActorsSaveBeforeOthersTakeThemInEachOrder(t *testing.T) {
	testenv.Kernel(t)
	t.Parallel()
	for _, order := range []string{"Drain Shutdown Leave", "Shutdown Drain Leave", "Drain Drain Leave", "Leave Shutdown"} {
		t.Run(order, func(t *testing.T) {
			w := newWorld(t)
			node := w.node(1)
			var inTime atomic.Int32
			p := w.savers(node, func() {
				if own := node.Metadata().Own(); own.Labels[Label] != "" && own.Health != hearsayv1.NodeHealthUnhealthy && node.Err() == nil {
					inTime.Add(1)
				}
			})
			calls := map[string]func(context.Context) error{
				"Drain":    node.Drain,
				"Leave":    node.Leave,
				"Shutdown": func(context.Context) error { p.Shutdown(true); return nil },
			}
			for name := range strings.FieldsSeq(order) {
				if err := calls[name](testenv.Context(t)); err != nil || inTime.Load() != actors {
					t.Fatalf("after %s, %d actors have saved in time: %v", name, inTime.Load(), err)
				}
			}
		})
	}
}

func TestStopReportsActorsThatHaveNotSaved(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	ctx, cancel := context.WithCancel(t.Context())
	p := w.savers(w.node(1), func() { cancel(); <-t.Context().Done() })
	for _, err := range []error{p.node.Drain(ctx), p.node.Leave(ctx)} {
		if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "not all actors have stopped") {
			t.Error(err)
		}
	}
}

func TestDrainedMemberSendsRequestsAndCanReturn(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	all := w.members(2)
	w.awaitActors(2, all...)
	for _, staysOut := range []bool{true, false} {
		if err := all[1].node.Drain(testenv.Context(t)); err != nil || w.activeAt(all[1]) > 0 {
			t.Fatalf("%d actors run after Drain: %v", w.activeAt(all[1]), err)
		}
		if staysOut {
			w.awaitActors(1, all...)
		}
		if err := all[1].node.SetHealth(hearsay.HealthHealthy); err != nil {
			t.Fatal(err)
		}
		w.awaitActors(2, all...)
	}
}

func TestSurvivorWithAStaleViewRunsAllActors(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	w.pauseTolerance = 10 * probeInterval
	all := w.members(2)
	w.network.Partition([]netip.AddrPort{gossipAddress(2)})
	w.await("the view is stale", func() bool { return all[1].node.View().Freshness == hearsay.FreshnessStale })
	w.awaitActors(1, all[1])
}

func TestStartNamesTheMembersThatItMisses(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = memory.Drive(t.Context(), network, 10*time.Millisecond) }()
		w, dir := &world{T: t, network: network}, t.TempDir()
		withDir := func(cfg *hearsay.Config) { cfg.DataDir = dir }
		nodes := []*hearsay.Node{w.node(1, withDir), w.node(2), w.node(3)}
		time.Sleep(10 * time.Second)
		for _, node := range nodes {
			_ = node.Close()
		}
		text := fmt.Sprint(New(w.node(1, withDir)).StartMember(&cluster.Cluster{Config: &cluster.Config{Name: "test"}}))
		if !strings.Contains(text, "is not current") || !strings.Contains(text, "n2") {
			t.Error(text)
		}
	})
}
