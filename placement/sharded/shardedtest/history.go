package shardedtest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// Kind is the kind of an operation. The value of a key is a text, which is empty if the key does not exist.
type Kind int

// The kinds of operations.
const (
	Read   Kind = iota // returns the value
	Append             // adds Operation.Word to the end of the value
	Put                // replaces the value by Operation.Word
	Delete             // removes the key
)

// String returns the name of the kind.
func (k Kind) String() string { return [...]string{"read", "append", "put", "delete"}[k] }

// Operation is what a client asks of the service.
type Operation struct {
	Kind Kind
	Key  string
	// Word is the argument of Append and Put. It is a number and a full stop, and no other operation has it.
	Word string
}

// History records the operations of concurrent clients and checks them for linearizability. [Run] has its own;
// create one to test real processes. The zero value is ready to use, and safe for concurrent use.
type History struct {
	mu sync.Mutex
	// clock tells the virtual time of a simulation. It is nil for real time.
	clock func() time.Duration
	// start is the real time of the first use.
	start time.Time
	// words is the number in the last Operation.Word.
	words int
	// records has the operations of each key, in the order of their beginning.
	records map[string][]*record
	// excuses has the intervals in which each key may lose changes. They do not overlap.
	excuses map[string][]interval
}

// record is an operation with its result.
type record struct {
	Operation
	// member names the member that got the request.
	member string
	// The interval lasts from the request to its response. Its end is 0 until then.
	interval
	// outcome is what the client knows about the effect.
	outcome outcome
	// value is the result of a Read.
	value string
	// err is the error that the client got, or nil.
	err error
}

// outcome is what a client knows about its operation.
type outcome int

const (
	perhaps outcome = iota // it can take effect at any time after its beginning, or never
	done                   // it has taken effect
	notDone                // it was rejected without an effect
)

// interval is a span of the history's time that includes both of its ends.
type interval struct{ from, to time.Duration }

func (p interval) overlaps(other interval) bool { return p.from <= other.to && other.from <= p.to }

// Now returns the time of the history, which begins at its first use.
func (h *History) Now() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now()
}

func (h *History) now() time.Duration {
	if h.clock != nil {
		return h.clock()
	}
	if h.start.IsZero() {
		h.start = time.Now()
	}
	return time.Since(h.start)
}

// Do records an operation, performs it by calling send, and returns send's error. The member's name is used only in
// messages.
//
// For a Read, send returns the value. Its error must match hearsay.ErrNotCalled if the operation had no effect.
// After any other error, or if send never returns, the operation may take effect at any time. send must not retry a
// write.
func (h *History) Do(member string, kind Kind, key string, send func(Operation) (value string, err error)) error {
	r := h.begin(member, kind, key)
	value, err := send(r.Operation)
	h.mu.Lock()
	defer h.mu.Unlock()
	r.to = h.now()
	r.value = value
	r.err = err
	if err == nil {
		r.outcome = done
	} else if errors.Is(err, hearsay.ErrNotCalled) {
		r.outcome = notDone
	}
	return err
}

func (h *History) begin(member string, kind Kind, key string) *record {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := &record{Operation: Operation{Kind: kind, Key: key}, member: member, interval: interval{from: h.now()}}
	if kind == Append || kind == Put {
		h.words++
		r.Word = fmt.Sprint(h.words, wordEnd)
	}
	if h.records == nil {
		h.records = map[string][]*record{}
	}
	h.records[key] = append(h.records[key], r)
	return r
}

// Excuse allows a key to lose changes between two results of Now. In this time the key can get any of its earlier
// values, or none, any number of times. Afterwards it must be linearizable again, from one such value on. Nothing excuses a
// value that nobody wrote, a change that was made twice, or one that was made although it was rejected.
func (h *History) Excuse(key string, from, to time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.excuses == nil {
		h.excuses = map[string][]interval{}
	}
	added := interval{from, to}
	others := slices.DeleteFunc(h.excuses[key], func(p interval) bool {
		if !p.overlaps(interval{from, to}) {
			return false
		}
		added = interval{min(p.from, added.from), max(p.to, added.to)}
		return true
	})
	h.excuses[key] = append(others, added)
}

// Summary tells how much a check has covered.
type Summary struct {
	// Operations is the number of all operations.
	Operations int
	// Confirmed is the number of operations without an error.
	Confirmed int
	// Excused is the number of confirmed operations that ran during an excuse.
	Excused int
	// Keys is the number of keys.
	Keys int
	// ExcusedKeys is the number of keys that had an excuse at some time.
	ExcusedKeys int
	// DeviantKeys is the number of keys that would not be linearizable without their excuses.
	DeviantKeys int
	// UnservedKeys is the number of keys that could not be read after the faults. Run then returns an error.
	UnservedKeys int
}

// Check returns an error if a key is not linearizable outside its excuses. The error shows the first such key, and
// the operations leading up to its first impossible response.
func (h *History) Check() (Summary, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var s Summary
	var first error
	for _, key := range slices.Sorted(maps.Keys(h.records)) {
		records, excuses := h.records[key], h.excuses[key]
		s.count(records, excuses)
		switch {
		case judge(records, nil) == nil: // the key needs no excuse
		case len(excuses) > 0 && judge(records, excuses) == nil:
			s.DeviantKeys++
		case first == nil:
			first = explain(key, records, excuses)
		}
	}
	return s, first
}

func (s *Summary) count(records []*record, excuses []interval) {
	s.Keys++
	s.ExcusedKeys += min(len(excuses), 1)
	s.Operations += len(records)
	for _, r := range records {
		if r.outcome == done {
			s.Confirmed++
			if slices.ContainsFunc(excuses, r.overlaps) {
				s.Excused++
			}
		}
	}
}

// violation is the error of a key whose history is impossible.
type violation struct{ key, text string }

func (v *violation) Error() string { return v.text }

// shownRecords is the number of confirmed operations that an error shows.
const shownRecords = 10

// explain finds the shortest prefix of a key's history that is not linearizable, and describes its last operations.
func explain(key string, records []*record, excuses []interval) error {
	var ends []time.Duration
	for _, r := range records {
		if r.outcome != perhaps {
			ends = append(ends, r.to)
		}
	}
	slices.Sort(ends)
	i, _ := slices.BinarySearchFunc(ends, 0, func(end time.Duration, _ int) int {
		if judge(asOf(records, end), excuses) == nil {
			return -1
		}
		return 1
	})
	end := ends[min(i, len(ends)-1)]
	known := asOf(records, end)
	var lines []string
	for i, left := len(known)-1, shownRecords; i >= 0; i-- {
		r := records[i]
		isLast := r.outcome != perhaps && r.to == end
		mayHaveWritten := r.outcome == perhaps && r.Kind != Read
		isRelevant := r.outcome == done || mayHaveWritten
		if isLast {
			lines = append(lines, "> "+r.String())
		} else if left > 0 && isRelevant {
			lines = append(lines, "  "+r.String())
			if r.outcome == done && r.to < end {
				left--
			}
		}
	}
	slices.Reverse(lines)
	for _, p := range excuses {
		lines = append(lines, fmt.Sprintf("  excused from %s to %s", seconds(p.from), seconds(p.to)))
	}
	return &violation{key, fmt.Sprintf("key %.40q at %s: %v:\n%s", key, seconds(end), judge(known, excuses),
		strings.Join(lines, "\n"))}
}

// asOf returns what the clients knew at a time.
func asOf(records []*record, t time.Duration) (known []*record) {
	for _, r := range records {
		if r.from > t {
			break
		}
		if r.to > t {
			r = &record{Operation: r.Operation, interval: r.interval}
		}
		known = append(known, r)
	}
	return known
}

// String returns a line of a history.
func (r *record) String() string {
	end, result := seconds(r.to), "done"
	switch {
	case r.outcome == notDone:
		result = "nothing was done"
	case r.err != nil:
		result = fmt.Sprintf("perhaps (%.160s)", strings.TrimSpace(r.err.Error()))
	case r.outcome == perhaps:
		end = "never"
		result = "no answer"
	case r.Kind == Read:
		result = shorten(r.value)
	}
	return fmt.Sprintf("%8s to %8s at %s: %s: %s", seconds(r.from), end, r.member, strings.TrimSpace(r.Kind.String()+" "+r.Word),
		result)
}

// shorten quotes the end of a value.
func shorten(value string) string {
	const shown = 60
	if len(value) > shown {
		return fmt.Sprintf("…%q", value[len(value)-shown:])
	}
	return fmt.Sprintf("%q", value)
}

func seconds(t time.Duration) string { return fmt.Sprintf("%.3fs", t.Seconds()) }
