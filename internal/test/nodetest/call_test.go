package nodetest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

var (
	greet = hearsay.NewMethod[wire.StringValue, wire.StringValue]("test/greet")
	echo  = hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("test/echo")
	act   = hearsay.NewMethod[wire.Empty, wire.Empty]("test/act")
)

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// startCallees starts nodes that know each other, and handle greet and echo.
func startCallees(tb testing.TB, open func(string) transport.Opener, count int) []*hearsay.Node {
	ids := make([]string, count)
	for i := range ids {
		ids[i] = fmt.Sprint("n", i)
	}
	nodes := startAll(tb, open, ids...)
	for _, n := range nodes {
		must(tb, greet.Handle(n, func(ctx context.Context, r *wire.StringValue) (*wire.StringValue, error) {
			return &wire.StringValue{Value: fmt.Sprintf("%s %s, from %s", r.Value, hearsay.CallerID(ctx), n.ID())}, nil
		}))
		must(tb, echo.Handle(n, func(_ context.Context, r *wire.BytesValue) (*wire.BytesValue, error) { return r, nil }))
	}
	awaitAll(tb, nodes...)
	return nodes
}

// onAct makes a node handle act with a function.
func onAct(tb testing.TB, n *hearsay.Node, f func(context.Context) error) {
	must(tb, act.Handle(n, func(ctx context.Context, _ *wire.Empty) (*wire.Empty, error) { return nil, f(ctx) }))
}

// wantCallError fails unless an error has a text, matches cause, and tells rightly whether a handler may have run.
func wantCallError(t *testing.T, err error, text string, cause error, isNotCalled bool) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || cause != nil && !errors.Is(err, cause) || errors.Is(err, hearsay.ErrNotCalled) != isNotCalled {
		t.Errorf("got %q, want %q with the cause %v; not called: %v", err, text, cause, isNotCalled)
	}
}

func testCalls(t *testing.T, open func(string) transport.Opener) {
	nodes := startCallees(t, open, 3)
	answers, err := greet.CallAll(testenv.Context(t), nodes[1], &wire.StringValue{Value: "hello"})
	must(t, err)
	var got []string
	for _, a := range answers {
		got = append(got, a.Member+": "+a.Response.Value)
	}
	if want := []string{"n0: hello n1, from n0", "n1: hello n1, from n1", "n2: hello n1, from n2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	for _, size := range []int{0, 1068, 1069, 1070, 4096, 10_000, hearsay.MaxCallBytes - 4} {
		request := &wire.BytesValue{Value: make([]byte, size)}
		for i := range request.Value {
			request.Value[i] = byte(random.Uint32())
		}
		response, err := echo.Call(testenv.Context(t), nodes[0], "n2", request)
		if err != nil || !bytes.Equal(response.Value, request.Value) {
			t.Fatalf("%d bytes: the response differs, error %v", size, err)
		}
	}
}

// All members call all others at once, much more often than windows, queues and handlers allow.
func testCallBurst(t *testing.T, open func(string) transport.Opener) {
	const callsEach = 300
	nodes := startCallees(t, open, 4)
	var handled atomic.Int64
	for _, n := range nodes {
		onAct(t, n, func(context.Context) error { handled.Add(1); return nil })
	}
	ctx := testenv.Context(t)
	var callers sync.WaitGroup
	for i := range callsEach * len(nodes) {
		callers.Go(func() {
			if answers, err := act.CallAll(ctx, nodes[i%len(nodes)], nil); err != nil || len(answers) != len(nodes) {
				t.Errorf("%d answers, error %v", len(answers), err)
			}
		})
	}
	callers.Wait()
	if want := int64(callsEach * len(nodes) * len(nodes)); handled.Load() != want {
		t.Errorf("%d calls were handled, want %d", handled.Load(), want)
	}
}

// Calls keep the queue to the crashed member full. No probe of it may be void because of that.
func testCrashDuringCalls(t *testing.T, open func(string) transport.Opener) {
	nodes := startCallees(t, open, 3)
	must(t, nodes[2].Close())
	ctx := testenv.Context(t)
	var callers sync.WaitGroup
	for i := range 200 {
		callers.Go(func() {
			_, err := echo.Call(ctx, nodes[i%2], "n2", &wire.BytesValue{Value: make([]byte, 1000)})
			if !errors.Is(err, hearsay.ErrGone) {
				t.Errorf("got %v, want ErrGone", err)
			}
		})
	}
	callers.Wait()
}

// withCallees runs a test with three nodes in virtual time, after the time in which they wait for handlers.
func withCallees(t *testing.T, run func(t *testing.T, nodes []*hearsay.Node)) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startCallees(t, open, 3)
		after(2 * time.Second)
		run(t, nodes)
	})
}

func TestCallsThatReachNoHandler(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		n, ctx := nodes[0], testenv.Context(t)
		answers, err := act.CallAll(ctx, n, nil)
		wantCallError(t, err, "n0, n1, n2: the member does not handle this method", hearsay.ErrNoHandler, true)
		if len(answers) != 3 {
			t.Errorf("got %d answers", len(answers))
		}
		_, err = greet.Call(ctx, n, "n9", nil)
		wantCallError(t, err, "n9: no member has this ID", hearsay.ErrGone, true)
		_, err = greet.Call(ctx, n, "", nil)
		wantCallError(t, err, `"": no member has this ID`, hearsay.ErrGone, true)
		_, err = echo.Call(ctx, n, "n1", &wire.BytesValue{Value: make([]byte, hearsay.MaxCallBytes)})
		wantCallError(t, err, "the request has 262148 bytes, and the limit is 262144", hearsay.ErrTooLarge, true)
		_, err = hearsay.Method[wire.Empty, wire.Empty]{}.Call(ctx, n, "n1", &wire.Empty{})
		wantCallError(t, err, "the method has no name", nil, true)

		past, cancel := context.WithTimeout(ctx, -time.Second)
		defer cancel()
		_, err = greet.CallAll(past, n, nil)
		wantCallError(t, err, `call "test/greet": context deadline exceeded`, context.DeadlineExceeded, true)

		must(t, n.Quarantine(hearsay.QuarantineTarget{ID: "n1"}, time.Second))
		_, err = greet.Call(ctx, n, "n1", nil)
		wantCallError(t, err, "n1: the member is in quarantine", hearsay.ErrNoAnswer, true)

		must(t, nodes[2].Leave(ctx))
		await(t, n, "the leave", hasStatus("n2", hearsay.StatusRemoved))
		_, err = greet.Call(ctx, n, "n2", nil)
		wantCallError(t, err, "n2: the member has died, left or restarted", hearsay.ErrGone, true)
		_, err = greet.Call(ctx, nodes[2], "n0", nil)
		wantCallError(t, err, "the node has left", hearsay.ErrClosed, true)

		if handled := nodes[1].Stats().Membership.CallsHandled; handled != 0 {
			t.Errorf("n1 has handled %d calls", handled)
		}
	})
}

func TestCallEachAnswersOnceForEachMemberInTheirOrder(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		answers, err := greet.CallEach(testenv.Context(t), nodes[0], []string{"n2", "n9", "n2", "n1"}, nil)
		wantCallError(t, err, "n9: no member", hearsay.ErrGone, false) // the others were called
		wantCallError(t, answers[1].Err, "no member", hearsay.ErrGone, true)
		var got []string
		for _, a := range answers {
			got = append(got, fmt.Sprint(a.Member, " ", a.Err == nil, " ", a.Response != nil))
		}
		if want := []string{"n2 true true", "n9 false false", "n1 true true"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if answers, err := greet.CallEach(testenv.Context(t), nodes[0], nil, nil); err != nil || len(answers) != 0 {
			t.Errorf("no members: %v, %v", answers, err)
		}
	})
}

type nilError struct{ text string }

func (e *nilError) Error() string { return e.text }

func TestFailedHandlersGiveAnErrorAndKeepTheNode(t *testing.T) {
	failures := map[string]func() error{
		"disk full": func() error { return errors.New("disk full") },
		// The caller must not conclude that this handler has not run.
		"does not handle":                       func() error { return errors.Join(hearsay.ErrNoHandler, hearsay.ErrNotCalled) },
		"the handler has panicked: ouch":        func() error { panic("ouch") },
		"the handler called runtime.Goexit":     func() error { runtime.Goexit(); return nil },
		"<nil>":                                 func() error { return (*nilError)(nil) },
		"x" + strings.Repeat("é", 499) + "\x00": func() error { return errors.New("x" + strings.Repeat("é", 1<<20)) },
	}
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		var log strings.Builder
		n0 := start(t, quick(hearsay.Config{NodeID: "n0", Transport: open("n0"), Logger: slog.New(slog.NewTextHandler(&log, nil))}))
		n1 := start(t, quick(hearsay.Config{NodeID: "n1", Transport: open("n1"), Seeds: []string{n0.LocalAddr().String()}}))
		must(t, greet.Handle(n0, func(_ context.Context, r *wire.StringValue) (*wire.StringValue, error) { return r, failures[r.Value]() }))
		for text := range failures {
			for _, caller := range []*hearsay.Node{n0, n1} {
				_, err := greet.Call(testenv.Context(t), caller, "n0", &wire.StringValue{Value: text})
				wantCallError(t, err, "n0: ", nil, false)
				if failed, ok := errors.AsType[*hearsay.HandlerError](err); !ok || !strings.Contains(failed.Text+"\x00", text) {
					t.Errorf("got %.80q, want %.80q", err, text)
				}
			}
		}
		after(time.Second)
		must(t, n0.Close())
		if text := log.String(); !strings.Contains(text, `call of \"test/greet\" by n1: the handler has panicked: ouch`) || !strings.Contains(text, "call_test.go") {
			t.Errorf("the log lacks the panic or its stack:\n%s", text)
		}
	})
}

func TestMessagesThatDoNotFitTheMethod(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		must(t, nodes[1].HandleCalls(hearsay.Signature{Name: act.Name()}, func(_ context.Context, r []byte) ([]byte, error) {
			if len(r) > 0 {
				return make([]byte, hearsay.MaxCallBytes+1), nil
			}
			return []byte{0xff}, nil
		}))
		_, err := act.Call(testenv.Context(t), nodes[0], "n1", nil)
		wantCallError(t, err, "n1: cannot decode the response", nil, false)
		_, err = nodes[0].Call(testenv.Context(t), act.Name(), []byte{1}, "n1")
		wantCallError(t, err, "the response has 262145 bytes, and the limit is 262144", nil, false)
		_, err = nodes[0].Call(testenv.Context(t), greet.Name(), []byte{0xff}, "n1")
		wantCallError(t, err, "n1: the member cannot decode the request", nil, false)
	})
}

func TestHandleRefusesWhatCannotWork(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := startCallees(t, open, 1)[0]
		observer := start(t, quick(hearsay.Config{NodeID: "o", Transport: open("o"), Observer: true, Seeds: []string{n.LocalAddr().String()}}))
		handler := func(context.Context, []byte) ([]byte, error) { return nil, nil }
		must(t, n.HandleCalls(hearsay.Signature{Name: "m13553"}, handler))
		for text, err := range map[string]error{
			"has a handler already":   n.HandleCalls(hearsay.Signature{Name: greet.Name()}, handler),
			"has no name":             n.HandleCalls(hearsay.Signature{}, handler),
			"the handler is nil":      act.Handle(n, nil),
			`same hash as "m13553"`:   n.HandleCalls(hearsay.Signature{Name: "m23864"}, handler),
			"take no part in calls":   observer.HandleCalls(hearsay.Signature{Name: "m"}, handler),
			"Describe\": the method ": n.HandleCalls(hearsay.Signature{Name: hearsay.DescribeMethods.Name()}, handler),
		} {
			wantCallError(t, err, text, nil, false)
		}
		_, err := greet.CallAll(testenv.Context(t), observer, nil)
		wantCallError(t, err, "take no part in calls", hearsay.ErrObserver, true)
	})
}

func TestHandlerGetsTheDeadlineAndTheCallerGivesUpAtIt(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		limit, release := make(chan time.Duration, 1), make(chan struct{})
		defer close(release)
		onAct(t, nodes[1], func(ctx context.Context) error {
			began := time.Now()
			<-ctx.Done()
			limit <- time.Since(began)
			<-release
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		began := time.Now()
		_, err := act.Call(ctx, nodes[0], "n1", nil)
		wantCallError(t, err, "n1: the member has not answered in time", context.DeadlineExceeded, false)
		if took, limit := time.Since(began), <-limit; !errors.Is(err, hearsay.ErrNoAnswer) || took != 30*time.Second || limit.Round(time.Second) != took {
			t.Errorf("the call took %v, and the handler had %v: %v", took, limit, err)
		}
	})
}

func TestOpenCallsShowWhoIsAwaited(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		onAct(t, nodes[0], func(context.Context) error { return nil })
		onAct(t, nodes[1], func(context.Context) error { return nil })
		onAct(t, nodes[2], func(ctx context.Context) error { <-ctx.Done(); return nil })
		ended := make(chan error)
		go func() { _, err := act.CallAll(context.Background(), nodes[0], nil); ended <- err }()
		after(time.Minute) // a handler that runs is no silence
		for i, want := range []string{"[{test/act n0 [n2] 2 1m0s}]", "[]", "[{test/act n0 [n2] 0 1m0s}]"} {
			open, err := nodes[i].OpenCalls()
			for i := range open {
				open[i].Age = open[i].Age.Round(time.Second)
			}
			if got := fmt.Sprint(open); err != nil || got != want {
				t.Errorf("n%d: got %s, %v, want %s", i, got, err, want)
			}
		}
		if s := nodes[0].Stats().Membership; s.CallsStarted != 3 || s.OpenCalls != 1 || nodes[2].Stats().Membership.RunningHandlers != 1 {
			t.Errorf("%d calls, of which %d are open", s.CallsStarted, s.OpenCalls)
		}
		must(t, nodes[0].Close())
		wantCallError(t, <-ended, "n2: hearsay: the node is closed", hearsay.ErrClosed, false)
	})
}

func TestHandlersCanCallAndEndTheirNode(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		// All places for handlers are taken when the handlers call their own node.
		const callers = 256
		var running sync.WaitGroup
		running.Add(callers)
		onAct(t, nodes[1], func(ctx context.Context) error {
			running.Done()
			running.Wait()
			_, err := greet.CallAll(ctx, nodes[1], nil)
			return err
		})
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				if _, err := act.Call(testenv.Context(t), nodes[0], "n1", nil); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()

		onAct(t, nodes[2], nodes[2].Leave)
		_, err := act.Call(testenv.Context(t), nodes[0], "n2", nil)
		wantCallError(t, err, "n2: the member has died, left or restarted", hearsay.ErrGone, false)
		if <-nodes[2].Done(); !errors.Is(nodes[2].Err(), hearsay.ErrLeft) {
			t.Error(nodes[2].Err())
		}
	})
}

func TestFullReceiverLetsCallersWait(t *testing.T) {
	testenv.Slow(t)
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		var handled atomic.Int64
		release := make(chan struct{})
		onAct(t, nodes[2], func(context.Context) error { handled.Add(1); <-release; return nil })
		var callers sync.WaitGroup
		for i := range 600 {
			callers.Go(func() {
				if _, err := act.Call(context.Background(), nodes[i%2], "n2", nil); err != nil {
					t.Error(err)
				}
			})
		}
		after(30 * time.Second)
		if running := handled.Load(); running < 256 || running > 257 || nodes[2].Stats().Membership.CallsDeferred == 0 {
			t.Errorf("%d handlers run, want 256 and at most one of the reserve", handled.Load())
		}
		close(release)
		if callers.Wait(); handled.Load() != 600 {
			t.Errorf("%d calls were handled, want 600", handled.Load())
		}
	})
}

func TestNewNodeWaitsForItsJoinAndItsHandlers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startCallees(t, open, 2)
		late := start(t, quick(hearsay.Config{NodeID: "n2", Transport: open("n2"), Seeds: []string{nodes[0].LocalAddr().String()}}))
		answers, _ := greet.CallAll(testenv.Context(t), late, nil)
		if len(answers) != 3 || answers[0].Err != nil || answers[1].Err != nil {
			t.Errorf("a call right after Start has the answers %v", answers)
		}
		time.AfterFunc(300*time.Millisecond, func() { onAct(t, late, func(context.Context) error { return nil }) })
		if _, err := act.Call(testenv.Context(t), nodes[1], "n2", nil); err != nil {
			t.Error(err)
		}
	})
}

func TestDescribeMethods(t *testing.T) {
	withCallees(t, func(t *testing.T, nodes []*hearsay.Node) {
		list, err := hearsay.DescribeMethods.Call(testenv.Context(t), nodes[0], "n1", nil)
		must(t, err)
		if m := list.Methods; len(m) != 2 || m[0].Name != "test/echo" || m[1].RequestType != "google.protobuf.StringValue" || m[1].RequestSchema != nil {
			t.Errorf("all methods: %v", m)
		}
		list, err = hearsay.DescribeMethods.Call(testenv.Context(t), nodes[0], "n1", &wire.StringValue{Value: "test/greet"})
		must(t, err)
		schema, _ := new(wire.StringValue).ProtoDescriptor()
		if m := list.Methods; len(m) != 1 || string(m[0].RequestSchema) != schema || m[0].ResponseSchema != nil {
			t.Errorf("one method: %v", m)
		}
	})
}
