package handlers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/state"
)

const (
	// reservedPrefix begins the names of hearsay's own methods, the private ones included.
	reservedPrefix = "hearsay."
	// maxJSONBytes limits a response in JSON, which is longer than its encoded message.
	maxJSONBytes = 16 * hearsay.MaxCallBytes
	// maxAnswerMargin is the most time that is kept to tell the caller that a handler is too slow.
	maxAnswerMargin = 500 * time.Millisecond
)

// call is what a target gets.
type call struct {
	method, caller string
	request        []byte
	isJSON         bool
	// maxResponse is the largest number of bytes in the response.
	maxResponse int
}

// target is a program or a service.
type target interface {
	// open prepares the target for the calls of a node.
	open(agent Agent)
	// answer returns the response to a call. It returns when ctx is done.
	answer(ctx context.Context, c call) ([]byte, error)
	close()
}

// handler is one method with its target.
type handler struct {
	messages.Method
	target  target
	timeout time.Duration
}

// Set has the handlers of an agent.
type Set struct {
	handlers []handler
	targets  []target
}

// Agent is what handlers need of the running agent.
type Agent struct {
	Node hearsay.Caller
	// ID is that of the node, and Admin the address of its admin API.
	ID, Admin string
	// Log receives the failures.
	Log *slog.Logger
	// Dial connects to a service.
	Dial Dial
}

// New checks the settings of handlers and the files of their programs, which are relative to dir. It starts nothing.
func New(all []settings.Handler, dir string, schema messages.Schema) (*Set, error) {
	s := new(Set)
	var problems []error
	for _, h := range all {
		if err := s.add(h, dir, schema); err != nil {
			problems = append(problems, fmt.Errorf("the handler of %q: %w", h.Name, err))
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
	} else {
		t, err = newCommand(h.Program, dir, h.Limit)
	}
	if err != nil {
		return err
	}
	s.targets = append(s.targets, t)
	for _, m := range methods {
		if err := s.checkName(m.Name); err != nil {
			return err
		}
		s.handlers = append(s.handlers, handler{m, t, h.Timeout})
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
	for _, t := range s.targets {
		t.open(agent)
	}
	for _, h := range s.handlers {
		signature := hearsay.Signature{Name: h.Name, Cancelable: true}
		if h.Request != nil {
			signature.Request, signature.Response = h.Request, h.Response
		}
		if err := agent.Node.HandleCalls(signature, func(ctx context.Context, request []byte) ([]byte, error) {
			response, err := h.handle(ctx, request)
			if err != nil {
				agent.Log.Warn("handler failed", "node", agent.ID, "method", h.Name, "caller", hearsay.CallerID(ctx), "error", err)
			}
			return response, err
		}); err != nil {
			s.Close()
			return err
		}
	}
	for _, h := range s.handlers { // after all are added, because a log can be slow
		agent.Log.Info("handler started", "node", agent.ID, "method", h.Name, "json", h.Request != nil)
	}
	return nil
}

// Close kills the programs that still run, and waits for them.
func (s *Set) Close() {
	for _, t := range s.targets {
		t.close()
	}
}

// handle answers one call.
func (h handler) handle(ctx context.Context, request []byte) ([]byte, error) {
	ctx, cancel := h.withTimeout(ctx)
	defer cancel()
	c := call{method: h.Name, caller: hearsay.CallerID(ctx), request: request, maxResponse: hearsay.MaxCallBytes}
	if h.Request == nil {
		return h.target.answer(ctx, c)
	}
	text, err := h.Request.Decode(request)
	if err != nil {
		return nil, fmt.Errorf("the member cannot decode the request: %w", err)
	}
	c.request, c.isJSON, c.maxResponse = append(text, '\n'), true, maxJSONBytes // "read" in a shell needs a whole line
	if text, err = h.target.answer(ctx, c); err != nil {
		return nil, err
	}
	response, err := h.Response.Encode(text)
	if err != nil {
		_, name := h.Response.ProtoDescriptor()
		return nil, fmt.Errorf("the handler has run, but its response is not the JSON of a %s: %w", name, err)
	}
	return response, nil
}

// withTimeout ends a call after the handler's timeout, or shortly before the caller's deadline, so that the caller
// learns the cause.
func (h handler) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout, whose := h.timeout, "the timeout of the handler"
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		if left -= min(left/10, maxAnswerMargin); left < timeout {
			timeout, whose = left, "the time that the caller has given"
		}
	}
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer within %v, %s", timeout.Round(time.Millisecond), whose))
}
