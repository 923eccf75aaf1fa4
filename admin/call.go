package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Failure is the reason a member gave no response to a call. Failures are stable; messages are not.
type Failure string

// The failures.
const (
	// FailureHandler is a hearsay.HandlerError.
	FailureHandler Failure = "handler"
	// FailureNoHandler is hearsay.ErrNoHandler.
	FailureNoHandler Failure = "no_handler"
	// FailureGone is hearsay.ErrGone.
	FailureGone Failure = "gone"
	// FailureNoAnswer is hearsay.ErrNoAnswer.
	FailureNoAnswer Failure = "no_answer"
	// FailureInvalid: the response cannot be decoded.
	FailureInvalid Failure = "invalid_response"
)

// Answer is the answer of one member to a call.
type Answer struct {
	Member string `json:"member"`
	// Response is the encoded response, if Failure is empty.
	Response []byte  `json:"response,omitempty"`
	Failure  Failure `json:"failure,omitempty"`
	// Error describes the failure. It can contain arbitrary text supplied by the member.
	Error string `json:"error,omitempty"`
	// NotCalled reports whether it is certain that the handler has not run; see hearsay.ErrNotCalled.
	NotCalled bool `json:"not_called,omitempty"`
}

func failedAnswer(member string, err error) Answer {
	a := Answer{Member: member, Failure: FailureInvalid, Error: err.Error(), NotCalled: errors.Is(err, hearsay.ErrNotCalled)}
	switch _, isOfHandler := errors.AsType[*hearsay.HandlerError](err); {
	case isOfHandler:
		a.Failure = FailureHandler
	case errors.Is(err, hearsay.ErrNoHandler):
		a.Failure = FailureNoHandler
	case errors.Is(err, hearsay.ErrGone):
		a.Failure = FailureGone
	case errors.Is(err, hearsay.ErrNoAnswer):
		a.Failure = FailureNoAnswer
	}
	return a
}

// callRequest is the body of /v1/call. It has at most one of Request, Text and JSON.
type callRequest struct {
	Method  string          `json:"method"`
	Request []byte          `json:"request,omitempty"`
	Text    *string         `json:"text,omitempty"`
	JSON    json.RawMessage `json:"json,omitempty"`
	receivers
	// outlines has the types with which the client has encoded Request, if it has sent outlinesHeader.
	outlines []byte
}

func (r *callRequest) check() error {
	switch {
	case r.Method == "":
		return newError(CodeBadRequest, "method is missing: give one of the names in /v1/methods")
	case strings.HasPrefix(r.Method, methods.PrivatePrefix):
		return newError(CodeBadRequest, "%q is for internal use by members only: give one of the names in /v1/methods", r.Method)
	case r.Request != nil && (r.Text != nil || r.JSON != nil), r.Text != nil && r.JSON != nil:
		return newError(CodeBadRequest, "the request has several forms: give one of request, text and json")
	}
	return nil
}

func checkSize(request []byte) error {
	if len(request) > hearsay.MaxCallBytes {
		return newError(CodeTooLarge, "the request has %d bytes, but the limit for a call is %d", len(request), hearsay.MaxCallBytes)
	}
	return nil
}

// callAnswer is the answer of /v1/call.
type callAnswer struct {
	Answers []memberAnswer `json:"answers"`
}

// memberAnswer is an Answer whose response can have the form of the request instead.
type memberAnswer struct {
	Answer
	Text *string         `json:"text,omitempty"`
	JSON json.RawMessage `json:"json,omitempty"`
}

func (h *handler) call(ctx context.Context, body *callRequest) (any, error) {
	request := body.Request
	if body.Text != nil {
		request = []byte(*body.Text)
	}
	if err := cmp.Or(body.check(), checkSize(request)); err != nil {
		return nil, err
	}
	ctx, end, err := h.beginCall(ctx, &body.receivers)
	if err != nil {
		return nil, err
	}
	defer end()
	if body.JSON != nil {
		return h.callWithJSON(ctx, body)
	}
	ctx = methods.WithOutlines(ctx, body.Method, body.outlines)
	answers, err := h.callMembers(ctx, body.Method, request, body.Members)
	for i, a := range answers {
		if body.Text != nil && a.Failure == "" && utf8.Valid(a.Response) {
			answers[i].Text, answers[i].Response = new(string(a.Response)), nil
		}
	}
	return callAnswer{answers}, err
}

// callMembers calls some members, or all for nil. It returns an error only if the call has not begun.
func (h *handler) callMembers(ctx context.Context, method string, request []byte, members []string) (_ []memberAnswer, err error) {
	var answers []hearsay.Answer[[]byte]
	if members == nil {
		answers, err = h.node.CallAll(ctx, method, request)
	} else {
		answers, err = h.node.Call(ctx, method, request, members...)
	}
	// The request may be large or secret, so the log has only its size.
	h.logChange("call", map[string]any{"method": method, "bytes": len(request), "receivers": len(answers)}, err)
	if answers == nil && err != nil {
		return nil, err
	}
	all := make([]memberAnswer, len(answers))
	for i, a := range answers {
		all[i].Answer = (Answer{Member: a.Member, Response: a.Response})
		if a.Err != nil {
			all[i].Answer = failedAnswer(a.Member, a.Err)
		}
	}
	return all, nil
}

// Call makes the node call a method with an encoded request, and returns one answer for each member; see Node.Call.
// The error is nil even if all answers are failures.
func (c *Client) Call(ctx context.Context, method string, request []byte, to Receivers) ([]Answer, error) {
	var answer struct{ Answers []Answer }
	ctx = withOutlinesHeader(ctx, method)
	err := c.post(ctx, "/v1/call", callRequest{Method: method, Request: request, receivers: to.body()}, &answer)
	return answer.Answers, err
}

// Method is a method as some members describe it.
type Method struct {
	Name string `json:"name"`
	// RequestType and ResponseType are the full names of the messages, or empty for plain bytes.
	RequestType  string `json:"request_type"`
	ResponseType string `json:"response_type"`
	// RequestSchema and ResponseSchema are encoded FileDescriptorSets. They are empty for well-known types,
	// and in a list of all methods.
	RequestSchema  []byte `json:"request_schema,omitempty"`
	ResponseSchema []byte `json:"response_schema,omitempty"`
	// Members has the IDs of the members that handle it.
	Members []string `json:"members"`
}

// Methods lists the methods that members handle.
type Methods struct {
	// Methods are sorted by name. If members describe a method differently, each description gets an entry, the most
	// common one first.
	Methods []Method `json:"methods"`
	// Without has the IDs of the members that handle none of them.
	Without []string `json:"without"`
	// Failed has the answers of the members whose methods are unknown.
	Failed []Answer `json:"failed"`
}

// methodsRequest is the body of /v1/methods.
type methodsRequest struct {
	Method string `json:"method,omitempty"`
	receivers
}

// methods asks the members, because the node itself may have no handler and know no type.
func (h *handler) methods(ctx context.Context, body *methodsRequest) (any, error) {
	ctx, end, err := h.beginCall(ctx, &body.receivers)
	if err != nil {
		return nil, err
	}
	defer end()
	return h.describe(ctx, body.Method, body.Members)
}

// describe asks some members, or all for nil, for a method, or for all if its name is empty.
func (h *handler) describe(ctx context.Context, method string, members []string) (Methods, error) {
	name := &wire.StringValue{Value: method}
	if members == nil {
		return methodsOf(hearsay.DescribeMethods.CallAll(ctx, h.node, name))
	}
	return methodsOf(hearsay.DescribeMethods.CallEach(ctx, h.node, members, name))
}

// methodsOf combines the equal descriptions in the result of a call of hearsay.DescribeMethods.
func methodsOf(answers []hearsay.Answer[*hearsayv1.MethodList], err error) (Methods, error) {
	all := Methods{Methods: []Method{}, Without: []string{}, Failed: []Answer{}}
	if answers == nil {
		return all, err
	}
	found := make(map[[5]string]Method)
	for _, a := range answers {
		switch {
		case errors.Is(a.Err, hearsay.ErrNoHandler), a.Err == nil && len(a.Response.Methods) == 0:
			all.Without = append(all.Without, a.Member)
			continue
		case a.Err != nil:
			all.Failed = append(all.Failed, failedAnswer(a.Member, a.Err))
			continue
		}
		for _, d := range a.Response.Methods {
			if len(d.ResponseSchema) == 0 { // members omit an equal one
				d.ResponseSchema = d.RequestSchema
			}
			key := [...]string{d.Name, d.RequestType, d.ResponseType, string(d.RequestSchema), string(d.ResponseSchema)}
			found[key] = Method{d.Name, d.RequestType, d.ResponseType, d.RequestSchema, d.ResponseSchema, append(found[key].Members, a.Member)}
		}
	}
	all.Methods = slices.AppendSeq(all.Methods, maps.Values(found))
	slices.SortFunc(all.Methods, func(a, b Method) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(len(b.Members), len(a.Members)), slices.Compare(a.Members, b.Members))
	})
	return all, nil
}

// Methods makes the node ask members which methods they handle. With the name of a method, the result has only this
// one, with its schemas.
func (c *Client) Methods(ctx context.Context, method string, of Receivers) (Methods, error) {
	var all Methods
	err := c.post(ctx, "/v1/methods", methodsRequest{method, of.body()}, &all)
	return all, err
}

// openCallList is the answer of /v1/open-calls.
type openCallList struct {
	Calls []hearsay.OpenCall `json:"calls"`
}

func (h *handler) openCalls(r *http.Request) (any, error) {
	open, err := askLoop(r.Context(), h, h.node.OpenCalls)
	return openCallList{open}, err
}

// OpenCalls returns the calls that the node waits for or handles; see Node.OpenCalls.
func (c *Client) OpenCalls(ctx context.Context) ([]hearsay.OpenCall, error) {
	var list openCallList
	err := c.get(ctx, "/v1/open-calls", nil, &list)
	return list.Calls, err
}
