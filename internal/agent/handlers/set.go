package handlers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/state"
)

const (
	// reservedPrefix begins the names of hearsay's own methods, the private ones included.
	reservedPrefix = "hearsay."
	// library is the name under which a Set reports, and findingKind the kind of its findings.
	library, findingKind = "handlers", "call_handler"
)

// Set has the handlers of an agent.
type Set struct {
	handlers []*handler
	targets  []target
	agent    Agent

	// answering ends when callers shall wait no longer, because the node leaves. working ends when the handlers shall stop.
	answering, working  context.Context
	endAnswers, endWork context.CancelCauseFunc

	mu sync.Mutex
	// open has the calls whose work has not settled, and stuck the errors of runs that cannot be killed.
	open  map[*call]struct{}
	stuck map[*program.Run]error
}

// Agent is what handlers need of the running agent.
type Agent struct {
	Node hearsay.AnyNode
	// Programs configures the runner of a handler.
	Programs func(limit int) program.Config
	// DataDir is the data directory of the node, or empty.
	DataDir string
	// Dial connects to a service.
	Dial Dial
}

// New checks the settings of handlers and the files of their programs, which are relative to the directory of
// their origin. It starts nothing.
func New(all []settings.Handler, originOf func(int) settings.Origin, schema messages.Schema) (*Set, error) {
	s := &Set{open: map[*call]struct{}{}, stuck: map[*program.Run]error{}}
	var problems []error
	for i, h := range all {
		if err := s.add(h, originOf(i).Directory, schema); err != nil {
			problems = append(problems, setting.Wrap(originOf(i).Label, fmt.Errorf("the handler of %q: %w", h.Name, err)))
		}
	}
	return s, errors.Join(problems...)
}

func (s *Set) add(h settings.Handler, dir string, schema messages.Schema) error {
	if !utf8.ValidString(h.Name) || strings.ContainsFunc(h.Name, func(r rune) bool { return !unicode.IsGraphic(r) || unicode.IsSpace(r) }) {
		return errors.New("the name has a space or a control character: write it like config/reload")
	}
	methods, err := schema.Find(h.Name)
	if err != nil {
		return err
	}
	var t target
	if h.URL != "" {
		t, err = newService(h.URL)
		h.StopOn = cmp.Or(h.StopOn, settings.StopOnCancel)
	} else {
		t, err = newCommand(h, dir, s.noteStuck)
		h.StopOn = cmp.Or(h.StopOn, settings.StopOnDeadline)
	}
	if err != nil {
		return err
	}
	s.targets = append(s.targets, t)
	for _, m := range methods {
		if err := s.checkName(m.Name); err != nil {
			return err
		}
		s.handlers = append(s.handlers, &handler{Method: m, set: s, target: t, timeout: h.Timeout, stopOn: h.StopOn})
	}
	if c, isCommand := t.(*command); isCommand {
		return c.program.Check() // last, because -check may pass over a program.HostError
	}
	return nil
}

// checkName returns the reason why a further handler cannot have a name.
func (s *Set) checkName(name string) error {
	if strings.HasPrefix(name, reservedPrefix) {
		return fmt.Errorf("names that begin with %q are reserved: choose another one", reservedPrefix)
	}
	for _, other := range s.handlers {
		switch {
		case other.Name == name:
			return fmt.Errorf("%s has two handlers: keep one", name)
		case state.TypeID(other.Name) == state.TypeID(name):
			return fmt.Errorf("%s has the same hash as %s: change one of the names", name, other.Name)
		}
	}
	return nil
}

// Start makes a node handle the calls. Call it right after the start of the node: only in its first second do callers
// wait for a missing handler. Call Close after the end of the node.
func (s *Set) Start(agent Agent) error {
	s.agent = agent
	s.answering, s.endAnswers = context.WithCancelCause(context.Background())
	s.working, s.endWork = context.WithCancelCause(context.Background())
	for _, t := range s.targets {
		t.open(agent)
	}
	log := agent.Node.Logger()
	for _, h := range s.handlers {
		h.journal = program.NewJournal(log.With("method", h.Name, h.target.attribute()), "handler", "", time.Now)
		signature := hearsay.Signature{Name: h.Name, Cancelable: true}
		if h.Request != nil {
			signature.Request, signature.Response = h.Request, h.Response
		}
		if err := agent.Node.HandleCalls(signature, h.handle); err != nil {
			s.endWork(program.ErrStopping)
			s.Close(s.working)
			return err
		}
	}
	for _, h := range s.handlers { // after all are added, because a log can be slow
		log.Info("handler started", "method", h.Name, "json", h.Request != nil)
	}
	agent.Node.OnDrain(s.planLastAnswers)
	return nil
}

// planLastAnswers keeps long handlers from using up the time of the leave, which waits for their answers. One of them
// may even be waiting for the leave. The drain has the first half of that time, so this keeps the last quarter free.
func (s *Set) planLastAnswers(drain context.Context) error {
	if half, ok := drain.Deadline(); ok && len(s.handlers) > 0 {
		time.AfterFunc(time.Until(half)*3/2, func() { s.endAnswers(program.ErrStopping) })
	}
	return nil
}

// Close waits for the handlers that still run. When ctx ends, it stops them, except for those that only their timeout stops.
func (s *Set) Close(ctx context.Context) {
	s.endAnswers(program.ErrStopping)
	defer context.AfterFunc(ctx, func() { s.endWork(program.ErrStopping) })()
	s.mu.Lock()
	open := slices.Collect(maps.Keys(s.open))
	s.mu.Unlock()
	for _, c := range open {
		s.agent.Node.Logger().Info("agent waiting for a handler", "method", c.method, "caller", c.caller)
		<-c.settled
	}
}

// begin runs the work of a call in the background, unless the agent is stopping.
func (s *Set) begin(c *call, work func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := context.Cause(s.answering); err != nil {
		return fmt.Errorf("the handler has not begun: %w", err)
	}
	s.open[c] = struct{}{}
	go func() {
		defer close(c.settled)
		work()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, c)
	}()
	return nil
}

// noteStuck reports a finding until a run is over.
func (s *Set) noteStuck(run *program.Run, problem error) {
	s.report(func() { s.stuck[run] = problem })
	go func() {
		<-run.Over()
		s.report(func() { delete(s.stuck, run) })
	}()
}

// report changes the stuck runs, and tells the node.
func (s *Set) report(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	var findings []hearsay.Finding
	for _, problem := range s.stuck {
		findings = append(findings, hearsay.Finding{
			Kind: findingKind, Problem: problem.Error(), Remedy: "end the process; until then, it counts for the limit of its handler",
		})
	}
	slices.SortFunc(findings, func(a, b hearsay.Finding) int { return cmp.Compare(a.Problem, b.Problem) })
	s.agent.Node.Report(library, hearsay.Report{Findings: findings})
}
