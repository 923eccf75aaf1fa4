package sharded

import (
	"errors"
	"fmt"
	"strings"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Errors of Service.Do and Method.Call. Test for them with errors.Is.
var (
	// ErrMoved means that the operation had no effect, because this member does not hold the key or cannot serve it yet.
	ErrMoved = errors.New("sharded: another member holds the key")
	// ErrUnconfirmed means that the write may or may not take effect.
	ErrUnconfirmed = errors.New("sharded: the member lost its lease before the write was replicated")
)

// refusal is the error of a request that the service could not complete, as opposed to an error of its handler. It tells
// Service.route whether to retry, and travels between members as an Outcome.
type refusal struct {
	text string
	// mayHaveChanged is true if the write may take effect. The error then matches ErrUnconfirmed, and otherwise ErrMoved.
	mayHaveChanged bool
	// isFinal is true if another attempt is useless.
	isFinal bool
}

// refusef returns a refusal of a request that had no effect, and may be retried.
func refusef(format string, args ...any) *refusal {
	return &refusal{text: fmt.Sprintf(format, args...)}
}

func (r *refusal) Error() string { return r.text }

func (r *refusal) Is(target error) bool {
	if r.mayHaveChanged {
		return target == ErrUnconfirmed
	}
	return target == ErrMoved
}

// refusalOf converts an error to a new refusal, which the caller may modify.
func refusalOf(err error) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return new(*r)
	}
	return &refusal{text: strings.TrimPrefix(err.Error(), "sharded: "), mayHaveChanged: errors.Is(err, ErrUnconfirmed)}
}

// inDoubt returns an error as the refusal of a request that may have run.
func inDoubt(err error) *refusal {
	r := refusalOf(err)
	r.mayHaveChanged = true
	return r
}

// outcomeOf encodes an error for another member. nil stays nil.
func outcomeOf(err error) *shardedv1.Outcome {
	if err == nil {
		return nil
	}
	r := refusalOf(err)
	return &shardedv1.Outcome{Problem: reasonOf(r), MayHaveChanged: r.mayHaveChanged, IsFinal: r.isFinal}
}

// errorOf undoes outcomeOf.
func errorOf(o *shardedv1.Outcome) error {
	if o == nil {
		return nil
	}
	return &refusal{o.Problem, o.MayHaveChanged, o.IsFinal}
}

// maxReasonBytes limits the texts that members send each other.
const maxReasonBytes = 1000

// reasonOf returns the text of an error, as a message can carry it.
func reasonOf(err error) string {
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxReasonBytes)], "?")
}
