package nodecore

import (
	"context"
	"iter"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

// This file lets the tests of readiness and succession run a Machine without a cluster. A test sets the view, and time is
// virtual: it jumps to the next timer whenever the test itself waits. Only one function runs at a time.

// hangsAfter is the virtual time after which a wait counts as endless.
const hangsAfter = membership.Instant(time.Hour)

// fakeNode is the Driver and the nodeapi.Scheduler of a Machine with the ID "self".
type fakeNode struct {
	Driver
	t *testing.T
	// m is the machine under test. Its coordinator is never ticked.
	m *Machine
	// now is the virtual time. It starts above 0, which the machine takes for "never set".
	now membership.Instant
	// timers has the functions that are not due yet, the earliest first.
	timers []fakeTimer
	// tasks has the functions of Go that have not returned. Each call resumes one until its next wait.
	tasks []func() (struct{}, bool)
	// yield suspends the task that runs. It is nil while the test itself runs.
	yield func(struct{}) bool
	// views builds the views that the machine gets.
	views membership.ViewBuilder
	// log has all that the machine has logged.
	log strings.Builder
}

type fakeTimer struct {
	// at is when the timer is due.
	at membership.Instant
	// fire runs then.
	fire func()
}

// deadlineKey is the key of a context's virtual deadline.
type deadlineKey struct{}

// newFakeNode returns a node that has a current view of only itself. A probeInterval of 0 is the default, one second.
func newFakeNode(t *testing.T, probeInterval time.Duration) *fakeNode {
	t.Helper()
	n := &fakeNode{t: t, now: 1}
	endpoints := []membership.Endpoint{{Network: "memory", Address: netip.MustParseAddrPort("192.0.2.1:7946")}}
	config := membership.Config{
		ID: "self", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1},
		Endpoints: endpoints, ProbeInterval: probeInterval,
	}
	var err error
	n.m, err = New(Config{Config: config}, n)
	if err != nil {
		t.Fatal(err)
	}
	n.m.SetScheduler(n)
	n.show(membership.FreshnessCurrent, up("self", 1))
	t.Cleanup(func() {
		n.m.End(nil)
		n.resumeTasks()
		if len(n.tasks) > 0 {
			t.Errorf("%d functions outlive the node", len(n.tasks))
		}
	})
	return n
}

func up(id string, generation membership.Generation) membership.Member {
	return membership.Member{ID: id, Generation: generation, Status: membership.StatusUp}
}

// show gives the machine the next view, in which some members are new or changed. They must be sorted by ID.
func (n *fakeNode) show(freshness membership.Freshness, changed ...membership.Member) {
	header := &membership.View{Self: "self", Freshness: freshness}
	update := membership.TopologyUpdated{View: header, Changed: changed, Full: n.views.View() == nil}
	n.m.tickedAt = n.now
	n.m.feed(n.views.Apply(update), nil)
}

// after calls f when a time has passed.
func (n *fakeNode) after(d time.Duration, f func()) {
	at := n.now.Add(d)
	position := slices.IndexFunc(n.timers, func(other fakeTimer) bool { return other.at > at })
	if position < 0 {
		position = len(n.timers)
	}
	n.timers = slices.Insert(n.timers, position, fakeTimer{at, f})
}

// run lets a time pass, and runs all that is due until its end, inclusive.
func (n *fakeNode) run(d time.Duration) {
	end := n.now.Add(d)
	n.resumeTasks()
	for len(n.timers) > 0 && n.timers[0].at <= end {
		n.fireNextTimer()
	}
	n.now = end
}

func (n *fakeNode) fireNextTimer() {
	if len(n.timers) == 0 || n.now > hangsAfter {
		n.t.Fatal("the wait never ends")
	}
	next := n.timers[0]
	n.timers = n.timers[1:]
	n.now = next.at
	next.fire()
	n.resumeTasks()
}

// resumeTasks runs each task until it waits or returns, including those that begin meanwhile.
func (n *fakeNode) resumeTasks() {
	for i := 0; i < len(n.tasks); {
		_, isWaiting := n.tasks[i]()
		n.yield = nil
		if isWaiting {
			i++
		} else {
			n.tasks = slices.Delete(n.tasks, i, i+1)
		}
	}
}

func (n *fakeNode) Go(f func()) {
	resume, _ := iter.Pull(func(yield func(struct{}) bool) { // the end of the node ends each task
		n.yield = yield
		f()
	})
	n.tasks = append(n.tasks, resume)
}

func (n *fakeNode) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	deadline := min(n.now.Add(d), n.Deadline(ctx))
	limited, cancel := context.WithCancelCause(context.WithValue(ctx, deadlineKey{}, deadline))
	n.after(d, func() { cancel(context.DeadlineExceeded) })
	return limited, func() { cancel(nil) }
}

func (n *fakeNode) Deadline(ctx context.Context) membership.Instant {
	deadline, ok := ctx.Value(deadlineKey{}).(membership.Instant)
	if !ok {
		return membership.Never
	}
	return deadline
}

func (n *fakeNode) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	yield := n.yield
	for !Receives(signal) {
		switch {
		case n.m.Err() != nil:
			return n.m.Err()
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case yield == nil:
			n.fireNextTimer()
		default:
			yield(struct{}{})
			n.yield = yield
		}
	}
	return nil
}

func (n *fakeNode) Do(_ context.Context, f func(membership.Instant) error) error {
	if n.m.Err() != nil {
		return n.m.Err()
	}
	return f(n.now)
}

func (n *fakeNode) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(&n.log, nil)) }
