package methods

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// DescribeName is the name of the method that describes the others. Each node with a handler has it.
const DescribeName = "hearsay.v1.Methods/Describe"

// PrivatePrefix begins the names of the methods that hearsay's own libraries call on each other. They are not
// described, and the admin API does not call them.
const PrivatePrefix = "hearsay.private/"

// Handler handles the calls of a method.
type Handler func(ctx context.Context, request []byte) (response []byte, err error)

// Signature is the name of a method, and the types of its messages.
type Signature struct {
	Name string
	// Request and Response are nil if the method takes and returns plain bytes.
	Request, Response interface {
		ProtoDescriptor() (set, name string)
	}
	// Cancelable ends the context of a handler when its caller cancels the call, or is gone.
	Cancelable bool
}

// Set has the handlers and the open calls of a node. Only the goroutine of the protocol may use it.
type Set struct {
	// OnCall, unless nil, is called when a call of this node has started, and when it is over.
	OnCall func(call *membership.Call, isOver bool)

	coordinator *membership.Coordinator
	pipeline    *Pipeline
	// The maps are nil before the first use.
	handlers map[uint32]handler
	open     map[*membership.Call]openCall
	running  map[*Job]struct{}
	// awaited has the jobs for which a node that leaves waits. isDraining is set by Drain.
	awaited    map[*Job]struct{}
	isDraining bool
}

type handler struct {
	Signature
	handle Handler
}

type openCall struct {
	method string
	done   func()
}

// New returns the empty set of a coordinator.
func New(c *membership.Coordinator, p *Pipeline) *Set { return &Set{coordinator: c, pipeline: p} }

var errNoName = errors.New(`the method has no name: give one, such as "users/forget"`)

// Handle adds the handler of a method.
func (s *Set) Handle(method Signature, handle Handler) error {
	id := state.TypeID(method.Name)
	switch other, isTaken := s.handlers[id]; {
	case method.Name == "":
		return fmt.Errorf("hearsay: handle: %w", errNoName)
	case handle == nil:
		return fmt.Errorf("hearsay: handle %q: the handler is nil", method.Name)
	case method.Name == DescribeName, isTaken && other.Name == method.Name:
		return fmt.Errorf("hearsay: handle %q: %w", method.Name, ErrHandled)
	case isTaken:
		return fmt.Errorf("hearsay: handle %q: the name has the same hash as %q: change one of them", method.Name, other.Name)
	}
	s.add(handler{method, TypesOf(method).Guard(handle)})
	all := slices.SortedFunc(maps.Values(s.handlers), func(a, b handler) int { return cmp.Compare(a.Name, b.Name) })
	s.add(handler{Signature{Name: DescribeName, Request: new(wire.StringValue), Response: new(hearsayv1.MethodList)}, describe(all)})
	return nil
}

// HandleBuiltIn adds a private method that each node has. It does not give the node the method of DescribeName.
func (s *Set) HandleBuiltIn(name string, handle Handler) {
	s.store(handler{Signature{Name: name}, handle})
	private.Of(s.coordinator).HandleBuiltIn(state.TypeID(name))
}

func (s *Set) add(h handler) {
	s.store(h)
	s.coordinator.HandleCalls(state.TypeID(h.Name))
}

func (s *Set) store(h handler) {
	if s.handlers == nil {
		s.handlers, s.running = make(map[uint32]handler), make(map[*Job]struct{})
	}
	s.handlers[state.TypeID(h.Name)] = h
}

func describe(all []handler) Handler {
	return func(_ context.Context, request []byte) ([]byte, error) {
		var name wire.StringValue
		if err := name.Unmarshal(request); err != nil {
			return nil, err
		}
		var list hearsayv1.MethodList
		for _, h := range all {
			if name.Value != h.Name && (name.Value != "" || h.Name == DescribeName) || strings.HasPrefix(h.Name, PrivatePrefix) {
				continue
			}
			d := hearsayv1.MethodDescription{Name: h.Name}
			var requestSchema, responseSchema string
			if h.Request != nil && h.Response != nil {
				requestSchema, d.RequestType = h.Request.ProtoDescriptor()
				responseSchema, d.ResponseType = h.Response.ProtoDescriptor()
			}
			if name.Value != "" {
				d.RequestSchema = []byte(requestSchema)
				if responseSchema != requestSchema {
					d.ResponseSchema = []byte(responseSchema)
				}
			}
			list.Methods = append(list.Methods, d)
		}
		return list.AppendTo(nil), nil
	}
}

// Start calls a method of some members, each once. Step calls done when the call is over.
func (s *Set) Start(now membership.Instant, method string, request []byte, deadline membership.Instant, members []string, done func()) (*membership.Call, error) {
	if method == "" {
		return nil, errNoName
	}
	call, err := s.coordinator.StartCall(now, state.TypeID(method), request, deadline, distinct(members))
	if err != nil {
		return nil, err
	}
	if s.open == nil {
		s.open = make(map[*membership.Call]openCall)
	}
	s.open[call] = openCall{method, done}
	if s.OnCall != nil {
		s.OnCall(call, false)
	}
	return call, nil
}

// distinct returns the first of equal IDs, in their order.
func distinct(ids []string) []string {
	if len(ids) < 2 {
		return ids
	}
	seen := make(map[string]bool, len(ids))
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		isSeen := seen[id]
		seen[id] = true
		return isSeen
	})
}

// Everybody returns the sorted IDs of the members of a view that answer calls: the live ones, and those that delay their return.
func Everybody(view *membership.View) []string {
	ids := make([]string, 0, view.Len())
	for m := range view.Members() {
		ids = append(ids, m.ID)
	}
	for m := range view.Gone() {
		if m.Returning {
			ids = append(ids, m.ID)
		}
	}
	if len(ids) > view.Len() {
		slices.Sort(ids)
	}
	return ids
}

// Step ends the calls that are over, and passes the calls that have arrived to start. Call it after each step of
// the coordinator.
func (s *Set) Step(now membership.Instant, start func(*Job)) {
	over, requests := s.coordinator.TakeCalls()
	for _, call := range over {
		if s.OnCall != nil {
			s.OnCall(call, true)
		}
		s.open[call].done()
		delete(s.open, call)
	}
	for _, request := range requests {
		job := &Job{handler: s.handlers[request.Method], request: request, startedAt: now}
		job.ctx.handling = handling{
			CallInfo: CallInfo{Method: job.handler.Name, Incoming: true}, pipeline: s.pipeline, caller: request.Caller, headers: request.Header, job: job,
		}
		s.running[job] = struct{}{}
		start(job)
	}
}

// Answer sends the result of a job that has run.
func (s *Set) Answer(now membership.Instant, j *Job) {
	delete(s.running, j)
	delete(s.awaited, j)
	j.request.Code = j.code
	if j.isPooled {
		calls.PassResponse(j.request)
	}
	s.coordinator.AnswerCall(now, j.request, j.response, j.hasFailed)
}

// Unfinished returns the number of the running handlers and open calls that can end before the node does.
func (s *Set) Unfinished() (handlers, open int) {
	open = len(s.open)
	for j := range s.running {
		if !j.isLeaving {
			handlers++
		} else if j.request.IsOwn() {
			open--
		}
	}
	return handlers, max(open, 0)
}

// OpenCall is a call that a node waits for, or handles.
type OpenCall struct {
	Method string `json:"method"`
	// Caller is the ID of the calling member.
	Caller string `json:"caller"`
	// Waiting has the IDs of the members that have not answered. In a call of another member, it is this node.
	Waiting []string `json:"waiting"`
	// Answered is the number of the other receivers. It is 0 in a call of another member.
	Answered int `json:"answered"`
	// Age is the time since the node has started the call or its handler.
	Age time.Duration `json:"age"`
}

// Open returns the open calls of the node self, the oldest first.
func (s *Set) Open(now membership.Instant, self string) []OpenCall {
	all := []OpenCall{}
	for call, open := range s.open {
		c := OpenCall{Method: open.method, Caller: self, Age: now.Sub(call.StartedAt)}
		for _, r := range call.Results {
			if r.Outcome == calls.Open {
				c.Waiting = append(c.Waiting, r.Member)
			}
		}
		c.Answered = len(call.Results) - len(c.Waiting)
		if !call.IsOver() {
			all = append(all, c)
		}
	}
	for j := range s.running {
		if !j.request.IsOwn() {
			all = append(all, OpenCall{Method: j.handler.Name, Caller: j.request.Caller, Waiting: []string{self}, Age: now.Sub(j.startedAt)})
		}
	}
	slices.SortFunc(all, func(a, b OpenCall) int {
		return cmp.Or(cmp.Compare(b.Age, a.Age), strings.Compare(a.Method, b.Method), strings.Compare(a.Caller, b.Caller), slices.Compare(a.Waiting, b.Waiting))
	})
	return all
}
