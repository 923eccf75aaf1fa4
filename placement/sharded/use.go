package sharded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"
)

// operation is a request for a key.
type operation struct {
	key      string
	isChange bool
	// id identifies a change over all its attempts, unless it is 0. isRepeat: an earlier attempt may have run.
	id       uint64
	isRepeat bool
	// firstTried is when the first such attempt began.
	firstTried time.Time
	// isIdempotent: it may run again directly after itself. isDeletion: it does not need the data of the key.
	isIdempotent, isDeletion bool
	// run runs it. replaces reports that it has set the whole value, which counts as a change also if the data is the same.
	run func(fence uint64) (replaces bool)
	// began is when run was called.
	began time.Time
	// commit is the entry.commit of the key after run.
	commit uint64
}

// maxAdmission is the time for which a request waits for a member that cannot serve yet, before its sender tries again.
const maxAdmission = time.Second

// Do runs a function that writes a key, if this member is the key's leaseholder, and returns once all replicas have
// the write. Use it for background work. fence is the fencing token, with which external storage can reject a former
// leaseholder.
//
// The error matches ErrMoved or ErrUnconfirmed.
func (s *Service) Do(ctx context.Context, key string, do func(fence uint64)) error {
	op := &operation{key: key, isChange: true, run: func(fence uint64) bool { do(fence); return false }}
	for end := s.node.Now().Add(s.config.Timeout); ; {
		if !s.shards.Holds([]byte(key)) {
			return ErrMoved
		}
		err := s.use(ctx, op)
		if r, ok := errors.AsType[*refusal](err); !ok || r.mayHaveChanged || r.isFinal {
			return err
		}
		if s.node.Now().After(end) || s.pause(ctx, retryInterval, nil) != nil {
			return ErrMoved
		}
	}
}

// use runs an operation while this member serves its shard, and returns when its result is confirmed. Reads of a shard run
// at the same time, and changes one after the other. The error matches ErrMoved or ErrUnconfirmed.
func (s *Service) use(ctx context.Context, op *operation) error {
	sh := s.shardOf(op.key)
	t, weight, err := sh.admit(ctx, op)
	if err != nil {
		return err
	}
	defer func() {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		t.users--
		if t.users == 0 && !t.movedSince.IsZero() {
			sh.review()
		}
	}()
	change, err := t.runOn(ctx, op, weight)
	if err != nil {
		return err
	}
	if err = s.disk.await(ctx, op.commit); err == nil {
		err = t.awaitConfirmed(ctx, op.key, change)
	}
	switch {
	case err == nil || err == ErrUnconfirmed && op.isChange:
		return err
	case op.isChange:
		return inDoubt(err)
	}
	r := refusalOf(err)
	r.mayHaveChanged = false
	return r
}

// admit makes an operation a user of the term. weight is the access that it needs.
func (sh *shard) admit(ctx context.Context, op *operation) (t *term, weight int, err error) {
	for limited := context.Context(nil); ; {
		sh.mu.Lock()
		mayWait, err := sh.obstacle(op)
		t = sh.term
		if err == nil {
			t.users++
			e := sh.get(op.key)
			weight = shared
			if op.isChange || sh.s.disk.lacks(e) || sh.garbage[op.key] != nil || sh.s.clock.hasReached(e.expires) {
				weight = exclusive
			}
			sh.mu.Unlock()
			return t, weight, nil
		}
		if sh.changed == nil {
			sh.changed = make(chan struct{})
		}
		changed := sh.changed
		sh.mu.Unlock()
		if limited == nil {
			var cancel context.CancelFunc
			limited, cancel = sh.s.node.WithTimeout(ctx, maxAdmission)
			defer cancel()
		}
		if !mayWait || limited.Err() != nil || sh.s.node.WaitSignal(limited, changed) != nil {
			return nil, 0, err
		}
	}
}

// obstacle returns why an operation cannot run now, or nil. mayWait reports whether that is likely to change soon. The caller
// holds sh.mu.
func (sh *shard) obstacle(op *operation) (mayWait bool, err error) {
	s := sh.s
	t, self := sh.term, s.node.ID()
	if owners := s.shards.Table().OwnersOf(sh.number); len(owners) == 0 || owners[0] != self {
		return false, refusef("%s does not hold the key", self)
	}
	if fence, isValid := s.inside.Lease(sh.number); t == nil || fence != t.fence || !isValid {
		if !s.inside.InContact() {
			return false, s.noContact()
		}
		return true, refusef("%s has not taken over shard %d yet", self, sh.number)
	}
	needed := t.rules.neededFollowers(s.topology.Load())
	if t.phase == phaseWaiting {
		return false, refusef("%s waits for the data of shard %d: %s", self, sh.number, s.reporter.waitRemedy(t.missing, t.unheard(s.topology.Load())))
	}
	if !t.isServing() || op.isChange {
		if err := t.linkProblem(needed); err != nil {
			return false, err
		}
	}
	if op.isChange {
		if err := s.disk.commitProblem(); err != nil {
			return false, refusef("%v", err)
		}
	}
	switch {
	case t.doubt != "":
		return true, refusef("%s is not serving shard %d yet, because %s", self, sh.number, t.doubt)
	case t.shortage != "" && (op.isChange || !t.isServing()):
		return true, refusef("shard %d has too few replicas: %s%s", sh.number, t.shortage, t.delay())
	case !t.isServing():
		return true, refusef("%s is still getting the data of shard %d%s", self, sh.number, t.delay())
	case op.isChange && t.openSessions() < needed:
		return true, refusef("shard %d has too few replicas%s", sh.number, t.delay())
	}
	if p := cmp.Or(laterVersion(t.followers, op.key), laterVersion(t.evicted, op.key)); p != nil && !op.isDeletion {
		return !p.isFinal, p.refusal()
	}
	return true, sh.checkClock(op)
}

// laterVersion returns why the holder cannot get a later version of a key that one of some followers has, or nil.
func laterVersion(followers []*follower, key string) *keyProblem {
	for _, f := range followers {
		if p := f.unpulled.byKey[key]; p != nil && f.shard.get(key).isBefore(p.version) {
			return p
		}
	}
	return nil
}

// noContact returns the error of a member that cannot rely on its view, or has no owner for a key.
func (s *Service) noContact() error {
	if err := s.storeProblem(); err != nil && err != errUnbound {
		return refusef("%v", err)
	}
	if why := s.inside.Explain(); why != "" {
		return refusef("%s", why)
	}
	return refusef("%s has no contact with the others", s.node.ID())
}

// delay returns, as the end of a sentence, which follower has not answered. It may be empty.
func (t *term) delay() string {
	for _, f := range t.followers {
		if f.problem != nil {
			return fmt.Sprintf(" (%s: %v)", f.member.ID, f.problem)
		}
		if !f.silentSince.IsZero() {
			return fmt.Sprintf(" (%s has not answered yet)", f.member.ID)
		}
	}
	return ""
}

// runOn runs an admitted operation, and returns the change of its key that must be confirmed.
func (t *term) runOn(ctx context.Context, op *operation, weight int) (change uint64, err error) {
	s, sh := t.s, t.shard
	if s.enter(ctx, &sh.access, weight) != nil {
		return 0, sh.busy()
	}
	defer sh.access.leave(weight)
	if !t.hasLease() || ctx.Err() != nil {
		return 0, refusef("%s lost its lease, or the request timed out", s.node.ID())
	}
	if weight == exclusive {
		if err := errors.Join(sh.removeGarbage(op.key), t.expire(op.key)); err != nil {
			return 0, refusef("%v", err)
		}
	}
	sh.mu.Lock()
	isUnsaved := s.disk.lacks(sh.get(op.key))
	if err = sh.checkRepetition(op); isUnsaved && weight != exclusive {
		err = refusef("the last write of the key is not committed")
	}
	// A repetition also counts if it changes nothing, so that its first attempt cannot return with a member that is away.
	// But that must not delete data which only such a member has.
	overrides := op.isRepeat && s.config.Placement.Copies > 1 && !sh.applied.isIncomplete()
	change = sh.get(op.key).change
	if err == nil {
		op.began = s.node.Now()
		sh.running = append(sh.running, op)
	}
	sh.mu.Unlock()
	if err != nil {
		return 0, err
	}
	replaces := false
	defer func() { // also after a panic
		if op.isChange || isUnsaved {
			change, err = t.record(op.key, op.id, replaces || overrides)
		}
		sh.mu.Lock()
		defer sh.mu.Unlock()
		op.commit = sh.get(op.key).commit
		sh.running = slices.DeleteFunc(sh.running, func(other *operation) bool { return other == op })
	}()
	replaces = op.run(t.fence)
	return change, nil
}

// checkRepetition returns an error if another attempt of an operation has run, and it must not run again. The caller holds
// sh.mu.
func (sh *shard) checkRepetition(op *operation) error {
	left, hasRun := sh.applied.times[op.id]
	if !hasRun && op.isRepeat {
		left, hasRun = sh.applied.times[wire.Key(op.key)] // see markWritten
	}
	if op.isRepeat && !op.isIdempotent && sh.applied.isIncomplete() {
		return &refusal{text: "an earlier attempt may have run on a member that is gone with the data", mayHaveChanged: true, isFinal: true}
	}
	if !hasRun && op.isRepeat && sh.s.node.Now().Sub(op.firstTried) > sh.appliedSpan() {
		return &refusal{text: "an earlier attempt may have run, and a member with a shorter Config.Timeout would have forgotten it", mayHaveChanged: true, isFinal: true}
	}
	if !hasRun || op.isRepeat && op.isIdempotent && left == sh.get(op.key).time {
		return nil
	}
	return &refusal{text: "an earlier attempt has run, but its response was lost", mayHaveChanged: true, isFinal: true}
}

// busy returns the error of a request that has not got access to its shard in time.
func (sh *shard) busy() error {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if len(sh.running) == 0 {
		return refusef("shard %d is busy on %s", sh.number, sh.s.node.ID())
	}
	op := sh.running[0]
	return refusef("shard %d is busy on %s: the handler for the key %.200q has run for %v", sh.number, sh.s.node.ID(), op.key, sh.s.node.Now().Sub(op.began).Round(time.Millisecond))
}

// record gives a key a new version if its data has changed or isForced is true, and returns the last change of the key. id is
// that of the request, or 0. The caller has exclusive access.
func (t *term) record(key string, id uint64, isForced bool) (change uint64, err error) {
	s, sh := t.s, t.shard
	data, saveErr := s.store.Save(key)
	now := s.clock.now().latest
	sh.mu.Lock()
	last, v, isShared := sh.get(key), sh.next(key, t.fence, now), len(t.followers) > 0
	sh.mu.Unlock()
	e := s.newEntry(key, v, data)
	if saveErr != nil {
		e.sum = unknownSum
		_ = s.keyFailed(key, fmt.Errorf("Store.Save has failed on %s: %w", s.node.ID(), saveErr)) // the request fails if a copy needs it
	} else if isShared && data != nil && len(data) <= MaxBytes {
		e.saved = append([]byte{}, data...)
	}
	hasChanged := isForced || e.sum != last.sum || e.sum == unknownSum
	if hasChanged {
		if err = s.disk.noteKey(&e, data); err != nil {
			err = inDoubt(s.keyFailed(key, err))
		}
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !hasChanged {
		return last.change, nil
	}
	if id != 0 {
		sh.applied.add(id, v.time, s.node.Now())
	}
	change = sh.set(e)
	sh.review()
	return change, err
}
