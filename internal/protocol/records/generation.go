package records

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Generation is the number of one life of a node ID. The upper 32 bits are a counter that rises with
// each start. The lower 32 bits are a nonce with a random part, so that two processes never have
// the same generation. Of two generations of one node ID, the greater wins. Zero is invalid.
type Generation uint64

// MaxCounter is the largest valid counter.
const MaxCounter = math.MaxUint32

// CounterLimit returns the greatest counter that a node accepts from others at a time: the Unix
// time in seconds, plus 2²⁰ for clocks that are wrong. No member restarts more than once per
// second for years. Without the limit, one false record with the largest counter would make a
// node ID unusable for ever: its owner could start no greater generation.
func CounterLimit(wall time.Time) uint32 {
	return uint32(min(max(wall.Unix(), 0)+1<<20, MaxCounter))
}

// NewGeneration returns the generation with a counter and a nonce.
func NewGeneration(counter, nonce uint32) Generation {
	return Generation(counter)<<32 | Generation(nonce)
}

// Counter returns the number of the run, from 1.
func (g Generation) Counter() uint32 { return uint32(g >> 32) }

// Nonce returns the random part. Headers of envelopes contain only this part.
func (g Generation) Nonce() uint32 { return uint32(g) }

// runBits is the number of low bits of a nonce that count the generations of one run. The others
// are the same in all of them.
const runBits = 8

// NextNonce returns the nonce for the next generation of the same run of a node. A node that is still
// running starts one if members believe that its present generation has ended. Members recognise it by
// the nonce (SameRun), and keep its replicated state.
func NextNonce(nonce uint32) uint32 {
	const count = 1<<runBits - 1
	return nonce&^count | max(1, (nonce+1)&count)
}

// SameRun reports whether two generations of one node ID belong to one run. A restart is taken for the
// same run with a probability of 2⁻²⁴.
func (g Generation) SameRun(o Generation) bool { return g.Nonce()>>runBits == o.Nonce()>>runBits }

// Valid reports whether the counter is at least 1.
func (g Generation) Valid() bool { return g.Counter() >= 1 }

// String returns the counter in decimal and the nonce in hexadecimal: "3.9f1c04aa".
func (g Generation) String() string {
	nonce := strconv.FormatUint(uint64(g.Nonce())|1<<32, 16)
	return strconv.FormatUint(uint64(g.Counter()), 10) + "." + nonce[1:]
}

// MarshalText returns the text of String.
func (g Generation) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// UnmarshalText parses the text of String.
func (g *Generation) UnmarshalText(text []byte) error {
	counter, nonce, ok := strings.Cut(string(text), ".")
	high, err := strconv.ParseUint(counter, 10, 32)
	low, errLow := strconv.ParseUint(nonce, 16, 32)
	if !ok || err != nil || errLow != nil {
		return fmt.Errorf("membership: %q is not a generation: write it like 3.9f1c04aa", text)
	}
	*g = NewGeneration(uint32(high), uint32(low))
	return nil
}

// Incarnation is the number of a node's refutations in one generation. Only the node itself
// raises it.
type Incarnation uint32

// Subject is one member in one generation and incarnation. Accusations and verdicts are
// about a subject. They no longer count after the member has refuted or restarted.
type Subject struct {
	Key         uint64
	Generation  Generation
	Incarnation Incarnation
}

// compare orders two subjects with the same key.
func (s Subject) compare(o Subject) int {
	return cmp.Or(cmp.Compare(s.Generation, o.Generation), cmp.Compare(s.Incarnation, o.Incarnation))
}
