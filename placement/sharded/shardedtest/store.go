package shardedtest

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// storeFault makes the Store of a member slow or failing for a time. faults sets it, and the wrappers that Member.Start
// puts around the Store apply it. The zero value is no fault.
type storeFault struct {
	// until is the virtual time at which the fault ends.
	until time.Duration
	// delay is the greatest time that a call takes.
	delay time.Duration
	// hangs makes each call take until the end of the fault instead.
	hangs bool
	// refuses reports whether a call for a key fails. It is nil for a Store that is only slow.
	refuses func(key string, isWrite bool) bool
	// refusesNotes makes half of the calls of SetNote fail.
	refusesNotes bool
}

// faultyStore is a Store with the faults of its member's host.
type faultyStore struct {
	member *Member
	// inner is the Store under test.
	inner sharded.Store
}

var errStore = errors.New("shardedtest: the store fails")

// Save implements sharded.Store.
func (s faultyStore) Save(key string) ([]byte, error) {
	if err := s.disturb(key, false); err != nil {
		return nil, err
	}
	return s.inner.Save(key)
}

// Load implements sharded.Store.
func (s faultyStore) Load(key string, saved []byte) error {
	if err := s.disturb(key, true); err != nil {
		return err
	}
	return s.inner.Load(key, saved)
}

// disturb applies the present fault to a call.
func (s faultyStore) disturb(key string, isWrite bool) error {
	fault := s.delay()
	if fault.refuses == nil || !fault.refuses(key, isWrite) {
		return nil
	}
	return errStore
}

// delay lets the time of a call pass, and returns the present fault.
func (s faultyStore) delay() storeFault {
	r := s.member.run
	n := s.member.Node
	fault := s.member.host.storeFault
	if r.now() >= fault.until || s.member.service == nil { // no faults during Start, which would only have to be repeated
		return storeFault{}
	}
	var d time.Duration
	if fault.hangs {
		d = fault.until - r.now()
	} else if fault.delay > 0 {
		d = r.between(fault.delay/10, fault.delay)
	}
	if d > 0 {
		ctx, cancel := n.WithTimeout(context.Background(), d)
		defer cancel()
		_ = n.Await(ctx, func() bool { return false }) // a caller that cannot wait has no delay
	}
	return fault
}

// faultyDisk is a faultyStore for a DurableStore. Its SetNote can be slow, so a member can crash between writing data and
// its metadata.
type faultyDisk struct {
	faultyStore
	disk sharded.DurableStore
}

// Keys implements sharded.DurableStore.
func (d faultyDisk) Keys() ([]string, error) { return d.disk.Keys() }

// Notes implements sharded.DurableStore.
func (d faultyDisk) Notes() (map[string][]byte, error) { return d.disk.Notes() }

// SetNote implements sharded.DurableStore.
func (d faultyDisk) SetNote(name string, note []byte) error {
	fault := d.delay()
	if fault.refusesNotes && d.member.run.oneIn(2) {
		return errStore
	}
	return d.disk.SetNote(name, note)
}
