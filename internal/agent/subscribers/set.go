package subscribers

import (
	"context"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// MaxRunning is the limit for the runner of a Set. It is the largest number of subscribers in a configuration, so that
// no program waits for another.
const MaxRunning = 256

// library is the name under which a Set reports, and findingKind the kind of its findings.
const (
	library     = "on_message"
	findingKind = "message_handler"
)

// Run is program.Runner.Run.
type Run func(context.Context, program.Program, program.Job) (program.Result, error)

// Set runs the subscribers of one node. It is safe for concurrent use.
type Set struct {
	node    hearsay.AnyNode
	run     Run
	running context.Context
	stop    context.CancelCauseFunc

	mu    sync.Mutex
	loops []*loop
	// ending has the loops that were replaced, and may still run a program.
	ending         []*loop
	runs, failures float64
}

// NewSet returns a set without subscribers. The caller stops it.
func NewSet(node hearsay.AnyNode, run Run) *Set {
	s := &Set{node: node, run: run}
	s.running, s.stop = context.WithCancelCause(context.Background())
	return s
}

// Replace replaces the subscribers, and does not wait. Those that the set has already keep their queues. Those that it
// loses finish their run, and new ones of the same topic begin after that.
func (s *Set) Replace(all []Subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	added, old := slices.Clone(all), s.loops
	s.loops, s.ending = nil, slices.DeleteFunc(s.ending, (*loop).hasEnded)
	for _, l := range old {
		if i := slices.IndexFunc(added, l.equals); i >= 0 {
			s.loops, added = append(s.loops, l), slices.Delete(added, i, i+1)
		} else {
			l.end()
			s.ending = append(s.ending, l)
		}
	}
	for _, subscriber := range added {
		s.loops = append(s.loops, s.start(subscriber, slices.Clone(s.ending)))
	}
	s.report()
}

func (s *Set) start(subscriber Subscriber, predecessors []*loop) *loop {
	ctx, end := context.WithCancel(s.running)
	l := &loop{Subscriber: subscriber, set: s, end: end, ended: make(chan struct{})}
	l.journal = program.NewJournal(s.node.Logger().With("topic", l.settings.Topic), "message handler", findingKind, s.node.Now)
	s.node.Go(func() {
		defer close(l.ended)
		l.follow(ctx, predecessors)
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

func (s *Set) noteStep(l *loop, done step, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if done != stepSubscribe {
		s.runs++
		if err != nil {
			s.failures++
		}
	}
	l.problems[done] = err
	s.report()
}

// report tells the node the counters and the findings. The caller holds mu.
func (s *Set) report() {
	var report hearsay.Report
	if len(s.loops) > 0 || s.runs > 0 {
		report.Counters = map[string]float64{"runs": s.runs, "failures": s.failures}
	}
	for _, l := range s.loops {
		report.Findings = append(report.Findings, l.findings()...)
	}
	s.node.Report(library, report)
}
