package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// MaxWriteBytes is the size of the encoded entries of the largest write.
const MaxWriteBytes = 1 << 20

// The errors of Write. Package clusterstate exports and documents them.
var (
	ErrTooLarge = errors.New("too large")
	ErrFull     = errors.New("the cluster state is full")
)

// Kind is the kind of an operation.
type Kind uint8

const (
	// Set ends all entries of the key, and writes a value.
	Set Kind = iota
	// Remove ends all entries of the key.
	Remove
	// Add adds an amount to the writer's own part of a counter.
	Add
)

// Op is one change of a key.
type Op struct {
	Kind  Kind
	Field Field
	Key   string
	// Value and Expires are for Set. Expires is in milliseconds since 1970, or 0.
	Value   []byte
	Expires int64
	// Amount is for Add. Sums wrap around.
	Amount int64
}

// Write applies operations in their order, and all at one instant. It takes a number also without any. stamp is the wall clock
// in milliseconds since 1970. After an error, nothing has changed.
func (l *Ledger) Write(stamp int64, ops ...Op) error {
	delta, bytes, err := l.deltaOf(stamp, combine(ops))
	if err != nil {
		return err
	}
	if bytes > MaxWriteBytes {
		return fmt.Errorf("the update is %w: its entries have %d bytes, but the limit is %d: split it", ErrTooLarge, bytes, MaxWriteBytes)
	}
	growth, _ := l.growth(delta) // an own delta has no gap
	// A first write adds its writer. That must not prevent a removal.
	if isFirst := l.Head(l.id) == 0; l.memory+growth > l.limit && growth > 0 && (!isFirst || growth > writerMemory) {
		return fmt.Errorf("%w: it takes %d of %d bytes, and the write needs %d more", ErrFull, l.memory, l.limit, growth)
	}
	l.merge(delta, 0)
	return nil
}

// Inherit adds the parts of counters that a writer has to the own parts, in one write. That writer must have ended with the
// number head, and have asked no other ledger. Inherit reports whether this ledger has seen exactly its writes.
func (l *Ledger) Inherit(stamp int64, writer, head uint64) bool {
	if writer == l.id || l.Head(writer) != head {
		return false
	}
	var steps []step
	for _, e := range l.Parts(writer) {
		steps = append(steps, step{Op: Op{Kind: Add, Field: e.Field(), Key: e.Key()}, inherits: writer})
	}
	if delta, _, err := l.deltaOf(stamp, steps); err == nil && len(steps) > 0 {
		l.merge(delta, 0)
	}
	return true
}

// Parts returns a writer's parts of counters.
func (l *Ledger) Parts(writer uint64) (parts []*Entry) {
	for _, c := range l.writers.find(writer).cells {
		if c.entry != nil && c.entry.IsPart() {
			parts = append(parts, c.entry)
		}
	}
	return parts
}

// End ends entries of one of the ledger's snapshots. Nobody waits for that, so it takes no number.
func (l *Ledger) End(entries []*Entry) { l.merge(endsOf(entries), 0) }

// step is the effect of all operations of a write on one key.
type step struct {
	Op
	// An Add ends only the own part, and takes over its amount. It does the same with the part of the writer inherits.
	// If it follows a Remove, it ends all entries instead.
	inherits  uint64
	isCleared bool
}

func combine(ops []Op) []step {
	type place struct {
		field Field
		key   string
	}
	steps, indexes := make([]step, 0, len(ops)), make(map[place]int)
	for _, op := range ops {
		i, isKnown := indexes[place{op.Field, op.Key}]
		switch {
		case !isKnown:
			indexes[place{op.Field, op.Key}], steps = len(steps), append(steps, step{Op: op})
		case op.Kind == Add && steps[i].Kind == Add:
			steps[i].Amount += op.Amount
		default:
			steps[i] = step{Op: op, isCleared: true}
		}
	}
	return steps
}

// deltaOf returns the delta of a write, and the size of its entries.
func (l *Ledger) deltaOf(stamp int64, steps []step) (delta Delta, bytes int, err error) {
	head, snapshot := l.Head(l.id), l.Snapshot()
	own := span{writer: l.id, from: head, to: head + 1}
	var ended []*Entry
	for _, s := range steps {
		if len(s.Key) > MaxKeyBytes {
			return nil, 0, fmt.Errorf("the key is %w: it has %d bytes, but the limit is %d", ErrTooLarge, len(s.Key), MaxKeyBytes)
		}
		for _, old := range snapshot.Get(s.Field, s.Key) {
			if s.Kind != Add || s.isCleared {
				ended = append(ended, old.Entry)
			} else if old.writer == l.id || old.writer == s.inherits {
				ended, s.Amount = append(ended, old.Entry), s.Amount+old.Part()
			}
		}
		if s.Kind == Remove {
			continue
		}
		raw := encodeEntry(&s.Op, stamp)
		own.to = head + uint64(len(own.live)) + 1
		entry, err := newEntry(l.id, own.to, raw)
		if err != nil {
			return nil, 0, fmt.Errorf("the entry is %w: it has %d bytes with its key, but the limit is %d", ErrTooLarge, len(raw), MaxEntryBytes)
		}
		own.live, bytes = append(own.live, cell{own.to, entry}), bytes+len(raw)
	}
	delta = endsOf(ended)
	at, _ := slices.BinarySearchFunc(delta, own, compareSpans)
	return slices.Insert(delta, at, own), bytes, nil
}

// endsOf returns the delta that ends some entries.
func endsOf(entries []*Entry) Delta {
	delta := make(Delta, len(entries), len(entries)+1)
	for i, e := range entries {
		delta[i] = span{writer: e.writer, from: e.number - 1, to: e.number}
	}
	slices.SortFunc(delta, compareSpans)
	return delta
}

func compareSpans(a, b span) int {
	return cmp.Or(cmp.Compare(a.writer, b.writer), cmp.Compare(a.from, b.from))
}
