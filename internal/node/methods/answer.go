package methods

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/membership"
)

// The errors that package hearsay exports and documents.
var (
	ErrGone      = errors.New("the member has died, left or restarted")
	ErrNoAnswer  = errors.New("the member has not answered in time")
	ErrNoHandler = errors.New("the member does not handle this method")
	ErrNotCalled = errors.New("no handler has run")
	ErrHandled   = errors.New("the method has a handler already")
)

// ErrNoLink matches besides ErrNoAnswer if other members reach the member.
var ErrNoLink = errors.New("there is no direct link to the member")

var errOverloaded = errors.New("the call would miss its deadline behind the earlier calls of this method to the member: make fewer, or allow more time")

// Answer is the answer of one member.
type Answer[T any] struct {
	Member   string
	Response T
	Err      error
}

// HandlerError is the error that the handler of a member has returned.
type HandlerError struct{ Text string }

// Error returns Text.
func (e *HandlerError) Error() string { return e.Text }

// matching is an error that matches others without their text.
type matching struct {
	text   string
	others []error
	// isNotCalled makes it match ErrNotCalled.
	isNotCalled bool
}

func (e *matching) Is(target error) bool { return e.isNotCalled && target == ErrNotCalled }
func (e *matching) Error() string        { return e.text }
func (e *matching) Unwrap() []error      { return e.others }

// NotCalled returns the error of a call that has not begun.
func NotCalled(method string, cause error) error {
	return &matching{fmt.Sprintf("hearsay: call %q: %v", method, errortext.Cause(cause)), []error{cause}, true}
}

// Answers returns the answers to a call, and the result of Join. The call is over, or its node has ended. cause is the
// reason for which it was canceled or is still open.
func Answers(call *membership.Call, cause error) ([]Answer[[]byte], error) {
	answers := make([]Answer[[]byte], len(call.Results))
	for i, r := range call.Results {
		answers[i].Member = r.Member
		if r.Outcome == calls.Done {
			answers[i].Response = r.Payload
			continue
		}
		problem := explain(r, cause)
		problem.isNotCalled = !r.MayHaveRun
		answers[i].Err = problem
	}
	return answers, Join(answers)
}

// explain returns the error for a result without a response.
func explain(r calls.Result, cause error) *matching {
	because := func(text string, others ...error) *matching { return &matching{text: text, others: others} }
	if r.HasNoLink {
		problem := because("there is no direct link to the member: others reach it, but it does not answer this node. "+
			"Calls are not relayed: open the route and the firewall between the two, in both directions", ErrNoAnswer, ErrNoLink)
		if r.Outcome == calls.Canceled {
			problem.others = append(problem.others, cause)
		}
		return problem
	}
	switch r.Outcome {
	case calls.Failed:
		text := strings.ToValidUTF8(string(r.Payload[:min(len(r.Payload), maxErrorBytes)]), "")
		return because(text, WithCode(&HandlerError{text}, r.Code))
	case calls.NoHandler:
		return because(ErrNoHandler.Error(), ErrNoHandler)
	case calls.NoMember:
		return because("no member has this ID", ErrGone)
	case calls.Gone:
		return because(ErrGone.Error(), ErrGone)
	case calls.Leaving:
		return because("the member is leaving, and takes no more calls", ErrGone)
	case calls.NoRoute:
		return because("the member is in quarantine, or shares no transport with this node", ErrNoAnswer)
	case calls.Silent:
		return because("the member has not answered for 10 probe intervals", ErrNoAnswer)
	case calls.Overloaded:
		return because(errOverloaded.Error(), errOverloaded, ErrNoAnswer, context.DeadlineExceeded)
	case calls.Lost:
		return because("the member's answer is lost", ErrNoAnswer)
	case calls.Open:
		return because(cause.Error(), ErrNoAnswer, cause)
	}
	if errors.Is(cause, context.Canceled) {
		return because("the call was canceled before the member had answered", ErrNoAnswer, cause)
	}
	return because(ErrNoAnswer.Error(), ErrNoAnswer, cause)
}

// Limits of the text of Join.
const (
	maxNamed = 5
	maxLines = 10
)

// Join returns nil if no answer has an error, and otherwise one that matches them all, but ErrNotCalled only if each
// answer does. Its text has a line for each text among them, with the members that have it.
func Join[T any](answers []Answer[T]) error {
	if !slices.ContainsFunc(answers, func(a Answer[T]) bool { return a.Err != nil }) {
		return nil
	}
	joined := &matching{isNotCalled: true}
	var texts []string
	members := make(map[string][]string)
	for _, a := range answers {
		joined.isNotCalled = joined.isNotCalled && errors.Is(a.Err, ErrNotCalled)
		if a.Err == nil {
			continue
		}
		if m, ok := a.Err.(*matching); ok {
			joined.others = append(joined.others, m.others...)
		} else {
			joined.others = append(joined.others, a.Err)
		}
		text := a.Err.Error()
		if members[text] == nil {
			texts = append(texts, text)
		}
		members[text] = append(members[text], a.Member)
	}
	var lines []string
	for _, text := range texts[:min(len(texts), maxLines)] {
		ids := members[text]
		names := strings.Join(ids[:min(len(ids), maxNamed)], ", ")
		if len(ids) > maxNamed {
			names += fmt.Sprintf(" and %d more", len(ids)-maxNamed)
		} else if names == "" {
			names = `""`
		}
		lines = append(lines, names+": "+text)
	}
	if len(texts) > maxLines {
		lines = append(lines, fmt.Sprintf("and %d other errors", len(texts)-maxLines))
	}
	joined.text = strings.Join(lines, "\n")
	return joined
}
