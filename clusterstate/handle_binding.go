package clusterstate

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file connects handles, the generated accessors of fields, to a store, and implements the transactions of Update.
//
// Every Set, Remove or Add of a handle becomes a step. Outside a transaction, the Binding commits each step at once.
// Inside, it collects the steps in an update and commits them together. Reads in a transaction see a draft: the snapshot
// from its start, overlaid with the effects of its own steps.

// Binding is for generated code. It connects the handles of one message to a store, or to an update of that store.
type Binding struct {
	store *Store
	// name is the full name of the message.
	name string
	// typeID is the hash of name that entries store.
	typeID uint32
	// update is the transaction to which the binding belongs, or nil outside of Update.
	update *update
}

// boundNames has the name of each message that the process has bound, by its type ID.
var boundNames sync.Map

// Bind is for generated code. name is the full name of a message. Entries store only a hash of the name, so Bind
// panics if the process has already bound a different name with the same hash.
func Bind(store *Store, name string) *Binding {
	if store == nil {
		panic(fmt.Sprintf("clusterstate: the store for %s is nil: pass the result of Open, after you have checked its error", name))
	}
	id := state.TypeID(name)
	if other, _ := boundNames.LoadOrStore(id, name); other != name {
		panic(fmt.Sprintf("clusterstate: the messages %s and %s have the same type ID, so their values would mix: rename the newer one",
			name, other))
	}
	// Register the type without a schema. Generated code calls Describe again with the schema.
	return (&Binding{store: store, name: name, typeID: id}).Describe("", name)
}

// fieldKey identifies a key in the whole state.
type fieldKey struct {
	field ledger.Field
	// key is the encoded map key, or "" if the field is not a map.
	key string
}

// lookUp returns the stored entries of a key, and the transaction's uncommitted effect on that key, or nil.
func (b *Binding) lookUp(at fieldKey) ([]ledger.Slot, *effect) {
	if b.update != nil {
		return b.update.lookUp(at)
	}
	return b.store.snapshot().Get(at.field, at.key), nil
}

// fieldSnapshot is lookUp for iterating over a whole field. It returns the stored entries, and the transaction's effects by
// key. Later writes change neither result.
func (b *Binding) fieldSnapshot(field ledger.Field) (*ledger.Snapshot, map[string]*effect) {
	if b.update != nil {
		return b.update.fieldSnapshot(field)
	}
	return b.store.snapshot(), nil
}

// write commits s, or adds it to the transaction.
func (b *Binding) write(s step) error {
	if b.update != nil {
		return b.update.add(s)
	}
	return b.commit(s)
}

// refuse returns err, the reason why a write is invalid, and makes the transaction fail with it.
func (b *Binding) refuse(err error) error {
	if b.update != nil {
		b.update.fail(err)
	}
	return err
}

// commit applies steps atomically. Whether MERGE_MAX or MERGE_MIN ignores a step, or a sum overflows, is decided here, under
// the store's lock, by the latest entries and the preceding steps.
func (b *Binding) commit(steps ...step) error {
	return b.store.write(func(snapshot *ledger.Snapshot) ([]ledger.Op, error) {
		ops := make([]ledger.Op, 0, len(steps))
		d := draft{snapshot: snapshot}
		for i := range steps {
			s := &steps[i]
			if s.isIgnored != nil && s.isIgnored(d.lookUp(s.fieldKey())) {
				continue
			}
			if s.check != nil {
				if err := s.check(d.lookUp(s.fieldKey())); err != nil {
					return nil, err
				}
			}
			ops = append(ops, s.Op)
			if i+1 < len(steps) { // only later steps read the draft
				d.apply(&s.Op)
			}
		}
		return ops, nil
	})
}

var (
	errUpdateEnded = errors.New("clusterstate: a handle of an Update was used after its function had returned: use the handles of the store")
	errAborted     = errors.New("clusterstate: the function of an inner Update has panicked, so the outer one writes nothing")
)

// Update is for generated code. It calls f once, and then applies the writes made through tx atomically.
//
// f runs without a lock, so it may block and use other handles. A nested Update on tx becomes part of the outer one.
func (b *Binding) Update(f func(tx *Binding) error) error {
	if b.update != nil {
		return b.update.runNested(func() error { return f(b) })
	}
	tx := *b
	tx.update = new(update)
	if !b.store.IsLoaded() { // even if it is loaded by the commit, f has read an incomplete state
		tx.update.err = ErrNotLoaded
	}
	tx.update.draft.snapshot = b.store.snapshot()
	defer tx.update.end() // also after a panic
	if err := f(&tx); err != nil {
		return err
	}
	steps, err := tx.update.end()
	if err != nil {
		return err
	}
	return b.commit(steps...)
}

// update is the transaction of one call of Update.
type update struct {
	// mu protects the other fields, because handles are safe for concurrent use.
	mu sync.Mutex
	// draft is what the transaction reads.
	draft draft
	// steps has all writes in their order. It includes the steps that the draft has ignored, because commit decides again.
	steps []step
	// err is the first failure. It prevents the commit, even if the user's function drops the error.
	err error
	// hasEnded is true once the user's function has returned. The transaction's handles are then invalid.
	hasEnded bool
}

// step is one call of Set, Remove or Add.
type step struct {
	ledger.Op
	// isIgnored reports whether the key's present value, given as the results of lookUp, beats the new value. It is nil
	// except for a Set under MERGE_MAX or MERGE_MIN.
	isIgnored func([]ledger.Slot, *effect) bool
	// check returns an error if the step does not fit the key's present value. It is nil except for an Add.
	check func([]ledger.Slot, *effect) error
}

func (s *step) fieldKey() fieldKey { return fieldKey{s.Field, s.Key} }

func (u *update) add(s step) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.hasEnded {
		return errUpdateEnded
	}
	u.steps = append(u.steps, s)
	if s.isIgnored == nil || !s.isIgnored(u.draft.lookUp(s.fieldKey())) {
		u.draft.apply(&s.Op)
	}
	return nil
}

// fail records err unless there is an earlier failure. A nil error changes nothing.
func (u *update) fail(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err == nil {
		u.err = err
	}
}

// runNested runs the function of a nested Update. If it fails or panics, the whole transaction fails.
func (u *update) runNested(f func() error) (err error) {
	u.mu.Lock()
	hasEnded := u.hasEnded
	u.mu.Unlock()
	if hasEnded {
		return errUpdateEnded
	}
	err = errAborted // stays if f panics
	defer func() { u.fail(err) }()
	return f()
}

// end closes the transaction, and returns its steps and its first failure.
func (u *update) end() ([]step, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.hasEnded = true
	return u.steps, u.err
}

// read locks u.mu and returns it for unlocking. It panics if the transaction has ended, because reads cannot return an
// error.
func (u *update) read() *sync.Mutex {
	u.mu.Lock()
	if u.hasEnded {
		u.mu.Unlock()
		panic(errUpdateEnded)
	}
	return &u.mu
}

func (u *update) lookUp(at fieldKey) ([]ledger.Slot, *effect) {
	defer u.read().Unlock()
	return u.draft.lookUp(at)
}

func (u *update) fieldSnapshot(field ledger.Field) (*ledger.Snapshot, map[string]*effect) {
	defer u.read().Unlock()
	effects := make(map[string]*effect)
	for at, e := range u.draft.effects {
		if at.field == field {
			effects[at.key] = e
		}
	}
	return u.draft.snapshot, effects
}

// draft is a snapshot with uncommitted operations on top.
type draft struct {
	snapshot *ledger.Snapshot
	// effects has an element for each key that an operation has touched.
	effects map[fieldKey]*effect
}

// effect is the net result of a draft's operations on one key. It is immutable.
type effect struct {
	// replacesEntries is true after a Set or Remove, which hide the key's stored entries.
	replacesEntries bool
	// isWritten is true if the last operation was a Set or Add, and false after a Remove.
	isWritten bool
	// value is the encoded value of a Set.
	value string
	// expires is the time at which value expires, in milliseconds since 1970, or 0 for never.
	expires int64
	// amount is the sum of the Adds since the last Remove.
	amount int64
}

func (d *draft) lookUp(at fieldKey) ([]ledger.Slot, *effect) {
	return d.snapshot.Get(at.field, at.key), d.effects[at]
}

func (d *draft) apply(op *ledger.Op) {
	at := fieldKey{op.Field, op.Key}
	next := &effect{
		replacesEntries: op.Kind != ledger.Add,
		isWritten:       op.Kind != ledger.Remove,
		value:           string(op.Value),
		expires:         op.Expires,
		amount:          op.Amount,
	}
	if earlier := d.effects[at]; earlier != nil && op.Kind == ledger.Add {
		next.replacesEntries = earlier.replacesEntries
		next.amount = earlier.amount + op.Amount
	}
	if d.effects == nil {
		d.effects = make(map[fieldKey]*effect)
	}
	d.effects[at] = next
}
