package frame

import (
	"cmp"
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

// A frame has up to maxCalls open calls, each with up to maxAwaited members.
const (
	maxCalls   = 6
	maxAwaited = 32
)

// Call is an open call.
type Call struct {
	Method string `json:"method"`
	Caller string `json:"caller"`
	// Awaited has the first of the members that have not answered, and Waiting is their number.
	Awaited  []string `json:"awaited"`
	Waiting  int      `json:"waiting"`
	Answered int      `json:"answered"`
	// Age is in milliseconds.
	Age int64 `json:"age"`
}

// oldestCalls returns the calls that a frame shows.
func oldestCalls(open []hearsay.OpenCall) (calls []Call) {
	open = slices.Clone(open)
	slices.SortStableFunc(open, func(a, b hearsay.OpenCall) int { return cmp.Compare(b.Age, a.Age) })
	for _, c := range open[:min(len(open), maxCalls)] {
		calls = append(calls, Call{
			Method: c.Method, Caller: c.Caller, Awaited: c.Waiting[:min(len(c.Waiting), maxAwaited)],
			Waiting: len(c.Waiting), Answered: c.Answered, Age: c.Age.Milliseconds(),
		})
	}
	return calls
}
