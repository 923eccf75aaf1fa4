package nodetest_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// callAct calls act on another goroutine.
func callAct(ctx context.Context, n *hearsay.Node, member string) <-chan error {
	result := make(chan error, 1)
	go func() { _, err := act.Call(ctx, n, member, nil); result <- err }()
	return result
}

// wantQuickGreeting fails unless a call of greet is answered within a few round trips.
func wantQuickGreeting(t *testing.T, n *hearsay.Node, member string) {
	t.Helper()
	began := time.Now()
	if _, err := greet.Call(testenv.Context(t), n, member, nil); err != nil || time.Since(began) > 10*time.Millisecond {
		t.Errorf("a call of %s has taken %v: %v", n.ID(), time.Since(began), err)
	}
}

func TestLeaveFinishesCallsAndRefusesNewOnes(t *testing.T) {
	onLinks(t, link{roundTrip: 2 * time.Millisecond}, func(t *testing.T, _ *links, open func(string) transport.Opener) {
		nodes, ctx := startCallees(t, open, 3), testenv.Context(t)
		onAct(t, nodes[0], func(context.Context) error { after(3 * time.Second); return nil })
		onAct(t, nodes[1], func(ctx context.Context) error {
			after(2 * time.Second)
			_, err := greet.CallAll(ctx, nodes[1], nil)
			return err
		})
		incoming, outgoing := callAct(ctx, nodes[0], "n1"), callAct(ctx, nodes[1], "n0")
		after(time.Second)
		left := make(chan error)
		go func() { left <- nodes[1].Leave(ctx) }()
		after(time.Millisecond)
		for _, size := range []int{0, 100_000} {
			_, err := echo.Call(ctx, nodes[2*min(size, 1)], "n1", &wire.BytesValue{Value: make([]byte, size)})
			wantCallError(t, err, "n1: the member is leaving", hearsay.ErrGone, true)
		}
		must(t, <-incoming)
		_, err := greet.Call(ctx, nodes[1], "n0", nil)
		wantCallError(t, err, "the node is leaving", hearsay.ErrClosed, true)
		must(t, errors.Join(<-outgoing, <-left))
	})
}

// All members call the one that leaves until it has ended, on a link that loses some datagrams.
func TestLeaveUnderLoadLeavesNoCallInDoubt(t *testing.T) {
	testenv.Slow(t)
	onLinks(t, link{roundTrip: 20 * time.Millisecond}, func(t *testing.T, l *links, open func(string) transport.Opener) {
		nodes := startCallees(t, open, 4)
		l.update(func() { l.loss = 0.01 })
		var callers sync.WaitGroup
		for i := range 12 {
			callers.Go(func() {
				for request := (&wire.BytesValue{Value: make([]byte, i%2*20_000)}); nodes[3].Err() == nil; after(time.Duration(1+i*i) * time.Millisecond) {
					if _, err := echo.Call(context.Background(), nodes[i%3], "n3", request); err != nil && !errors.Is(err, hearsay.ErrNotCalled) {
						t.Error(err)
					}
				}
			})
		}
		after(time.Second)
		must(t, nodes[3].Leave(testenv.Context(t)))
		callers.Wait()
	})
}

// TCP repeats a segment after 200 and 600 ms, which is more than the probe interval of these nodes.
func TestLeaveWaitsForARequestThatTCPRepeatsTwice(t *testing.T) {
	onLinksOf(t, []string{"tcp"}, link{roundTrip: 20 * time.Millisecond}, func(t *testing.T, l *links, open func(string) transport.Opener) {
		nodes, ctx := startCallees(t, open, 4), testenv.Context(t)
		request := &wire.BytesValue{Value: make([]byte, 20_000)} // not on the connection that confirms the leave
		for range 2 {
			_, err := echo.Call(ctx, nodes[0], "n3", request)
			must(t, err)
			after(time.Second)
		}
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() {
			for range 2 {
				l.impair(nodes[0].LocalAddr(), 0, 1)
				after(2 * time.Millisecond)
				l.impair(nodes[0].LocalAddr(), 0, 0)
				after(segmentTimeout - 2*time.Millisecond)
			}
		})
		after(time.Millisecond)
		others.Go(func() {
			if _, err := echo.Call(ctx, nodes[0], "n3", request); !errors.Is(err, hearsay.ErrNotCalled) {
				t.Errorf("the call is not refused: %v", err)
			}
		})
		must(t, nodes[3].Leave(ctx))
	})
}

func TestLeaveEndsDespiteHandlersThatWaitForIt(t *testing.T) {
	const limit = 10 * 500 * time.Millisecond
	for _, timeout := range []time.Duration{0, time.Second, time.Hour} {
		withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
			onAct(t, nodes[1], func(ctx context.Context) error { <-ctx.Done(); return nil })
			called := callAct(context.Background(), nodes[0], "n1")
			after(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			must(t, nodes[1].Leave(ctx))
			if late := time.Since(began) - min(timeout, limit); late < 0 || late > time.Second || timeout < limit && late > 200*time.Millisecond {
				t.Errorf("with a timeout of %v, Leave has taken %v", timeout, time.Since(began))
			}
			wantCallError(t, <-called, "n1: the member has died, left or restarted", hearsay.ErrGone, false)
		})
	}
}

func TestLeaveDoesNotWaitForTheHandlerThatCallsIt(t *testing.T) {
	for _, caller := range []int{0, 1} {
		withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
			onAct(t, nodes[1], nodes[1].Leave)
			began := time.Now()
			callAct(context.Background(), nodes[caller], "n1")
			if <-nodes[1].Done(); time.Since(began) > 2*time.Second {
				t.Errorf("the call of n%d has ended the node after %v", caller, time.Since(began))
			}
		})
	}
}

func TestHandlersThatHangBlockNoOtherMethod(t *testing.T) {
	for _, isCanceled := range []bool{false, true} {
		withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
			var running atomic.Int64
			onAct(t, nodes[1], func(ctx context.Context) error { running.Add(1); <-ctx.Done(); running.Add(-1); return nil })
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range 600 {
				callAct(ctx, nodes[0], "n1")
			}
			if after(time.Second); isCanceled {
				cancel()
			}
			if after(time.Second); running.Load() != 256 {
				t.Errorf("%d handlers run, want 256", running.Load())
			}
			wantQuickGreeting(t, nodes[0], "n1")
			wantQuickGreeting(t, nodes[2], "n1")
		})
	}
}

func TestAnswersAfterTheirDeadlineBlockNobody(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		response, returnAt := make([]byte, 200<<10), time.Now().Add(300*time.Millisecond)
		must(t, nodes[1].HandleCalls(hearsay.Signature{Name: act.Name()}, func(context.Context, []byte) ([]byte, error) {
			after(time.Until(returnAt))
			return response, nil
		}))
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		for range 200 {
			callAct(ctx, nodes[0], "n1")
		}
		after(400 * time.Millisecond)
		wantQuickGreeting(t, nodes[0], "n1")
		wantQuickGreeting(t, nodes[2], "n1")
	})
}

func TestCancelableHandlerEndsWhenNobodyWaits(t *testing.T) {
	testenv.Slow(t)
	const period = 500 * time.Millisecond
	for name, test := range map[string]struct {
		caller int
		// end makes the caller give up. The handler must learn that within limit.
		end   func(l *links, nodes []*hearsay.Node, cancel func())
		limit time.Duration
	}{
		"canceled":     {0, func(_ *links, _ []*hearsay.Node, cancel func()) { cancel() }, time.Millisecond},
		"own call":     {1, func(_ *links, _ []*hearsay.Node, cancel func()) { cancel() }, 0},
		"caller crash": {0, func(_ *links, nodes []*hearsay.Node, _ func()) { _ = nodes[0].Close() }, 3*time.Second + 6*period},
		"notice lost": {0, func(l *links, nodes []*hearsay.Node, cancel func()) {
			l.setCut(nodes[0].LocalAddr(), nodes[1].LocalAddr(), true)
			cancel()
			after(time.Millisecond)
			l.setCut(nodes[0].LocalAddr(), nodes[1].LocalAddr(), false)
		}, 3 * period},
	} {
		t.Run(name, func(t *testing.T) {
			onLinks(t, link{roundTrip: time.Millisecond}, func(t *testing.T, l *links, open func(string) transport.Opener) {
				nodes, ended := startCallees(t, open, 3), make(chan error, 1)
				must(t, act.Cancelable().Handle(nodes[1], func(ctx context.Context, _ *wire.Empty) (*wire.Empty, error) {
					<-ctx.Done()
					ended <- ctx.Err()
					return nil, nil
				}))
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				callAct(ctx, nodes[test.caller], "n1")
				if after(20 * period); len(ended) > 0 {
					t.Fatal("the handler has ended while its caller waits")
				}
				began := time.Now()
				test.end(l, nodes, cancel)
				if err := <-ended; !errors.Is(err, context.Canceled) || time.Since(began) > test.limit {
					t.Errorf("the handler has ended after %v with %v", time.Since(began), err)
				}
			})
		})
	}
}

func TestMissingLinkIsNamed(t *testing.T) {
	testenv.Slow(t)
	const period, text = 500 * time.Millisecond, "n1: there is no direct link to the member"
	onLinks(t, link{roundTrip: 2 * time.Millisecond}, func(t *testing.T, l *links, open func(string) transport.Opener) {
		nodes, ctx := startCallees(t, open, 5), testenv.Context(t)
		onAct(t, nodes[1], func(context.Context) error { after(10 * period); return nil })
		after(10 * period)
		accepted := callAct(ctx, nodes[0], "n1")
		after(period)
		l.setCut(nodes[0].LocalAddr(), nodes[1].LocalAddr(), true)
		began := time.Now()
		_, err := greet.Call(ctx, nodes[0], "n1", nil)
		wantCallError(t, err, text, hearsay.ErrNoAnswer, false)
		first := time.Since(began)
		for range 20 {
			asked := time.Now()
			_, err = greet.Call(ctx, nodes[0], "n1", nil)
			if wantCallError(t, err, text, hearsay.ErrNoAnswer, true); first > 3*period || time.Since(asked) > 2*period {
				t.Errorf("the first call has failed after %v, and a later one after %v", first, time.Since(asked))
			}
			after(period / 2)
		}
		l.setCut(nodes[0].LocalAddr(), nodes[1].LocalAddr(), false)
		must(t, <-accepted)
		wantQuickGreeting(t, nodes[0], "n1")
	})
}
