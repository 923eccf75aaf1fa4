package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
)

// This file turns the operations of the local process into a delta, which the ledger merges like a delta from a peer. A
// write deletes the entries of its key that this ledger has, and adds entries with the next sequence numbers of the local
// writer. Entries that other members write concurrently are not affected, which makes the map observed-remove.
//
// A counter has two special kinds of entry, which counter.go writes: a subtotal is one process's share of the sum, and a
// reset records how much of a subtotal a removal has seen.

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
	// Set deletes all entries of the key, and writes a value.
	Set Kind = iota
	// Remove deletes all entries of the key, and resets a counter.
	Remove
	// Add adds an amount to the local subtotal of a counter.
	Add
	// Sibling writes one more value after a Set of the same key in the same write. Imports use it to restore a conflict
	// between concurrent values.
	Sibling
)

// Op is one change of a key.
type Op struct {
	// Kind selects the operation.
	Kind Kind
	// Field is the field to change.
	Field Field
	// Key is the encoded map key, or "" if the field is not a map.
	Key string
	// Value is the encoded value of a Set or Sibling.
	Value []byte
	// Expires is the time at which Value expires, in milliseconds since 1970, or 0 for never.
	Expires int64
	// Amount is what an Add adds. Sums wrap around.
	Amount int64
	// Shape encodes the field's types and merge rule in the writer's schema. The ledger does not interpret it.
	Shape []byte
}

// Write applies ops atomically, in their order. It uses up a sequence number even if it adds no entry, so that peers can be
// asked to confirm any write. stamp is the wall clock in milliseconds since 1970. After an error, nothing has changed.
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
	growth, _ := l.growth(delta) // it cannot fail: a local delta skips no sequence number
	// A full ledger must accept writes that make room. So it refuses neither a pure removal, whose resets can take memory,
	// nor a first write that grows only by the record of the new writer.
	allowance := 0
	if l.Head(l.id) == 0 {
		allowance = writerMemory
	}
	addsData := w.bytes > 0 && growth > allowance
	if addsData && l.memory+growth > l.limit {
		return fmt.Errorf("%w: it takes %d of %d bytes, and the write needs %d more", ErrFull, l.memory, l.limit, growth)
	}
	l.merge(delta, 0)
	return nil
}

// Force is Write without the memory limit, for the store's small internal entries.
func (l *Ledger) Force(stamp int64, op Op) {
	w := l.newWrite(stamp)
	w.apply(&keyChange{Op: op})
	w.mergeUnlessEmpty()
}

// Delete deletes entries that were found in a snapshot of this ledger, such as expired entries. Nobody waits for a
// confirmation of that, so it uses no sequence number.
func (l *Ledger) Delete(entries []*Entry) { l.merge(deletionsOf(entries), 0) }

// fieldKey identifies a key in the whole state.
type fieldKey struct {
	field Field
	// key is the encoded map key, or "" if the field is not a map.
	key string
}

func fieldKeyOf(e *Entry) fieldKey { return fieldKey{e.Field(), e.Key()} }

// keyChange is the net effect of all operations of a write on one key.
type keyChange struct {
	// Op is the last operation, apart from siblings. Consecutive Adds are summed up in it.
	Op
	// siblings has the Sibling operations that follow Op.
	siblings []Op
	// isCleared is true if Op has superseded an earlier operation. An Add then starts from an empty counter, as in "Remove,
	// then Add".
	isCleared bool
}

// combine reduces ops to one change for each key, in the order in which the keys first appear.
func combine(ops []Op) []keyChange {
	steps := make([]keyChange, 0, len(ops))
	indexes := make(map[fieldKey]int)
	for _, op := range ops {
		i, isKnown := indexes[fieldKey{op.Field, op.Key}]
		switch {
		case !isKnown:
			indexes[fieldKey{op.Field, op.Key}] = len(steps)
			steps = append(steps, keyChange{Op: op})
		case op.Kind == Add && steps[i].Kind == Add:
			steps[i].Amount += op.Amount
		case op.Kind == Sibling:
			steps[i].siblings = append(steps[i].siblings, op)
		default:
			steps[i] = keyChange{Op: op, isCleared: true}
		}
	}
	return steps
}

// localWrite collects the changes of one write. The ledger stays unchanged until the write's delta is merged.
type localWrite struct {
	ledger *Ledger
	// snapshot has the entries before the write.
	snapshot *Snapshot
	// stamp is the time for the new entries, in milliseconds since 1970.
	stamp int64
	// head is the last sequence number that the local writer used before the write.
	head uint64
	// created has the new entries, numbered from head+1 without gaps.
	created []cell
	// deleted has the entries of snapshot that the write deletes.
	deleted []*Entry
	// bytes is the encoded size of the new entries without bookkeeping (resets, shapes and tallies). MaxWriteBytes limits
	// it.
	bytes int
	// err is the first failure. If it is set, the write must not be merged.
	err error
}

func (l *Ledger) newWrite(stamp int64) *localWrite {
	return &localWrite{ledger: l, snapshot: l.Snapshot(), stamp: stamp, head: l.Head(l.id)}
}

func (w *localWrite) applyAll(ops []Op) {
	for _, s := range combine(ops) {
		w.apply(&s)
	}
}

func (w *localWrite) apply(s *keyChange) {
	at := fieldKey{s.Field, s.Key}
	if len(s.Key) > MaxKeyBytes {
		w.err = cmp.Or(w.err, fmt.Errorf("the key is %w: it has %d bytes, but the limit is %d", ErrTooLarge, len(s.Key), MaxKeyBytes))
		return
	}
	if s.Kind != Add || s.isCleared {
		w.clear(at)
	}
	switch s.Kind {
	case Add:
		p := w.newSubtotal(at)
		if !s.isCleared {
			p = w.openSubtotal(at)
		}
		p.add(&s.Op)
		w.finishSubtotal(p)
	case Set, Sibling:
		w.put(at, clusterstatev1.Entry{Expires: s.Expires, Value: s.Value, Shape: s.Shape})
	}
	for _, op := range s.siblings {
		w.put(at, clusterstatev1.Entry{Expires: op.Expires, Value: op.Value, Shape: op.Shape})
	}
}

// clear deletes the values and subtotals of a key, and writes resets for the subtotals.
func (w *localWrite) clear(at fieldKey) {
	slots := w.snapshot.Get(at.field, at.key)
	for _, old := range slots {
		if !old.IsReset() {
			w.deleted = append(w.deleted, old.Entry)
		}
	}
	if slices.ContainsFunc(slots, Slot.IsSubtotal) {
		w.writeResets(at, slots)
	}
}

func (w *localWrite) nextNumber() uint64 { return w.head + uint64(len(w.created)) + 1 }

// put completes e with its key and time, and adds it under the next sequence number.
func (w *localWrite) put(at fieldKey, e clusterstatev1.Entry) {
	e.Type = at.field.Type
	e.Field = at.field.Number
	e.Key = []byte(at.key)
	e.Stamp = w.stamp
	raw := encodeEntry(e)
	entry, err := newEntry(w.ledger.id, w.nextNumber(), raw)
	if err != nil {
		w.err = cmp.Or(w.err, fmt.Errorf("the entry is %w: it has %d bytes with its key, but the limit is %d",
			ErrTooLarge, len(raw), MaxEntryBytes))
		return
	}
	w.created = append(w.created, cell{entry.number, entry})
	if !entry.IsReset() {
		e.Shape = nil
		e.Tally = nil
		w.bytes += e.Size()
	}
}

// delta returns the deletions and the new entries as a delta, which uses at least one sequence number.
func (w *localWrite) delta() Delta {
	own := span{writer: w.ledger.id, from: w.head, to: w.head + uint64(max(len(w.created), 1)), live: w.created}
	delta := deletionsOf(w.deleted)
	at, _ := slices.BinarySearchFunc(delta, own, compareSpans)
	return slices.Insert(delta, at, own)
}

// mergeUnlessEmpty applies a housekeeping write if it changes anything. It ignores the memory limit.
func (w *localWrite) mergeUnlessEmpty() {
	if w.err == nil && len(w.created)+len(w.deleted) > 0 {
		w.ledger.merge(w.delta(), 0)
	}
}

// deletionsOf returns the delta that deletes entries: for each, a span that covers its sequence number and lists nothing as
// live.
func deletionsOf(entries []*Entry) Delta {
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
