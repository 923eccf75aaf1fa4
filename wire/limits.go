package wire

import (
	"fmt"
	"math"
)

// Defaults of Limits.
const (
	// DefaultMemory is the memory that a message may take, in bytes, unless TightLimits allows more.
	DefaultMemory = 32 << 20
	// DefaultDepth is the largest number of nested messages, as in protobuf-go.
	DefaultDepth = 10_000
)

// Limits restricts the resources for decoding one message. The zero value selects the
// defaults, which also apply to calls, topics and maps.
type Limits struct {
	// Memory is the largest memory of the decoded message, in bytes. The default is 32 MiB,
	// or 16 times the size of the input plus 4 KiB if that is more.
	//
	// The decoder charges the whole input, because all of it may end in strings, bytes and
	// unknown fields. It also charges each element, map entry and message with its size
	// on a 64-bit machine. Growing slices are copied, so the decoder may allocate up to
	// three times the limit in total.
	Memory int
	// Depth is the largest number of nested messages, including groups in unknown fields.
	// The default is 10,000.
	Depth int
	// Items is the largest number of elements and map entries in the whole message. By
	// default, only Memory limits them.
	Items int
	// Strings avoids allocations for short strings that it contains. nil disables it.
	Strings *StringCache
}

// DefaultLimits returns what the zero Limits mean for an input of the given size.
func DefaultLimits(size int) Limits {
	return Limits{Memory: max(DefaultMemory, TightLimits(size).Memory), Depth: DefaultDepth}
}

// TightLimits returns the limits of gossip for an input of the given size: 16 times that size plus 4 KiB, and 100 nested
// messages. A valid message exceeds them if it has many elements that are nearly empty.
func TightLimits(size int) Limits {
	return Limits{Memory: int(min(16*int64(size)+4<<10, math.MaxInt)), Depth: 100}
}

// Unlimited disables all limits but that of the depth. Use it only for trusted input.
var Unlimited = Limits{Memory: noLimit, Depth: DefaultDepth, Items: noLimit}

const noLimit = math.MaxInt / 2

// widen converts a limit. With 32 bits, a message could otherwise reach noLimit.
func widen(limit int) int64 {
	if math.MaxInt == math.MaxInt32 && limit == noLimit {
		return math.MaxInt64 / 2
	}
	return int64(limit)
}

// Budget is the remaining part of Limits during decoding. All messages inside one message
// share a budget.
type Budget struct {
	// The fields have 64 bits on every machine, so that the product of a count and a size
	// cannot overflow.
	memory int64
	depth  int64
	items  int64

	strings *StringCache
}

// Budget returns the budget for an input of the given size. It already charges that size,
// so that decoders need not charge strings, bytes and unknown fields, which are never
// larger than the input.
func (l Limits) Budget(size int) Budget {
	l = l.withDefaults(size)
	return Budget{memory: widen(l.Memory) - int64(size), depth: int64(l.Depth), items: widen(l.Items), strings: l.Strings}
}

func (l Limits) withDefaults(size int) Limits {
	if l.Memory <= 0 {
		l.Memory = DefaultLimits(size).Memory
	}
	if l.Depth <= 0 {
		l.Depth = DefaultDepth
	}
	if l.Items <= 0 {
		l.Items = noLimit
	}
	return l
}

// Explain adds the limit and a remedy to ErrLimit, and returns other errors as they are. left is the budget for an input of the
// given size, after the decoder has returned err.
func (l Limits) Explain(err error, size int, left *Budget) error {
	l = l.withDefaults(size)
	switch {
	case err != ErrLimit:
		return err
	case left.memory < 0 && l.Memory%(1<<20) == 0:
		return fmt.Errorf("%w: it needs more than %d MiB of memory; split it, or use fewer elements", err, l.Memory>>20)
	case left.memory < 0:
		return fmt.Errorf("%w: it needs more than %d bytes of memory; split it, or use fewer elements", err, l.Memory)
	case left.depth < 0:
		return fmt.Errorf("%w: it has more than %d nested messages; use a list", err, l.Depth)
	case left.items < 0:
		return fmt.Errorf("%w: it has more than %d elements; split it", err, l.Items)
	default:
		return fmt.Errorf("%w: a field has more elements than its option max_items; use fewer, or raise the option", err)
	}
}

// Memory returns the memory that is left, in bytes. It is negative if the limit is exceeded.
func (b *Budget) Memory() int { return int(max(math.MinInt, min(b.memory, math.MaxInt))) }

// Exceeded reports whether the charges exceed the limits.
func (b *Budget) Exceeded() bool {
	return b.memory|b.depth|b.items < 0
}

// Enter charges a nested message of size bytes and reports whether the limits allow it.
// Call Leave after the message.
func (b *Budget) Enter(size int) bool {
	b.memory -= int64(size)
	b.depth--
	return b.memory|b.depth >= 0
}

// EnterItem charges a nested message of size bytes that is an element or a map entry. It
// reports whether the limits allow it. Call Leave after the message.
func (b *Budget) EnterItem(size int) bool {
	b.memory -= int64(size)
	b.depth--
	b.items--
	return b.memory|b.depth|b.items >= 0
}

// Leave ends a nested message.
func (b *Budget) Leave() { b.depth++ }

// Charge charges n elements of size bytes each and reports whether the limits allow them. n
// must not exceed the size of the input.
func (b *Budget) Charge(n, size int) bool {
	b.items -= int64(n)
	b.memory -= int64(n) * int64(size)
	return b.memory|b.items >= 0
}

// fits returns the number of elements of size bytes that the budget allows, at most n.
func (b *Budget) fits(n, size int) int {
	return int(max(0, min(int64(n), b.items, b.memory/int64(size))))
}
