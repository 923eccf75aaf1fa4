package sim_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func never() bool { return false }

// sleep waits for a time in virtual time.
func sleep(n *sim.Node, d time.Duration) error { return n.Await(n.Context(d), never) }

func TestFunctionsWaitInVirtualTime(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	from := c.Now()
	var log []string
	note := func(what string) { log = append(log, fmt.Sprint(c.Now()-from, " ", what)) }
	for i, n := range c.Nodes() {
		n.Go(func() {
			for range 2 {
				if err := sleep(n, time.Duration(i+1)*time.Minute); !errors.Is(err, context.DeadlineExceeded) {
					t.Error(err)
				}
				note(n.ID())
			}
		})
	}
	isSet := false
	c.Node("n0").Go(func() {
		if err := c.Node("n0").Await(t.Context(), func() bool { return isSet }); err != nil {
			t.Error(err)
		}
		note("set")
	})
	// The function that sets the value runs after the one that waits for it, at the same instant.
	c.Node("n1").Go(func() { _ = sleep(c.Node("n1"), time.Second); isSet = true })
	if len(log) > 0 {
		t.Error("a function runs before Run")
	}
	run(t, c, 5*time.Minute)
	if want := []string{"1s set", "1m0s n0", "2m0s n0", "2m0s n1", "4m0s n1"}; !slices.Equal(log, want) {
		t.Errorf("got %q, want %q", log, want)
	}
}

// Each function takes the lock when it is free.
func TestConditionCanTakeLock(t *testing.T) {
	c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	n, isLocked, order := c.Node("n0"), false, ""
	for i := range 3 {
		n.Go(func() {
			err := n.Await(t.Context(), func() bool {
				wasFree := !isLocked
				isLocked = true
				return wasFree
			})
			if err != nil {
				t.Error(err)
			}
			_ = sleep(n, time.Second)
			order += fmt.Sprint(i)
			isLocked = false
		})
	}
	run(t, c, 4*time.Second)
	if order != "012" {
		t.Errorf("the functions ended in the order %q", order)
	}
}

func TestPausedFunctionContinuesLater(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)})
	from := c.Now()
	n, continued := c.Node("n1"), time.Duration(0)
	n.Go(func() { _ = sleep(n, time.Second); continued = c.Now() - from })
	run(t, c, 0)
	n.Pause(20 * time.Second)
	run(t, c, time.Minute)
	if continued != 20*time.Second {
		t.Errorf("continued after %v, want 20s", continued)
	}
}

func TestFunctionEndsWithProcess(t *testing.T) {
	before := runtime.NumGoroutine()
	c := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(1)})
	var log []string
	for _, n := range c.Nodes() {
		n.Go(func() {
			defer func() { log = append(log, "deferred "+n.ID()) }()
			defer n.Go(func() {})
			err := n.Await(t.Context(), never)
			log = append(log, fmt.Sprint(n, ": ", errors.Is(err, hearsay.ErrClosed), " ", err))
			if again := sleep(n, time.Second); again != err {
				t.Errorf("after the end, Await returns %v", again)
			}
		})
	}
	run(t, c, 0)
	c.Node("n0").Crash()
	c.Node("n1").Leave()
	c.Node("n2").Go(func() { c.Node("n2").Restart(); t.Error("a function continues after it has crashed its process") })
	run(t, c, time.Minute)
	if !c.Node("n2").Running() {
		t.Error("n2 has not restarted")
	}
	c.Node("n0").Go(func() { t.Error("a function runs on a stopped node") })
	c.Close()
	want := []string{"deferred n0", "deferred n2", "n1: true hearsay: the node has left", "deferred n1", "deferred n3"}
	if !slices.Equal(log, want) {
		t.Errorf("got %q, want %q", log, want)
	}
	if err := c.Run(time.Second); err == nil || !strings.Contains(err.Error(), "closed") {
		t.Errorf("after Close, Run returns %v", err)
	}
	if after := runtime.NumGoroutine(); after > before {
		t.Errorf("%d goroutines before, and %d after", before, after)
	}
}

func TestWaitsNeedFunctionOfTheirNode(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	n, other := c.Node("n0"), c.Node("n1")
	expect := func(want string) {
		t.Helper()
		_, converged := n.WaitConverged(t.Context())
		for _, err := range []error{n.Await(t.Context(), func() bool { return true }), n.WaitJoined(t.Context()), n.LeaveAndWait(t.Context()), converged} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
	expect("Node.Go")
	n.After(0, func() { expect("Node.Go") })
	other.Go(func() { expect("Node.Go") })
	run(t, c, time.Minute)
	if !n.Running() {
		t.Error("the node has left")
	}
}

func TestDeferredWaitOfACrashedProcessFailsOnlyItself(t *testing.T) {
	c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	n := c.Node("n0")
	var err error
	n.Go(func() {
		defer func() { err = n.WaitSignal(t.Context(), nil) }()
		_ = n.WaitSignal(t.Context(), nil)
	})
	c.At(time.Second, n.Crash)
	run(t, c, time.Minute)
	if err == nil {
		t.Error("the deferred wait has not failed")
	}
}

func TestOrdinaryGoIsNamed(t *testing.T) {
	c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	n, cause := c.Node("n0"), make(chan any)
	n.Go(func() {
		go func() {
			defer func() { cause <- recover() }()
			_ = n.WaitJoined(t.Context())
		}()
		if got, _ := (<-cause).(string); !strings.Contains(got, "ordinary goroutine") {
			t.Errorf("a goroutine gets %q", got)
		}
		_ = n.WaitJoined(testenv.Context(t))
	})
	if err := c.Run(time.Second); err == nil || !strings.Contains(err.Error(), "Node.WithTimeout") {
		t.Errorf("a context in real time gives %v", err)
	}
}

func TestPanicOfFunctionIsFailure(t *testing.T) {
	before := runtime.NumGoroutine()
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(3)})
	c.Node("n0").Go(func() { _ = sleep(c.Node("n0"), time.Hour); t.Error("a function continues after a failure") })
	c.Node("n1").Go(func() { _ = sleep(c.Node("n1"), time.Second); panic("ouch") })
	err := c.Run(2 * time.Hour)
	failure, ok := errors.AsType[*sim.Failure](err)
	if !ok || failure.Rule != "panic" || failure.Node != "n1" || !strings.Contains(err.Error(), "ouch") || !strings.Contains(err.Error(), "function_test.go") {
		t.Errorf("Run returns %v", err)
	}
	if after := runtime.NumGoroutine(); after > before {
		t.Errorf("%d goroutines before, and %d after", before, after)
	}
}

func TestLoopThatNeverWaitsIsFailure(t *testing.T) {
	for name, loop := range map[string]func(n *sim.Node){
		"condition holds": func(n *sim.Node) {
			for {
				_ = n.Await(t.Context(), func() bool { return true })
			}
		},
		"node has left": func(n *sim.Node) {
			_ = n.LeaveAndWait(t.Context())
			for {
				_ = n.Await(t.Context(), never)
			}
		},
	} {
		c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(3)})
		c.Node("n1").Go(func() { loop(c.Node("n1")) })
		if failure, ok := errors.AsType[*sim.Failure](c.Run(time.Minute)); !ok || failure.Rule != "progress" {
			t.Errorf("%s: Run returns %v", name, failure)
		}
	}
}

func TestContextEndsInVirtualTime(t *testing.T) {
	c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(3)})
	n := c.Node("n0")
	parent, cancelParent := n.WithTimeout(t.Context(), time.Hour)
	short, cancelShort := n.WithTimeout(parent, time.Minute)
	long, cancelLong := n.WithTimeout(parent, 2*time.Hour)
	defer cancelLong()
	canceled, cancel := n.WithTimeout(parent, time.Minute)
	cancel()
	cancel()
	derived, cancelDerived := context.WithCancel(short)
	defer cancelDerived()
	expect := func(ctx context.Context, err, cause error) {
		t.Helper()
		if ctx.Err() != err || context.Cause(ctx) != cause {
			t.Errorf("got %v and the cause %v, want %v and %v", ctx.Err(), context.Cause(ctx), err, cause)
		}
	}
	expect(canceled, context.Canceled, context.Canceled)
	run(t, c, time.Minute-1)
	expect(short, nil, nil)
	run(t, c, 1)
	expect(short, context.DeadlineExceeded, context.DeadlineExceeded)
	expect(derived, context.Canceled, context.DeadlineExceeded)
	expect(canceled, context.Canceled, context.Canceled)
	cancelShort()
	expect(short, context.DeadlineExceeded, context.DeadlineExceeded)
	cancelParent()
	expect(long, context.Canceled, context.Canceled)
}

func TestFailedTestEndsInFunction(t *testing.T) {
	c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(3)})
	hasReturned, done := false, make(chan struct{})
	go func() { // as the goroutine of a test
		defer close(done)
		c.Node("n0").Go(runtime.Goexit) // as t.Fatal does
		_ = c.Run(time.Second)
		hasReturned = true
	}()
	if <-done; hasReturned {
		t.Error("Run returns after t.Fatal in a function")
	}
	run(t, c, time.Second)
}

// A loop cannot return an error, and would otherwise end silently.
func TestLoopOutsideAFunctionEndsTheRun(t *testing.T) {
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	views := slices.Collect(c.Node("n0").Views(t.Context()))
	if err := c.Run(0); len(views) != 1 || err == nil || !strings.Contains(err.Error(), "Node.Go") {
		t.Errorf("%d views, and the error %v", len(views), err)
	}
}

func TestLoggerWritesToTheEventLog(t *testing.T) {
	var log strings.Builder
	_, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Log: &log, Main: func(n *sim.Node) error {
		n.Logger().Warn("two\nlines", "shard", 7)
		return nil
	}})
	if want := `0.000000000 n0 logs level=WARN msg="two\nlines" shard=7`; err != nil || !strings.Contains(log.String(), want) {
		t.Errorf("no %s in %s: %v", want, &log, err)
	}
}
