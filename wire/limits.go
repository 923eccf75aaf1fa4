package wire

import "math"

// Defaults of Limits.
const (
	// DefaultMemoryFactor is the memory that a message may take for each byte of input,
	// in bytes.
	DefaultMemoryFactor = 16
	// DefaultMemoryBase is the memory that a message may take in addition, in bytes.
	DefaultMemoryBase = 4 << 10
	// DefaultDepth is the largest number of nested messages.
	DefaultDepth = 100
)

// Limits restricts the resources for decoding one message. The zero value selects the
// defaults. Normal messages stay far below them.
type Limits struct {
	// Memory is the largest memory of the decoded message, in bytes. The default is 16
	// times the size of the input plus 4 KiB.
	//
	// The decoder charges the whole input, because all of it may end in strings, bytes and
	// unknown fields. It also charges each element, map entry and message with its size
	// on a 64-bit machine. Growing slices are copied, so the decoder may allocate up to
	// three times the limit in total.
	Memory int
	// Depth is the largest number of nested messages, including groups in unknown fields.
	// The default is 100.
	Depth int
	// Items is the largest number of elements and map entries in the whole message. By
	// default, only Memory limits them.
	Items int
	// Strings avoids allocations for short strings that it contains. nil disables it.
	Strings *StringCache
}

// Unlimited disables all limits. Use it only for trusted input.
var Unlimited = Limits{Memory: noLimit, Depth: 10_000, Items: noLimit}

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
	b := Budget{memory: widen(l.Memory), depth: int64(l.Depth), items: widen(l.Items), strings: l.Strings}
	if b.memory <= 0 {
		b.memory = DefaultMemoryFactor*int64(size) + DefaultMemoryBase
	}
	if b.depth <= 0 {
		b.depth = DefaultDepth
	}
	if b.items <= 0 {
		b.items = math.MaxInt64 / 2
	}
	b.memory -= int64(size)
	return b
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
