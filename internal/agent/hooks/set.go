package hooks

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// MaxRunning is the limit for the runner of a Set. It is the largest number of hooks in a configuration, so that no
// program waits for another.
const MaxRunning = 256

// kind has the names for the hooks of a Set: in the log, as a library that reports, and in findings.
type kind struct{ name, library, finding, problem string }

// The kinds of findings.
const (
	findingEvent = "event_handler"
	findingKey   = "key_handler"
)

var (
	eventKind = kind{"event handler", "on_event", findingEvent, "an event handler fails: "}
	keyKind   = kind{"key handler", "on_key", findingKey, "a key handler fails: "}
)

// Run is program.Runner.Run.
type Run func(context.Context, program.Program, program.Job) (program.Result, error)

// Set runs the hooks of one node. It is safe for concurrent use.
type Set struct {
	node hearsay.AnyNode
	run  Run
	kind kind
	// store is nil in a set of event handlers.
	store *clusterstate.Store
	// delay is nil, or the function of DelayStart.
	delay   func(context.Context)
	running context.Context
	stop    context.CancelCauseFunc

	mu    sync.Mutex
	loops []*loop
	// ending has the loops that were replaced, and may still run a program.
	ending         []*loop
	runs, failures float64
}

// NewSet returns an empty set of event handlers. ctx ends all its programs.
func NewSet(ctx context.Context, node hearsay.AnyNode, run Run) *Set {
	s := &Set{node: node, run: run, kind: eventKind}
	s.running, s.stop = context.WithCancelCause(ctx)
	return s
}

// NewKeySet is NewSet for key handlers.
func NewKeySet(ctx context.Context, node hearsay.AnyNode, store *clusterstate.Store, run Run) *Set {
	s := NewSet(ctx, node, run)
	s.kind, s.store = keyKind, store
	return s
}

// DelayStart makes each hook call wait before it reads its first state. Call it before Replace.
func (s *Set) DelayStart(wait func(context.Context)) {
	s.delay = wait
}

// Replace replaces the hooks, and does not wait. Those that the set has already go on. Those that it loses finish their
// run, and new ones begin after that: they may be the same program with another filter.
func (s *Set) Replace(hooks []Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lost, added := s.loops, []Hook{}
	s.loops = nil
	for _, h := range hooks {
		if i := slices.IndexFunc(lost, func(l *loop) bool { return reflect.DeepEqual(l.Hook, h) }); i >= 0 {
			s.loops, lost = append(s.loops, lost[i]), slices.Delete(lost, i, i+1)
		} else {
			added = append(added, h)
		}
	}
	for _, l := range lost {
		l.end()
	}
	s.ending = append(slices.DeleteFunc(s.ending, (*loop).hasEnded), lost...)
	for _, h := range added {
		s.loops = append(s.loops, s.start(h, slices.Clone(s.ending)))
	}
	s.report()
}

// start starts the loop of a hook, which waits for the end of some others.
func (s *Set) start(h Hook, after []*loop) *loop {
	ctx, end := context.WithCancel(s.running)
	l := &loop{Hook: h, set: s, end: end, ended: make(chan struct{})}
	s.node.Go(func() {
		for _, other := range after {
			_ = s.node.WaitSignal(ctx, other.ended) // follow notices the end of ctx or of the node
		}
		l.follow(ctx)
		close(l.ended)
	})
	return l
}

// Stop starts no further program, and waits for those that run. When ctx ends, it tells them to stop and returns, so
// that their grace time does not delay the leave.
func (s *Set) Stop(ctx context.Context) {
	s.Replace(nil)
	defer s.stop(program.ErrStopping)
	s.mu.Lock()
	ending := slices.Clone(s.ending)
	s.mu.Unlock()
	for _, l := range ending {
		select {
		case <-l.ended:
		case <-ctx.Done():
		}
	}
}

func (s *Set) noteRun(l *loop, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs++
	if err != nil {
		s.failures++
	}
	l.problem = err
	s.report()
}

// report tells the node the counters, and a finding for each hook whose last run has failed. The caller holds mu.
func (s *Set) report() {
	var report hearsay.Report
	if len(s.loops) > 0 || s.runs > 0 {
		report.Counters = map[string]float64{"runs": s.runs, "failures": s.failures}
	}
	for _, l := range s.loops {
		if l.problem != nil {
			report.Findings = append(report.Findings, hearsay.Finding{
				Kind:    s.kind.finding,
				Problem: s.kind.problem + l.problem.Error(),
				Remedy:  "correct the program, or raise its timeout; the agent runs it again within a minute, with all changes since its last success",
			})
		}
	}
	s.node.Report(s.kind.library, report)
}
