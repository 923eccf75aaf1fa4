package records

import (
	"errors"
	"fmt"
	"math"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Errors of changes of the node's own record. The table has not changed.
var (
	// ErrNoGeneration: the node has no record yet. Call BeginGeneration first.
	ErrNoGeneration = errors.New("membership: no generation yet")
	// ErrOldGeneration: a new generation must be greater than all known ones of the node ID.
	ErrOldGeneration = errors.New("membership: generation not above the known one")
	// ErrCounterAtMaximum: the incarnation or the version cannot rise in this generation.
	// The node must begin a new generation.
	ErrCounterAtMaximum = errors.New("membership: counter at its maximum")
)

// BeginGeneration replaces the node's own record by the first one of a new generation. The
// generation must be greater than KnownGeneration of the node ID.
func (t *Table) BeginGeneration(now Instant, g Generation, part *hearsayv1.OwnerPart) error {
	if !g.Valid() {
		return ErrBadGeneration
	}
	if g <= t.KnownGeneration(t.cfg.Self) {
		return fmt.Errorf("%w: %v after %v", ErrOldGeneration, g, t.KnownGeneration(t.cfg.Self))
	}
	raw, err := EncodeOwner(t.cfg.Self, part)
	if err != nil {
		return err
	}
	rec := record(t.cfg.Self, uint64(g), 0, hearsayv1.VerdictNone, 1, raw, 0)
	if t.self != nil {
		return t.store(now, t.self, &rec)
	}
	t.self = t.newEntry(t.selfKey)
	if err := t.store(now, t.self, &rec); err != nil {
		t.release(t.self)
		t.self = nil
		return err
	}
	return nil
}

// SetOwner replaces the owner part of the node's own record and raises its version. An
// equal owner part is no change.
func (t *Table) SetOwner(now Instant, part *hearsayv1.OwnerPart) error {
	raw, err := EncodeOwner(t.cfg.Self, part)
	if err != nil {
		return err
	}
	if t.self != nil && string(raw) == string(t.self.Owner()) {
		return nil
	}
	return t.changeOwn(now, func(rec *hearsayv1.NodeRecord) bool {
		rec.Owner = raw
		return raise(&rec.Version, rec.Version)
	})
}

// RaiseOwnerVersion publishes the present owner part again with a version above the given
// one. It is the answer to a record in which another process used that version.
func (t *Table) RaiseOwnerVersion(now Instant, above uint32) error {
	return t.changeOwn(now, func(rec *hearsayv1.NodeRecord) bool {
		return raise(&rec.Version, above)
	})
}

// Refute raises the node's incarnation above the one that was accused or declared dead.
func (t *Table) Refute(now Instant, above Incarnation) error {
	return t.changeOwn(now, func(rec *hearsayv1.NodeRecord) bool {
		return raise(&rec.Incarnation, uint32(above))
	})
}

// RemoveSelf sets the verdict of the node's own record to Removed. A node that leaves calls
// it last.
func (t *Table) RemoveSelf(now Instant) error {
	return t.changeOwn(now, func(rec *hearsayv1.NodeRecord) bool {
		rec.Verdict = hearsayv1.VerdictRemoved
		return true
	})
}

// changeOwn applies a change to the node's own record. The change may only raise its parts.
// It returns false if a counter is at its maximum.
func (t *Table) changeOwn(now Instant, change func(*hearsayv1.NodeRecord) bool) error {
	if t.self == nil {
		return ErrNoGeneration
	}
	rec := t.self.Record()
	if !change(&rec) {
		return ErrCounterAtMaximum
	}
	if t.self.equals(&rec) {
		return nil
	}
	return t.store(now, t.self, &rec)
}

// raise sets a counter to the next value above both its own and the given one. It returns
// false if there is none.
func raise(counter *uint32, above uint32) bool {
	above = max(above, *counter)
	if above == math.MaxUint32 {
		return false
	}
	*counter = above + 1
	return true
}
