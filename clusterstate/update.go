package clusterstate

import (
	"errors"
	"sync"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

var (
	errUpdateEnded = errors.New("clusterstate: a handle of an Update was used after its function had returned: use the handles of the store")
	errAborted     = errors.New("clusterstate: the function of an inner Update has panicked, so the outer one writes nothing")
)

// Update is for generated code. It calls f once, and then applies the writes made through tx atomically.
//
// f runs without a lock, so it may block and use other handles. A nested Update on tx becomes part of the outer one.
func (b *Binding) Update(f func(tx *Binding) error) error {
	if b.update != nil {
		return b.update.join(func() error { return f(b) })
	}
	tx := *b
	tx.update = new(update)
	if !b.store.IsLoaded() { // it may be loaded after f, but f decides by what it reads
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

// update collects the writes of one call of Update.
type update struct {
	mu sync.Mutex
	// draft is what the function reads. It can ignore other steps than the store will.
	draft draft
	steps []step
	// err is the first failure. It prevents all steps, also if the function ignores it.
	err      error
	hasEnded bool
}

// step is one call of Set, Remove or Add.
type step struct {
	ledger.Op
	// isIgnored reports whether the key has a better value. It is nil if the rule knows no better ones.
	isIgnored func([]ledger.Slot, *effect) bool
}

func (s *step) place() place { return place{s.Field, s.Key} }

func (u *update) add(s step) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.hasEnded {
		return errUpdateEnded
	}
	u.steps = append(u.steps, s)
	if s.isIgnored == nil || !s.isIgnored(u.draft.lookUp(s.place())) {
		u.draft.apply(&s.Op)
	}
	return nil
}

func (u *update) fail(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err == nil {
		u.err = err
	}
}

// join runs the function of an inner Update.
func (u *update) join(f func() error) (err error) {
	u.mu.Lock()
	hasEnded := u.hasEnded
	u.mu.Unlock()
	if hasEnded {
		return errUpdateEnded
	}
	err = errAborted
	defer func() { u.fail(err) }()
	return f()
}

func (u *update) end() ([]step, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.hasEnded = true
	return u.steps, u.err
}

// read locks the update for a read. Reads return no error, so it panics after the end.
func (u *update) read() *sync.Mutex {
	u.mu.Lock()
	if u.hasEnded {
		u.mu.Unlock()
		panic(errUpdateEnded)
	}
	return &u.mu
}

func (u *update) lookUp(at place) ([]ledger.Slot, *effect) {
	defer u.read().Unlock()
	return u.draft.lookUp(at)
}

func (u *update) instant(field ledger.Field) (*ledger.Snapshot, map[string]*effect) {
	defer u.read().Unlock()
	effects := make(map[string]*effect)
	for at, e := range u.draft.effects {
		if at.field == field {
			effects[at.key] = e
		}
	}
	return u.draft.snapshot, effects
}

// draft is a snapshot with operations that are not written yet.
type draft struct {
	snapshot *ledger.Snapshot
	effects  map[place]*effect
}

// effect is the result of the operations of a draft on one key. It is immutable, and nil without operations.
type effect struct {
	// endsEntries reports whether the entries of the snapshot have ended.
	endsEntries bool
	// isWritten reports whether there is a new value with its expiry, or an amount.
	isWritten       bool
	value           string
	expires, amount int64
}

func (d *draft) lookUp(at place) ([]ledger.Slot, *effect) {
	return d.snapshot.Get(at.field, at.key), d.effects[at]
}

func (d *draft) apply(op *ledger.Op) {
	at := place{op.Field, op.Key}
	next := &effect{endsEntries: op.Kind != ledger.Add, isWritten: op.Kind != ledger.Remove, value: string(op.Value), expires: op.Expires, amount: op.Amount}
	if earlier := d.effects[at]; earlier != nil && op.Kind == ledger.Add {
		next.endsEntries, next.amount = earlier.endsEntries, earlier.amount+op.Amount
	}
	if d.effects == nil {
		d.effects = make(map[place]*effect)
	}
	d.effects[at] = next
}
