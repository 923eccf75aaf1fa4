package sim_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// stopTest has a cluster in which the node leaver leaves.
type stopTest struct {
	*testing.T
	cluster       *sim.Cluster
	leaver, other *sim.Node
	hearsay.Runtime
}

func newStopTest(t *testing.T) stopTest {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Converged: true})
	t.Cleanup(c.Close)
	return stopTest{t, c, c.Nodes()[0], c.Nodes()[1], hearsay.RuntimeOf(wrappedNode{c.Nodes()[0]})}
}

func (s stopTest) handle(n *sim.Node, method string, do func(context.Context)) {
	err := n.HandleCalls(hearsay.Signature{Name: method}, func(ctx context.Context, _ []byte) ([]byte, error) {
		do(ctx)
		return nil, nil
	})
	if err != nil {
		s.Fatal(err)
	}
}

// startCall calls the leaver, and does not wait for the answer.
func (s stopTest) startCall(method string) {
	s.other.Go(func() { _, _ = s.other.Call(context.Background(), method, nil, s.leaver.ID()) })
	s.pass(100 * time.Millisecond)
}

// startLeave returns the place at which the result will be.
func (s stopTest) startLeave(ctx context.Context) *error {
	result := errors.New("LeaveAndWait has not returned")
	s.leaver.Go(func() { result = s.leaver.LeaveAndWait(ctx) })
	return &result
}

func (s stopTest) sleep(d time.Duration) { _ = s.leaver.WaitSignal(s.leaver.Context(d), nil) }

func (s stopTest) pass(d time.Duration) {
	if err := s.cluster.Run(d); err != nil {
		s.Fatal(err)
	}
}

func (s stopTest) requireLeftAfter(d time.Duration) {
	s.Helper()
	s.pass(d)
	if m, _ := s.other.View().Get(s.leaver.ID()); s.leaver.Running() || m.Status.Live() || m.Status == hearsay.StatusDead {
		s.Fatalf("the node is %v, with the error %v", m.Status, s.leaver.Err())
	}
}

func TestLeaveRunsStepsAfterHandlersAndBeforeTheAnnouncement(t *testing.T) {
	for name, leave := range map[string]func(stopTest){
		"Leave":        func(s stopTest) { s.leaver.Leave() },
		"LeaveAndWait": func(s stopTest) { s.startLeave(context.Background()) },
		"twice":        func(s stopTest) { s.leaver.Leave(); s.startLeave(context.Background()) },
		"in a handler": func(s stopTest) {
			s.handle(s.leaver, "stop", func(ctx context.Context) { _ = s.leaver.LeaveAndWait(ctx) })
			s.startCall("stop")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStopTest(t)
			var order []string
			s.handle(s.leaver, "write", func(context.Context) { s.sleep(time.Second); order = append(order, "handler") })
			s.handle(s.other, "take", func(context.Context) { order = append(order, "earlier step") })
			s.OnLeave(func(ctx context.Context) error {
				_, err := s.leaver.Call(ctx, "take", nil, s.other.ID())
				return err
			})
			s.OnLeave(func(context.Context) error { order = append(order, "removed step"); return nil })()
			s.OnLeave(func(context.Context) error { order = append(order, "later step"); s.sleep(time.Second); return nil })
			s.startCall("write")
			leave(s)
			s.requireLeftAfter(6 * time.Second)
			if want := []string{"handler", "later step", "earlier step"}; !slices.Equal(order, want) {
				t.Errorf("got %q, want %q", order, want)
			}
		})
	}
}

func TestOnlyLibrariesAreCalledDuringTheSteps(t *testing.T) {
	s := newStopTest(t)
	s.OnLeave(func(context.Context) error { s.sleep(5 * time.Second); return nil })
	const private = methods.PrivatePrefix + "fetch"
	s.handle(s.leaver, "write", func(context.Context) {})
	s.handle(s.leaver, private, func(context.Context) {})
	s.leaver.Leave()
	if _, err := s.other.Call(t.Context(), "write", nil, s.leaver.ID()); !errors.Is(err, hearsay.ErrNotCalled) || !errors.Is(err, hearsay.ErrGone) {
		t.Errorf("the application's method: %v", err)
	}
	if _, err := s.other.Call(t.Context(), private, nil, s.leaver.ID()); err != nil {
		t.Errorf("the library's method: %v", err)
	}
}

func TestEachLeaveReturnsTheErrorsOfAllSteps(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, contexts := range [][]context.Context{{ended}, {t.Context(), ended}, {ended, t.Context()}} {
		s, errLost := newStopTest(t), errors.New("lost")
		s.OnLeave(func(context.Context) error { return errLost })
		s.OnLeave(func(ctx context.Context) error { return s.leaver.WaitSignal(ctx, nil) })
		var results []*error
		for _, ctx := range contexts {
			results = append(results, s.startLeave(ctx))
		}
		s.requireLeftAfter(3 * time.Second)
		for _, err := range results {
			if !errors.Is(*err, errLost) || !errors.Is(*err, context.Canceled) {
				t.Error(*err)
			}
		}
	}
}

func TestLeaveEndsAlthoughAHandlerAndAStepHang(t *testing.T) {
	s := newStopTest(t)
	hasHadTime := false
	s.handle(s.leaver, "hang", func(context.Context) { s.sleep(time.Hour) })
	s.OnLeave(func(ctx context.Context) error { hasHadTime = ctx.Err() == nil; return nil })
	s.OnLeave(func(context.Context) error { s.sleep(time.Hour); return nil })
	s.startCall("hang")
	err := s.startLeave(context.Background())
	s.requireLeftAfter(55 * time.Second) // 10 s for the handler, and 30 s and 10 s for the step
	if !errors.Is(*err, context.DeadlineExceeded) || !hasHadTime {
		t.Errorf("%v; the next step has had time: %v", *err, hasHadTime)
	}
}

func TestStepMayUseALongDeadline(t *testing.T) {
	s := newStopTest(t)
	s.OnLeave(func(ctx context.Context) error { s.sleep(time.Minute); return ctx.Err() })
	err := s.startLeave(s.leaver.Context(time.Hour))
	if s.requireLeftAfter(65 * time.Second); *err != nil {
		t.Error(*err)
	}
}

func TestStepsEndWithTheirProcess(t *testing.T) {
	s := newStopTest(t)
	s.OnLeave(func(context.Context) error { t.Error("a step has run after the crash"); return nil })
	s.OnLeave(func(context.Context) error { s.sleep(2 * time.Second); return nil })
	s.leaver.Leave()
	s.pass(time.Second)
	s.leaver.Restart()
	s.pass(10 * time.Second)
	s.leaver.Leave()
	s.requireLeftAfter(3 * time.Second)
}

func TestBeforeDrainRunsWhileTheNodeIsAvailable(t *testing.T) {
	s, errSlow := newStopTest(t), errors.New("too slow")
	s.BeforeDrain(func(context.Context) error {
		s.sleep(2 * time.Second)
		if m, _ := s.other.View().Get(s.leaver.ID()); !m.Available() {
			t.Error("others know of the drain already")
		}
		return errSlow
	})
	if _, err := drain(t, s.cluster, s.leaver, time.Minute); !errors.Is(err, errSlow) {
		t.Error(err)
	}
}
