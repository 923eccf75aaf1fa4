package stopping

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

func startCluster(t *testing.T, size int) (all []*hearsay.Node) {
	t.Helper()
	var seeds []string
	for i := range size {
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: fmt.Sprint("n", i), Cluster: "test", Seeds: seeds,
			Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		all, seeds = append(all, node), append(seeds, node.LocalAddr().String())
		time.Sleep(time.Second)
	}
	return all
}

func TestAllStopTogetherWithoutAnError(t *testing.T) {
	for gap := time.Duration(0); gap < time.Second; gap = 2*gap + time.Millisecond {
		for _, size := range []int{2, 3, 5} {
			testenv.Virtual(t, func(t *testing.T) {
				var stops sync.WaitGroup
				for _, node := range startCluster(t, size) {
					stops.Go(func() {
						if err := Stop(node, 5*time.Second); err != nil {
							t.Errorf("%s of %d, %v apart: %v", node.ID(), size, gap, err)
						}
					})
					time.Sleep(gap)
				}
				stops.Wait()
			})
		}
	}
}

func TestCrashedMemberDoesNotFailTheStop(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		all := startCluster(t, 3)
		_ = all[0].Close()
		began := time.Now()
		if err := Stop(all[1], time.Second); err != nil || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

const timeout = 25 * time.Second

// simulatedStop is the stop of one of three simulated members.
type simulatedStop struct {
	*sim.Cluster
	t      *testing.T
	leaver *sim.Node
}

func simulate(t *testing.T) simulatedStop {
	c, err := sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Converged: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return simulatedStop{c, t, c.Node("n0")}
}

// waitUntil returns a step that succeeds at a time of the simulation, unless its context ends first.
func (s simulatedStop) waitUntil(at time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		return s.leaver.Await(ctx, func() bool { return s.Now() >= at })
	}
}

// run returns the result of the stop, which must end within its timeout.
func (s simulatedStop) run() (result error) {
	s.t.Helper()
	hasEnded := false
	s.leaver.Go(func() {
		result = Stop(s.leaver, timeout)
		hasEnded = true
	})
	if err := s.Until(func() bool { return hasEnded }, timeout); err != nil {
		s.t.Fatal(err)
	}
	return result
}

func TestSimulatedHandoverGetsTheTimeThatTheDrainLeaves(t *testing.T) {
	s := simulate(t)
	handOver := s.waitUntil(s.Now() + timeout*9/10)
	s.leaver.OnDrain(handOver)
	hearsay.RuntimeOf(s.leaver).OnLeave(handOver)
	if err := s.run(); err != nil {
		t.Error(err)
	}
}

// The link is so slow that the confirmation needs most of its reserve.
func TestSimulatedLeaveIsConfirmedAfterAHandoverThatTakesAllItsTime(t *testing.T) {
	s := simulate(t)
	for _, other := range s.Nodes()[1:] {
		s.At(s.Now()+timeout*95/100, func() { s.SetLink(other, s.leaver, memory.Link{Latency: 600 * time.Millisecond}) })
	}
	hearsay.RuntimeOf(s.leaver).OnLeave(s.waitUntil(time.Hour))
	err := s.run()
	if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, hearsay.ErrLeaveUnconfirmed) {
		t.Errorf("got %v, want only the error of the step", err)
	}
}

func TestSimulatedCallHandlerLeavesTimeForTheHandover(t *testing.T) {
	s := simulate(t)
	slow := hearsay.NewMethod[wire.Empty, wire.Empty]("slow")
	err := slow.Handle(s.leaver, func(context.Context, *wire.Empty) (*wire.Empty, error) {
		return nil, s.waitUntil(time.Hour)(context.Background())
	})
	if err != nil {
		t.Fatal(err)
	}
	caller := s.Node("n1")
	caller.Go(func() { _, _ = slow.Call(caller.Context(time.Minute), caller, "n0", new(wire.Empty)) })
	stuck := func(ctx context.Context) { _ = s.leaver.WaitSignal(ctx, nil) }
	SetService(s.leaver, Service{Steps: func() []func(context.Context) { return []func(context.Context){stuck} }})
	hearsay.RuntimeOf(s.leaver).OnLeave(func(ctx context.Context) error { return s.waitUntil(s.Now() + timeout/20)(ctx) })
	if err := s.run(); err != nil {
		t.Error(err)
	}
}
