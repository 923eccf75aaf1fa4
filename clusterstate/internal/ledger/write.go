package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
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
	// Remove ends all entries of the key, and resets a counter.
	Remove
	// Add adds an amount to the writer's own part of a counter.
	Add
	// Sibling follows a Set of its key in the same write, and writes one more value, as a concurrent Set would.
	Sibling
)

// Op is one change of a key.
type Op struct {
	Kind  Kind
	Field Field
	Key   string
	// Value and Expires are for Set and Sibling. Expires is in milliseconds since 1970, or 0.
	Value   []byte
	Expires int64
	// Amount is for Add. Sums wrap around.
	Amount int64
	// Shape describes the field in the schema of the writer. A ledger does not interpret it.
	Shape []byte
}

// Write applies operations in their order, and all at one instant. It takes a number also without any. stamp is the wall clock
// in milliseconds since 1970. After an error, nothing has changed.
func (l *Ledger) Write(stamp int64, ops ...Op) error {
	w := l.newWrite(stamp)
	w.applyAll(ops)
	if w.err != nil {
		return w.err
	}
	if w.bytes > MaxWriteBytes {
		return fmt.Errorf("the update is %w: its entries have %d bytes, but the limit is %d: split it", ErrTooLarge, w.bytes, MaxWriteBytes)
	}
	delta := w.delta()
	growth, _ := l.growth(delta) // an own delta has no gap
	// A first write adds its writer. That must not prevent a removal, and neither must its resets.
	if isFirst := l.Head(l.id) == 0; w.bytes > 0 && l.memory+growth > l.limit && growth > 0 && (!isFirst || growth > writerMemory) {
		return fmt.Errorf("%w: it takes %d of %d bytes, and the write needs %d more", ErrFull, l.memory, l.limit, growth)
	}
	l.merge(delta, 0)
	return nil
}

// Force is Write for a small entry of the store itself, which a full ledger takes, too.
func (l *Ledger) Force(stamp int64, op Op) {
	w := l.newWrite(stamp)
	w.apply(&step{Op: op})
	w.mergeUnlessEmpty()
}

// End ends entries of one of the ledger's snapshots. Nobody waits for that, so it takes no number.
func (l *Ledger) End(entries []*Entry) { l.merge(endsOf(entries), 0) }

// place is a key of a field.
type place struct {
	field Field
	key   string
}

func placeOf(e *Entry) place { return place{e.Field(), e.Key()} }

// step is the effect of all operations of a write on one key.
type step struct {
	Op
	siblings []Op
	// isCleared: the last operation follows another one. An Add then ends all entries, instead of the own part.
	isCleared bool
}

func combine(ops []Op) []step {
	steps, indexes := make([]step, 0, len(ops)), make(map[place]int)
	for _, op := range ops {
		i, isKnown := indexes[place{op.Field, op.Key}]
		switch {
		case !isKnown:
			indexes[place{op.Field, op.Key}], steps = len(steps), append(steps, step{Op: op})
		case op.Kind == Add && steps[i].Kind == Add:
			steps[i].Amount += op.Amount
		case op.Kind == Sibling:
			steps[i].siblings = append(steps[i].siblings, op)
		default:
			steps[i] = step{Op: op, isCleared: true}
		}
	}
	return steps
}

// ownWrite collects the changes of a write.
type ownWrite struct {
	ledger   *Ledger
	snapshot *Snapshot
	stamp    int64
	head     uint64
	born     []cell
	ended    []*Entry
	// bytes is the size of the new entries, without resets, shapes and tallies.
	bytes int
	err   error
}

func (l *Ledger) newWrite(stamp int64) *ownWrite {
	return &ownWrite{ledger: l, snapshot: l.Snapshot(), stamp: stamp, head: l.Head(l.id)}
}

func (w *ownWrite) applyAll(ops []Op) {
	for _, s := range combine(ops) {
		w.apply(&s)
	}
}

func (w *ownWrite) apply(s *step) {
	at := place{s.Field, s.Key}
	if len(s.Key) > MaxKeyBytes {
		w.err = cmp.Or(w.err, fmt.Errorf("the key is %w: it has %d bytes, but the limit is %d", ErrTooLarge, len(s.Key), MaxKeyBytes))
		return
	}
	if s.Kind != Add || s.isCleared {
		w.clear(at)
	}
	switch s.Kind {
	case Add:
		p := w.newPart(at)
		if !s.isCleared {
			p = w.openPart(at)
		}
		p.add(&s.Op)
		w.finishPart(p)
	case Set, Sibling:
		w.put(at, clusterstatev1.Entry{Expires: s.Expires, Value: s.Value, Shape: s.Shape})
	}
	for _, op := range s.siblings {
		w.put(at, clusterstatev1.Entry{Expires: op.Expires, Value: op.Value, Shape: op.Shape})
	}
}

// clear ends the values and the parts of a key.
func (w *ownWrite) clear(at place) {
	slots := w.snapshot.Get(at.field, at.key)
	for _, old := range slots {
		if !old.IsReset() {
			w.ended = append(w.ended, old.Entry)
		}
	}
	if slices.ContainsFunc(slots, Slot.IsPart) {
		w.reset(at, slots)
	}
}

func (w *ownWrite) nextNumber() uint64 { return w.head + uint64(len(w.born)) + 1 }

// put adds an entry.
func (w *ownWrite) put(at place, e clusterstatev1.Entry) {
	e.Type, e.Field, e.Key, e.Stamp = at.field.Type, at.field.Number, []byte(at.key), w.stamp
	raw := encodeEntry(e)
	entry, err := newEntry(w.ledger.id, w.nextNumber(), raw)
	if err != nil {
		w.err = cmp.Or(w.err, fmt.Errorf("the entry is %w: it has %d bytes with its key, but the limit is %d", ErrTooLarge, len(raw), MaxEntryBytes))
		return
	}
	w.born = append(w.born, cell{entry.number, entry})
	if !entry.IsReset() {
		e.Shape, e.Tally = nil, nil
		w.bytes += e.Size()
	}
}

func (w *ownWrite) delta() Delta {
	own := span{writer: w.ledger.id, from: w.head, to: w.head + uint64(max(len(w.born), 1)), live: w.born}
	delta := endsOf(w.ended)
	at, _ := slices.BinarySearchFunc(delta, own, compareSpans)
	return slices.Insert(delta, at, own)
}

// mergeUnlessEmpty finishes a write that the ledger makes for itself, whatever its size.
func (w *ownWrite) mergeUnlessEmpty() {
	if w.err == nil && len(w.born)+len(w.ended) > 0 {
		w.ledger.merge(w.delta(), 0)
	}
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
