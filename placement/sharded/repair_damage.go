package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// This file notices damage: a value that the index lists, but that Store.Save cannot read. Whoever reads the value marks its
// key, on the leaseholder or a follower, and repair_fetch.go gets it back from another replica. Meanwhile requests for the key
// wait, and replication retries it like any key that fails (replicate_problems.go), unless it is lost (repair_lost.go).
//
// A damaged key must keep its entry. A new version would outdate the intact values on the other replicas. Only if there are
// none does the key get other data (repair_fallback.go).

// damage marks one unreadable value. shard.mu protects the fields from mayBeChanged on, and the others never change.
type damage struct {
	// entry is the key's entry when the damage was found. The mark is void once the key has another version or sum.
	entry keyindex.Entry
	// sum is the hash of the right data. It differs from entry.Sum only if that is unknown.
	sum     uint64
	cause   error
	foundAt time.Time
	// awaitedIn is the tenure whose requests were running then, and may await the confirmation of the entry. It may be nil.
	awaitedIn *tenure
	// mayBeChanged is true if a failed handler may have written the key. Data that becomes readable must then match sum.
	mayBeChanged bool
	// failure says why the last attempt has not repaired the key, or is nil.
	failure error
	// attempted is closed at the end of the next attempt, or of the damage. It is nil while no request waits.
	attempted chan struct{}
}

var (
	// errNeedsRepair is the result of an operation that had no effect, because its key is damaged.
	errNeedsRepair = refusef("the value of the key cannot be read, and is being repaired")
	// errValueLost stands for an error of a Store that has not noticed the loss of a key.
	errValueLost = errors.New("the Store has lost the value")
	// errLostBeforeCopy is the cause of the damage of a key that was copied without its value (repair_lost.go).
	errLostBeforeCopy = errors.New("it was already damaged when this replica was copied")
	// errNoIntactValue is the failure of a repair in which all members with a replica have answered.
	errNoIntactValue = errors.New("no replica in reach could repair it")
)

// damageRemedy is the advice for a key that cannot be repaired.
const damageRemedy = "bring back a member that has the value, or overwrite or delete the key"

// repairsValues reports whether unreadable values are repaired. A Store in memory rather fails because of what a handler wrote.
func (s *Service) repairsValues() bool { return s.disk != nil || s.isMap }

func (s *Service) saveFailed(err error) error {
	return fmt.Errorf("Store.Save has failed on %s: %w", s.node.ID(), err)
}

// readValue calls Store.Save, and marks or unmarks the key by the result. The caller has access to the Store.
func (sh *shard) readValue(key string) ([]byte, error) {
	data, err := sh.save(key)
	if err != nil {
		err = sh.s.saveFailed(err)
		sh.noteUnreadable(key, err)
		return nil, err
	}
	sh.mu.Lock()
	d := sh.damageOf(key)
	mustMatch := d != nil && d.mayBeChanged
	sh.mu.Unlock()
	switch {
	case d == nil:
		return data, nil
	case mustMatch && !d.isRight(data):
		return nil, d.cause
	}
	sh.noteReadable(d, sh.s.newEntry(key, d.entry.Version, data))
	return data, nil
}

// noteReadable ends the damage of a key, given the entry for its data. If the start could not read the value, the index now gets
// what depends on it: the expiry, and the sum, without which later damage could not be repaired.
func (sh *shard) noteReadable(d *damage, e keyindex.Entry) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	indexed := sh.Get(e.Key)
	sh.unmark(e.Key)
	switch {
	case indexed.Sum == keyindex.UnknownSum && e.Sum == d.sum:
		sh.Set(e)
		sh.review()
	case indexed.Expires == 0 && e.Expires != 0: // a crash has left other data than the note describes
		sh.Postpone(e.Key, e.Expires)
	}
}

// save calls Store.Save. In a Map, whose handlers do not read their own writes, it also fails if a listed value is missing.
func (sh *shard) save(key string) ([]byte, error) {
	data, err := sh.s.store.Save(key)
	if err != nil || data != nil || !sh.s.isMap {
		return data, err
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if e := sh.Get(key); !e.IsDeleted() && e.Sum != keyindex.UnknownSum {
		return nil, errValueLost
	}
	return nil, nil
}

// noteUnreadable starts the repair of a key, and reports whether one is possible. The caller has access to the Store.
func (sh *shard) noteUnreadable(key string, cause error) (isMarked bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.damageOf(key) != nil {
		return true
	}
	e := sh.Get(key)
	isMarked = sh.mark(e, e.Sum, cause)
	sh.startRepairs()
	return isMarked
}

// mark queues a key for repair, if sum is the hash of a value. The caller holds sh.mu, or is starting the service.
func (sh *shard) mark(e keyindex.Entry, sum uint64, cause error) (isMarked bool) {
	if !sh.s.repairsValues() || sum == keyindex.UnknownSum || sum == keyindex.SumOf(nil) {
		return false
	}
	r := &sh.repairs
	if r.damaged == nil {
		r.damaged = map[string]*damage{}
	}
	d := &damage{entry: e, sum: sum, cause: cause, foundAt: sh.s.node.Now()}
	if t := sh.tenure; t != nil && t.users > 0 {
		d.awaitedIn = t
	}
	r.damaged[e.Key] = d
	r.queue = append(r.queue, e.Key)
	return true
}

// unmark removes the mark of a key, if it has one. The caller holds sh.mu.
func (sh *shard) unmark(key string) {
	if d := sh.repairs.damaged[key]; d != nil {
		d.wakeRequests()
		delete(sh.repairs.damaged, key)
	}
}

// damageOf returns the mark of a key, or nil. It removes a mark that is void. The caller holds sh.mu.
func (sh *shard) damageOf(key string) *damage {
	d := sh.repairs.damaged[key]
	if d != nil && d.isVoid(sh) {
		sh.unmark(key)
		return nil
	}
	return d
}

// isVoid reports whether the key has been overwritten or removed. The caller holds sh.mu.
func (d *damage) isVoid(sh *shard) bool {
	e := sh.Get(d.entry.Key)
	return e.Version != d.entry.Version || e.Sum != d.entry.Sum
}

func (sh *shard) isDamaged(key string) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.damageOf(key) != nil
}

// isRight reports whether data is the value that was damaged. It needs no mutex.
func (d *damage) isRight(data []byte) bool { return keyindex.SumOf(data) == d.sum }

func (d *damage) wakeRequests() {
	if d.attempted != nil {
		close(d.attempted)
		d.attempted = nil
	}
}

// refusal describes the damage. It is never final, because a member with the value may return. The caller holds shard.mu.
func (d *damage) refusal() *refusal {
	if d.failure == nil {
		return refusef("the value of the key %.200q cannot be read, and is being repaired (%v)", d.entry.Key, d.cause)
	}
	return refusef("the value of the key %.200q cannot be read, and %v: %s (%v)", d.entry.Key, d.failure, damageRemedy, d.cause)
}

// checkValues reads keys for up to maxBusy, so that the damaged ones are repaired together. The caller has access to the Store.
func (sh *shard) checkValues(keys []string) {
	for end := sh.s.node.Now().Add(maxBusy); len(keys) > 0 && sh.s.node.Now().Before(end); keys = keys[1:] {
		_, _ = sh.readValue(keys[0]) // the mark is the result
	}
}

// ignoresDamage reports whether an operation runs although its key is damaged.
func (s *Service) ignoresDamage(op *operation) bool {
	if s.isMap {
		return op.isIdempotent // Put and Delete do not read
	}
	return op.isWrite && op.isBeyondRepair // the handler may overwrite the key
}

// isUnblockedBy reports whether an operation replaces a damaged key while the shard has too few replicas. It must run even
// then, because no further replica can get that key. The caller holds shard.mu.
func (t *tenure) isUnblockedBy(op *operation) bool {
	isPutOfMap := t.s.isMap && op.isIdempotent
	replaces := op.isDeletion || isPutOfMap
	lacksOnlyReplicas := t.phase >= phaseRecording && t.shortage != ""
	return replaces && lacksOnlyReplicas && t.shard.damageOf(op.key) != nil
}

// checkAfterFailure returns an error if a handler has failed on a damaged key. Its response is then dropped, and nothing may be
// recorded. The caller has access to the Store.
func (sh *shard) checkAfterFailure(op *operation) error {
	s := sh.s
	if !op.hasHandlerError || !s.repairsValues() {
		return nil
	}
	hasOnlyRead := s.isMap && !op.isIdempotent && sh.isDamaged(op.key)
	if hasOnlyRead {
		return errNeedsRepair
	}
	_, _ = sh.readValue(op.key) // the mark is the result
	sh.mu.Lock()
	defer sh.mu.Unlock()
	d := sh.damageOf(op.key)
	switch {
	case d == nil:
		return nil
	case !op.isWrite:
		return errNeedsRepair
	}
	d.mayBeChanged = d.entry.Sum != keyindex.UnknownSum
	return inDoubt(d.refusal())
}

// awaitRepair puts the key of an operation first, and waits for one attempt to repair it. It returns nil if the operation
// should be tried again now.
func (sh *shard) awaitRepair(ctx context.Context, op *operation) error {
	sh.mu.Lock()
	d := sh.damageOf(op.key)
	if d == nil {
		sh.mu.Unlock()
		return nil
	}
	if d.attempted == nil {
		d.attempted = make(chan struct{})
		sh.repairs.queue = slices.Insert(sh.repairs.queue, 0, op.key)
		sh.startRepairs()
	}
	attempted := d.attempted
	sh.mu.Unlock()

	err := sh.s.node.WaitSignal(ctx, attempted)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if err != nil {
		return d.refusal()
	}
	op.isBeyondRepair = d.failure == errNoIntactValue
	if sh.damageOf(op.key) == nil || sh.s.ignoresDamage(op) {
		return nil
	}
	return d.refusal()
}
