package sim_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// work takes as many milliseconds as the request says, and returns the IDs of caller and receiver.
var work = hearsay.NewMethod[wire.Int64Value, wire.StringValue]("test/work")

func handleWork(n *sim.Node) error {
	return work.Handle(n, func(ctx context.Context, r *wire.Int64Value) (*wire.StringValue, error) {
		limited, cancel := n.WithTimeout(ctx, time.Duration(r.Value)*time.Millisecond)
		defer cancel()
		_ = n.Await(limited, never)
		return &wire.StringValue{Value: hearsay.CallerID(ctx) + ">" + n.ID()}, ctx.Err()
	})
}

func ExampleNode_Call() {
	c, err := sim.New(sim.Options{Nodes: 3, Seed: 1, Converged: true, Main: handleWork})
	if err != nil {
		panic(err)
	}
	defer c.Close()
	c.Node("n2").Crash()
	answers, err := work.CallAll(context.Background(), c.Node("n0"), nil)
	fmt.Println(answers[1].Response.Value)
	fmt.Println(err)
	// Output:
	// n0>n1
	// n2: the member has died, left or restarted
}

func TestHandlerAndCallerShareTheVirtualDeadline(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Main: handleWork})
	n0, n1, from := c.Node("n0"), c.Node("n1"), c.Now()
	_, err := work.Call(n0.Context(time.Minute), n0, "n1", &wire.Int64Value{Value: 100_000})
	if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, hearsay.ErrNoAnswer) || c.Now()-from != time.Minute {
		t.Errorf("after %v: %v", c.Now()-from, err)
	}
	for _, want := range []int{1, 0} { // the handler's time began a moment later
		if open, err := n1.OpenCalls(); err != nil || len(open) != want {
			t.Errorf("n1 has the calls %v, want %d: %v", open, want, err)
		}
		if err := c.Run(10 * time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
}

func TestServicesCallInFunctionsRepeatably(t *testing.T) {
	run := func() (hash any, responses int) {
		c := start(t, sim.Options{Nodes: 5, Seed: testenv.Seed(2), Converged: true, Link: sim.Link{Latency: time.Millisecond, Loss: 0.1}, Main: func(n *sim.Node) error {
			n.Go(func() {
				for range 20 {
					answers, _ := work.CallAll(context.Background(), n, &wire.Int64Value{Value: n.Rand().Int64N(50)})
					for _, a := range answers {
						if a.Err == nil && a.Response.Value == n.ID()+">"+a.Member {
							responses++
						}
					}
				}
			})
			return handleWork(n)
		}})
		defer c.Close()
		if err := c.Run(time.Minute); err != nil {
			t.Fatal(err)
		}
		return c.Hash(), responses
	}
	hash, responses := run()
	if again, _ := run(); again != hash || responses < 400 {
		t.Errorf("%d responses, and the hashes %v and %v", responses, hash, again)
	}
}

func TestCallsOfNodesThatCannotWait(t *testing.T) {
	var inMain, inTimer error
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(3), Main: func(n *sim.Node) error {
		_, inMain = work.CallAll(t.Context(), n, nil)
		n.After(0, func() { _, inTimer = work.CallAll(t.Context(), n, nil) })
		return handleWork(n)
	}})
	n0 := c.Node("n0")
	c.At(c.Now()+time.Second, n0.Crash)
	_, crashing := work.Call(t.Context(), n0, "n1", &wire.Int64Value{Value: 5000})
	_, crashed := work.Call(t.Context(), n0, "n1", nil)
	for _, err := range []error{inMain, inTimer} {
		if !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), "Node.Go") {
			t.Errorf("outside of a function: %v", err)
		}
	}
	if !errors.Is(crashing, hearsay.ErrClosed) || errors.Is(crashing, hearsay.ErrNotCalled) || !errors.Is(crashed, hearsay.ErrNotCalled) {
		t.Errorf("during the crash: %v; after it: %v", crashing, crashed)
	}
}

func TestPanicOfHandlerEndsTheRun(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(4), Main: func(n *sim.Node) error {
		return work.Handle(n, func(context.Context, *wire.Int64Value) (*wire.StringValue, error) { panic("ouch") })
	}})
	_, err := work.Call(t.Context(), c.Node("n0"), "n1", nil)
	if failure, ok := errors.AsType[*sim.Failure](err); !ok || failure.Rule != "panic" || !strings.Contains(err.Error(), "call_test.go") {
		t.Errorf("got %v", err)
	}
}

// The request waits in the socket of the paused process, and seems to have all its time left when it is read.
func TestNoHandlerBeginsAfterAPauseBeyondTheDeadline(t *testing.T) {
	for _, test := range []struct {
		idle, pause, timeout time.Duration
		wasCalled            bool
		runs                 int
	}{
		{pause: 2 * time.Second, timeout: 200 * time.Millisecond},
		{pause: 300 * time.Millisecond, timeout: 200 * time.Millisecond, wasCalled: true},
		{pause: 2 * time.Second, timeout: 2200 * time.Millisecond, runs: 1},
		// The receiver counts its sleep before the pause as part of it, and asks the caller to try again.
		{idle: 300 * time.Millisecond, pause: 2 * time.Second, timeout: 2200 * time.Millisecond, runs: 1},
		{idle: 700 * time.Millisecond, pause: 2 * time.Second, timeout: 2200 * time.Millisecond, runs: 1},
	} {
		runs := 0
		c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
			return inner.Handle(n, func(context.Context, *wire.BytesValue) (*wire.BytesValue, error) { runs++; return nil, nil })
		}})
		if err != nil {
			t.Fatal(err)
		}
		caller, receiver := c.Nodes()[0], c.Nodes()[1]
		if err = errors.Join(c.Until(func() bool { return c.Agreed() }, time.Minute), c.Run(time.Minute+test.idle)); test.wasCalled {
			_, err = inner.Call(t.Context(), caller, receiver.ID(), nil)
			runs--
		}
		receiver.Pause(test.pause)
		_, failed := inner.Call(caller.Context(test.timeout), caller, receiver.ID(), nil)
		if err = errors.Join(err, c.Run(10*time.Second)); err != nil || runs != test.runs || (failed == nil) != (runs == 1) {
			t.Errorf("%+v: %d handlers have run, and the call returns %v; %v", test, runs, failed, err)
		}
	}
}
