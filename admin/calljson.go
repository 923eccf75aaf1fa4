package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// Converter converts call messages between protobuf and JSON. The agent supplies one. It must be safe for concurrent use.
type Converter interface {
	// Describe returns the types of a method, if the converter knows them. Otherwise the node asks the receivers.
	Describe(name string) (m Method, ok bool)
	// Conversions returns the functions that encode the JSON of a request, and decode a response to JSON. The
	// description can come from another member.
	Conversions(m Method) (request, response func([]byte) ([]byte, error))
}

// typedCall is the part of a call whose receivers have the same types.
type typedCall struct {
	members []string
	request []byte
	decode  func([]byte) ([]byte, error)
	// outlines lets the receivers check the types, which can come from the node's own schema.
	outlines []byte

	answers []memberAnswer
	err     error
}

// callWithJSON calls no member unless the request fits the types of all.
func (h *handler) callWithJSON(ctx context.Context, body *callRequest) (any, error) {
	if h.Converter == nil {
		return nil, newError(CodeBadRequest, "this node cannot convert JSON, because it is a Go program without a JSON converter: "+
			"give the encoded message in request, or send the request to an agent")
	}
	found, err := h.typesOf(ctx, body)
	if err != nil {
		return nil, err
	}
	calls := make([]typedCall, len(found.Methods))
	for i, m := range found.Methods {
		if calls[i], err = h.encode(m, body.JSON); err != nil {
			return nil, err
		}
	}
	var running sync.WaitGroup
	for i := range calls {
		c := &calls[i]
		ctx := methods.WithOutlines(ctx, body.Method, c.outlines)
		running.Go(func() { c.answers, c.err = h.callMembers(ctx, body.Method, c.request, c.members) })
	}
	running.Wait()
	if len(calls) == 1 && calls[0].err != nil {
		return nil, calls[0].err
	}
	all := notCalled(found)
	for _, c := range calls {
		all = append(all, c.decoded()...)
	}
	slices.SortStableFunc(all, inOrderOf(body.Members))
	return callAnswer{all}, nil
}

// typesOf returns the types of a method at its receivers. To ask them takes at most a quarter of the timeout, so that a
// crashed member leaves time to call the others.
func (h *handler) typesOf(ctx context.Context, body *callRequest) (Methods, error) {
	if m, ok := h.Converter.Describe(body.Method); ok {
		m.Members = body.Members
		return Methods{Methods: []Method{m}}, nil
	}
	if err := h.node.WaitJoined(ctx); err != nil {
		return Methods{}, err
	}
	if body.Timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, time.Duration(body.Timeout)/4)
		defer cancel()
	}
	found, err := h.describe(ctx, body.Method, body.Members)
	found.Methods = oneForEachMember(found.Methods)
	return found, err
}

// oneForEachMember keeps each member only in its first description, so that it is called once.
func oneForEachMember(all []Method) (kept []Method) {
	isSeen := make(map[string]bool)
	for _, m := range all {
		m.Members = slices.DeleteFunc(slices.Compact(m.Members), func(id string) bool { return isSeen[id] })
		for _, id := range m.Members {
			isSeen[id] = true
		}
		if len(m.Members) > 0 {
			kept = append(kept, m)
		}
	}
	return kept
}

// encode returns the call of the members of a description. A method for plain bytes gets the JSON as it is.
func (h *handler) encode(m Method, text []byte) (c typedCall, err error) {
	c = typedCall{members: m.Members, request: text, decode: func(response []byte) ([]byte, error) { return response, nil }}
	if m.RequestType != "" {
		c.outlines = methods.DescribedOutlines(m.Name,
			methods.Described{Set: m.RequestSchema, Name: m.RequestType},
			methods.Described{Set: m.ResponseSchema, Name: m.ResponseType})
		var encode func([]byte) ([]byte, error)
		encode, c.decode = h.Converter.Conversions(m)
		c.request, err = encode(text)
		if errors.Is(err, messagejson.ErrTooLarge) {
			return c, newError(CodeTooLarge, "the encoded request exceeds the limit for a call, which is %d bytes", hearsay.MaxCallBytes)
		}
		if err != nil {
			whose := ""
			if len(m.Members) > 0 {
				whose = fmt.Sprintf(" for %q", m.Members[0])
			}
			return c, newError(CodeBadRequest, "json is not a valid %s%s, so nobody was called: %v", m.RequestType, whose, err)
		}
	}
	return c, checkSize(c.request)
}

// decoded returns the answers, with their responses as JSON.
func (c typedCall) decoded() []memberAnswer {
	if c.err != nil { // the answers of other members still count
		for _, id := range c.members {
			c.answers = append(c.answers, memberAnswer{Answer: Answer{Member: id, Failure: FailureNoAnswer, Error: c.err.Error(), NotCalled: true}})
		}
	}
	for i := range c.answers {
		a := &c.answers[i]
		if a.Failure != "" {
			continue
		}
		text, err := c.decode(a.Response)
		if err == nil && len(text) == 0 { // a program without output
			text = []byte("null")
		}
		if err = cmp.Or(err, checkJSON(text)); err != nil {
			a.Failure, a.Error = FailureInvalid, "the handler has run, but its response cannot be converted to JSON: "+err.Error()
		} else {
			a.JSON, a.Response = text, nil
		}
	}
	return c.answers
}

// notCalled returns the answers of the members that have described no method.
func notCalled(found Methods) []memberAnswer {
	all := []memberAnswer{}
	for _, id := range found.Without {
		all = append(all, memberAnswer{Answer: Answer{Member: id, Failure: FailureNoHandler, Error: hearsay.ErrNoHandler.Error(), NotCalled: true}})
	}
	for _, a := range found.Failed {
		a.Error, a.NotCalled = "the member has not described the method: "+a.Error, true
		all = append(all, memberAnswer{Answer: a})
	}
	return all
}

// inOrderOf compares answers by the places of their members in a list, or by ID without one.
func inOrderOf(ids []string) func(a, b memberAnswer) int {
	places := make(map[string]int)
	for i, id := range slices.Backward(ids) {
		places[id] = i
	}
	return func(a, b memberAnswer) int {
		return cmp.Or(cmp.Compare(places[a.Member], places[b.Member]), cmp.Compare(a.Member, b.Member))
	}
}

// Limits for the JSON of a response, which the answer indents.
const (
	maxJSONDepth   = 1000
	maxIndentBytes = 32 << 20
)

// checkJSON returns the reason why a text of a member cannot be a part of an answer.
func checkJSON(text []byte) error {
	if !json.Valid(text) || !utf8.Valid(text) {
		return errors.New("it is not JSON")
	}
	depth, indent, isQuoted := 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			isQuoted = !isQuoted
		case isQuoted:
		case c == '[' || c == '{':
			depth, indent = depth+1, indent+2*depth
		case c == ']' || c == '}':
			depth, indent = depth-1, indent+2*depth
		case c == ',':
			indent += 2 * depth
		}
		if depth > maxJSONDepth || indent > maxIndentBytes {
			return errors.New("it is nested too deeply")
		}
	}
	return nil
}
