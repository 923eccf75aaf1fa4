package clusterstate

import (
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/state"
)

// Binding is for generated code. It connects the handles of one message to a store, or to an update of that store.
type Binding struct {
	store  *Store
	name   string
	typeID uint32
	// update is nil outside of Update.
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
		panic(fmt.Sprintf("clusterstate: the messages %s and %s have the same type ID, so their values would mix: rename the newer one", name, other))
	}
	return (&Binding{store: store, name: name, typeID: id}).Describe("", name)
}

// place is a key of a field.
type place struct {
	field ledger.Field
	key   string
}

// lookUp returns the entries of a key, and the effect of the update on them.
func (b *Binding) lookUp(at place) ([]ledger.Slot, *effect) {
	if b.update != nil {
		return b.update.lookUp(at)
	}
	return b.store.snapshot().Get(at.field, at.key), nil
}

// instant returns the present entries, and the effects of the update on the keys of a field. Neither changes later.
func (b *Binding) instant(field ledger.Field) (*ledger.Snapshot, map[string]*effect) {
	if b.update != nil {
		return b.update.instant(field)
	}
	return b.store.snapshot(), nil
}

// write writes a step, or adds it to the update.
func (b *Binding) write(s step) error {
	if b.update != nil {
		return b.update.add(s)
	}
	return b.commit(s)
}

// refuse returns the error of a write that cannot be done. An update fails with it.
func (b *Binding) refuse(err error) error {
	if b.update != nil {
		b.update.fail(err)
	}
	return err
}

// commit writes steps at one instant. Their rules decide under the store's lock, by the entries of that instant.
func (b *Binding) commit(steps ...step) error {
	return b.store.write(func(snapshot *ledger.Snapshot) ([]ledger.Op, error) {
		ops, d := make([]ledger.Op, 0, len(steps)), draft{snapshot: snapshot}
		for i := range steps {
			if s := &steps[i]; s.isIgnored == nil || !s.isIgnored(d.lookUp(s.place())) {
				ops = append(ops, s.Op)
				if i+1 < len(steps) {
					d.apply(&s.Op)
				}
			}
		}
		return ops, nil
	})
}
