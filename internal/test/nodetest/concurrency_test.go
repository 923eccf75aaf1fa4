package nodetest_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Sixteen goroutines call random methods of random nodes, also in the bodies of event
// loops, while one node leaves and one crashes.
func TestMethodsAreSafeForConcurrentUse(t *testing.T) {
	testenv.Slow(t)
	const callers, rounds = 16, 300
	onEveryTransport(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b", "c", "d")
		var calls sync.WaitGroup
		for i := range callers {
			calls.Go(func() {
				random := rand.New(rand.NewPCG(testenv.Seed(1), uint64(i)))
				for round := range rounds {
					n := nodes[random.IntN(len(nodes))]
					if round == rounds/2 && i < 2 {
						endOne(t, nodes[2+i], i == 0)
					}
					callAny(t, n, random)
				}
			})
		}
		calls.Wait()
		awaitAll(t, nodes[:2]...)
	})
}

func endOne(t *testing.T, n *hearsay.Node, gracefully bool) {
	if !gracefully {
		_ = n.Close()
	} else if err := n.Leave(testenv.Context(t)); err != nil {
		t.Errorf("Leave returns %v", err)
	}
}

func callAny(t *testing.T, n *hearsay.Node, random *rand.Rand) {
	check := func(method string, err error, allowed ...error) {
		for _, a := range append(allowed, nil, hearsay.ErrClosed) {
			if errors.Is(err, a) {
				return
			}
		}
		t.Errorf("%s returns %v", method, err)
	}
	switch random.IntN(15) {
	case 0:
		check("WaitJoined", n.WaitJoined(t.Context()))
	case 1:
		for m := range n.Members() {
			if got, ok := n.View().Get(m.ID); ok && got.ID != m.ID {
				t.Errorf("Get(%s) returns %s", m.ID, got.ID)
			}
		}
	case 2:
		_, _ = n.ID(), n.LocalAddr()
	case 3:
		_ = n.Stats()
	case 4:
		check("Err", n.Err())
	case 5:
		check("Forget", n.Forget([]string{"a", "c", "d", "x"}[random.IntN(4)]), hearsay.ErrNotDead)
	case 6, 7:
		for range n.Events(t.Context(), 1) {
			callAny(t, n, random)
			break
		}
	case 8:
		_ = n.Generation()
	case 9:
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range n.Events(ctx, 1) {
			t.Error("a loop with an ended context receives an event")
		}
	default:
		check("setter", callState(n, random))
		for range n.Metadata().Changes(testenv.Context(t)) {
			callAny(t, n, random)
			break
		}
	}
}

// callState calls a random method that reads or writes state.
func callState(n *hearsay.Node, random *rand.Rand) error {
	key := []string{"x", "y", "z"}[random.IntN(3)]
	switch random.IntN(6) {
	case 0:
		return n.SetHealth(hearsay.Health(random.IntN(4)))
	case 1:
		return n.Metadata().RemoveLabelsEntry(key)
	case 2:
		return n.Metadata().Update(func(m *hearsay.Metadata) { m.Version, m.Roles = key, append(m.Roles[:0], key) })
	case 3:
		for id, m := range n.Metadata().All() {
			m.Version = id // each caller has its own copy
		}
		_ = n.Metadata().Own()
	}
	return n.Metadata().SetLabelsEntry(key, strings.Repeat(key, random.IntN(2000)))
}

func TestStuckEventLoopDoesNotDelayTheNode(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := startAll(t, openUDP(t), "a", "b")
		held, release := make(chan struct{}), make(chan struct{})
		var stuck sync.WaitGroup
		stuck.Go(func() {
			for range nodes[0].Events(t.Context(), 1) {
				close(held)
				<-release
				return
			}
		})
		<-held
		// There are more events than the buffer of the stuck loop can store.
		awaitAll(t, nodes...)
		_ = nodes[1].Close()
		await(t, nodes[0], "the crash", hasStatus("b", hearsay.StatusDead))
		if err := nodes[0].Close(); err != nil {
			t.Error(err)
		}
		close(release)
		stuck.Wait()
	})
}

func TestEventLoopMayCallAllMethods(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		n := startAll(t, openUDP(t), "a")[0]
		events := 0
		for range n.Events(t.Context(), 0) {
			if events++; events > 1 {
				continue // an event from before the end
			}
			if err := n.Forget("b"); !errors.Is(err, hearsay.ErrNotDead) {
				t.Errorf("Forget returns %v", err)
			}
			_ = n.Stats()
			if err := n.Leave(testenv.Context(t)); err != nil {
				t.Errorf("Leave returns %v", err)
			}
			if err := n.Close(); err != nil {
				t.Errorf("Close returns %v", err)
			}
		}
		if events == 0 {
			t.Error("the loop has received no event")
		}
	})
}
