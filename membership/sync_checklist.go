package membership

import (
	"cmp"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// checklist completes a wait for convergence (Coordinator.AwaitConverged) in a cluster that keeps changing. Normally the wait ends
// when all members have this node's digest, the hash of its member table. Under constant change that may never happen. The checklist
// then proves something weaker: every member has all changes from before the wait. It goes through the members in two stages:
//
//  1. Each member reports the version of its own record and state, and this node waits until its table has that version. The
//     versions in the table are then the "baseline".
//  2. Each member confirms that its table has at least the baseline, and then that its view shows it to the application.
//
// Tables only gain information, so a confirmation stays true. To save bytes, members are grouped into buckets by their keys (the
// hashes of their IDs), and a bucket with the same fingerprint in both tables confirms all members in it. The other versions are
// listed one by one.
//
// Coordinator.Tick calls step. The method answer is the side of the member that is asked.
type checklist struct {
	base
	// sync requests missing records.
	sync *reconciler
	// agreement runs the wait for equal digests, until the checklist takes over.
	agreement *agreement
	// views knows whether a wait is in progress, and what this node's application has been shown.
	views *viewPublisher

	// digest is the digest of the table at the last step, by which a change is noticed.
	digest uint64
	// beginAt is the time from which a change of the table makes the checklist take over. It is 0 outside a wait.
	beginAt Instant
	// run is nil until the checklist has taken over.
	run *checklistRun
}

type checklistRun struct {
	// members has the other members that were live when the run began.
	members []checkedMember
	// open is the number of members that have not finished the current stage.
	open int
	// probeSeries paces the questions in rounds, and maps each ack to an index in members.
	probeSeries probeSeries
	// credit is the number of follow-up questions that may still be sent before the next round.
	credit int
	// baseline is sorted by key. It is nil in stage 1.
	baseline []hearsayv1.MemberVersion
	// view is this node's view when the baseline was taken, which the Converged event reports. It is nil in stage 1.
	view *View
	// changes is the value of the table's change counter that this node's own view must reach before the stage can end.
	changes uint64
	// isPartial is true if a member has finished a stage only because the wait tolerates quarantines (sync_tolerance.go).
	isPartial bool
}

// checkedMember is what one member has answered in the current stage.
type checkedMember struct {
	key uint64
	// generation identifies its process. Answers from another process with the same ID do not count.
	generation Generation
	// isDone is true if the member has finished the stage, or is gone.
	isDone bool
	// own is the version that the member has reported in stage 1. Its Key is 0 before that.
	own hearsayv1.MemberVersion
	// equal has the buckets that the member has confirmed.
	equal records.BucketSet
	// next is the index of the first version in the baseline that the member has not confirmed.
	next int
	// changes is the change counter of the member's table at its last new confirmation. Its view must reach that value.
	changes uint64
	// askedBuckets is true if the last question had bucket fingerprints instead of versions.
	askedBuckets bool
	// digest is this node's digest at the last question. An answer with that digest confirms everything.
	digest uint64
}

const (
	// exactIntervals is the number of gossip intervals for which a wait relies on equal digests alone. Changes from just before the
	// wait still arrive in that time, and do not show that the cluster keeps changing.
	exactIntervals = 2
	// minChecklistBytes is the size to which a question is padded, because a node sends an unverified address no more than it has
	// received. It is the size of the longest answer: header 35, EqualBuckets 34, Reached 9, Own 45, counters 22, tag and length 3.
	// The third counter, of a node with quarantines, fits too while the table has had fewer than 2^42 changes.
	minChecklistBytes = 148
	// maxListedMembers is the most versions that the wire format allows in one question.
	maxListedMembers = 256
)

// reset discards any run, and hands the questions back to the agreement. It is called when a wait begins or ends.
func (k *checklist) reset() {
	k.digest = k.table.Digest()
	k.beginAt = k.now.Add(exactIntervals * k.cfg.GossipInterval)
	k.run = nil
	k.agreement.pauseAll(false)
}

// step advances the wait, and returns when it must be called again. wall is the wall-clock time for the Converged event.
func (k *checklist) step(wall time.Time) Instant {
	if k.views.convergenceAwaitedSince == Never || k.stage == stageStopped {
		return k.end()
	}
	if digest := k.table.Digest(); k.run == nil && digest != k.digest {
		k.digest = digest
		if k.now >= k.beginAt && k.isJoined {
			k.begin()
		}
	}
	r := k.run
	if r == nil {
		return Never
	}
	if r.baseline == nil && k.isStageOver() {
		r.baseline = k.table.MemberVersions()
		r.view = k.view
		r.changes = k.table.Version()
		k.beginStage()
	}
	if r.probeSeries.tryBeginRound(k.now, k.cfg.GossipInterval) {
		r.credit = 2 * probesAtOnce(len(r.members))
		r.probeSeries.askNext(len(r.members), k.ask)
	}
	if k.isStageOver() {
		if r.baseline == nil {
			return k.now // the next call begins stage 2
		}
		if k.views.topology.hasShown(r.view) {
			k.report(k.views.endWait(r.view, wall))
			return k.end()
		}
	}
	return r.probeSeries.roundAt
}

// report passes the result of the run to the driver.
func (k *checklist) report(result Converged) {
	hidesMembers := k.agreement.tally.ignoresQuarantines && k.views.hidesMembers()
	if k.run.isPartial || hidesMembers {
		k.views.convergedExceptQuarantines = &result
	} else {
		k.emit(result)
	}
}

// isStageOver reports whether all members have finished the current stage, and this node's own view has caught up.
func (k *checklist) isStageOver() bool {
	if k.run.open > 0 {
		return false
	}
	isTolerated := k.agreement.tally.ignoresQuarantines && k.views.hidesMembers() && k.views.changesApartFromQuarantines() >= k.run.changes
	return k.views.shownTableVersion() >= k.run.changes || isTolerated
}

// end cleans up after a wait, and returns when step must be called again. That is at once if a wait has just ended, because the
// Coordinator's caller may have another wait to begin.
func (k *checklist) end() Instant {
	if k.beginAt == 0 {
		return Never
	}
	k.reset()
	k.beginAt = 0
	return k.now
}

// begin takes the wait over from the agreement.
func (k *checklist) begin() {
	k.agreement.pauseAll(true)
	k.run = &checklistRun{members: make([]checkedMember, len(k.table.Peers())), changes: k.table.Version()}
	for i, e := range k.table.Peers() {
		k.run.members[i] = checkedMember{key: e.Key(), generation: e.Generation()}
	}
	k.beginStage()
}

// beginStage forgets all answers. It takes new sequence numbers, so that late acks from stage 1 do not count for stage 2.
func (k *checklist) beginStage() {
	r := k.run
	for i, m := range r.members {
		r.members[i] = checkedMember{key: m.key, generation: m.generation}
		k.followRestart(&r.members[i])
	}
	next := k.newListedSeries(len(r.members), 1)
	next.turn = r.probeSeries.turn
	r.probeSeries = next
	r.open = len(r.members)
}

// followRestart switches to the new process of a member that has restarted. It is called until the baseline is taken, because the
// restart may have happened before the wait, even if this node has learned of it only now.
func (k *checklist) followRestart(m *checkedMember) {
	if e := k.livePeer(m.key); e != nil && !e.Generation().SameRun(m.generation) {
		*m = checkedMember{key: m.key, generation: e.Generation()}
	}
}

// finish marks a member as done with the current stage.
func (r *checklistRun) finish(m *checkedMember) {
	m.isDone = true
	r.open--
}

// excuse is finish for a member that is done only apart from quarantines.
func (r *checklistRun) excuse(m *checkedMember) {
	r.finish(m)
	r.isPartial = true
}

// ask sends the next question to the member at index i, unless that member is done or gone. It reports whether it has sent one.
func (k *checklist) ask(i int) bool {
	r, m := k.run, &k.run.members[i]
	if m.isDone {
		return false
	}
	if r.baseline == nil {
		k.followRestart(m)
	}
	e := k.livePeer(m.key)
	if e == nil || !e.Generation().SameRun(m.generation) {
		r.finish(m)
		r.changes = k.table.Version() // the view must show that the member is gone before the wait ends
		return false
	}
	if m.own.Key != 0 && k.table.Has(&m.own) {
		r.finish(m)
		return false
	}
	if k.views.excuses(m.key) {
		r.excuse(m)
		return false
	}
	to, ok := k.peers.route(e)
	if !ok {
		return false
	}
	d := k.openProbe(to, r.probeSeries.sequence(i, 0))
	d.envelope.Checklist = &hearsayv1.Checklist{}
	m.digest = k.table.Digest()
	if r.baseline != nil {
		k.fill(d, m)
	}
	if short := minChecklistBytes - d.envelope.Size(); short > 0 {
		d.envelope.Checklist.Padding = make([]byte, short)
	}
	k.post(d)
	k.agreement.indirect.noteQuestion(k.peers, m.key, d.envelope.Sequence, d.envelope.Checklist)
	// If the member leaves this question unanswered, another transport is tried.
	k.peers.routes.noteQuestion(m.key)
	return true
}

// fill adds the next unconfirmed versions to a question of stage 2. If they do not all fit, every second question has the bucket
// fingerprints instead, which can confirm many versions at once.
func (k *checklist) fill(d *draft, m *checkedMember) {
	budget := k.budget(d.to)
	if k.agreement.indirect.isSilent(m.key) {
		budget -= probeRequestBytes
	}
	allFit := k.addVersions(d, m, budget)
	m.askedBuckets = !allFit && !m.askedBuckets
	if m.askedBuckets {
		k.table.FillBucketFingerprints(&d.buckets, k.random.salt(), budget)
		d.envelope.Checklist.Buckets = &d.buckets
		d.envelope.Checklist.Members = nil
	}
}

// addVersions lists the versions of the baseline that a member has not confirmed, and reports whether all of them fit.
func (k *checklist) addVersions(d *draft, m *checkedMember, budget int) bool {
	list := d.envelope.Checklist
	d.measure(budget - elementOverhead)
	for i := m.next; i < len(k.run.baseline); i++ {
		v := &k.run.baseline[i]
		if m.equal.HasKey(v.Key) {
			continue
		}
		if e := k.table.Lookup(v.Key); e != nil && e.Generation() > Generation(v.Generation) {
			*v = e.MemberVersion() // a new generation may have voided forged versions, which nobody could confirm
		}
		if len(list.Members) == maxListedMembers {
			return false
		}
		if !d.tryReserve(v.Size() + elementOverhead) {
			return false
		}
		list.Members = append(list.Members, *v)
	}
	return true
}

// handleAck handles an ack if it answers a question of the run. Each answer is valid by itself, so their order does not matter.
// via has delivered the ack, and is asked for missing records. It is the member itself, or a helper.
func (k *checklist) handleAck(from, via *sender) {
	r, env := k.run, from.envelope
	if r == nil {
		return
	}
	i, _, ok := r.probeSeries.find(env.Ack)
	if !ok {
		return
	}
	m, reply := &r.members[i], env.ChecklistReply
	isFromMember := m.key == env.Sender && from.isKnownProcess && from.entry.Generation().SameRun(m.generation)
	if m.isDone || !isFromMember {
		return
	}
	isEqual := k.agrees(env.Digest) || env.Digest == m.digest
	awaitsItsView := r.baseline != nil && hasFlag(from, hearsayv1.EnvelopeFlagViewDiffers)
	switch {
	case isEqual && !awaitsItsView:
		r.finish(m)
	case isEqual && k.agreement.tally.tolerates(from):
		r.excuse(m)
	case reply == nil:
		// The ack has no reply, so only its digest could confirm anything.
	case r.baseline == nil:
		k.handleOwnVersion(via, m, reply.Own)
	default:
		hasAdvanced := r.advance(m, reply)
		hasAll := m.next == len(r.baseline)
		isTolerated := k.agreement.tally.ignoresQuarantines && reply.ShownApartFromQuarantines >= m.changes
		switch {
		case hasAll && reply.ShownChanges >= m.changes:
			r.finish(m)
		case hasAll && isTolerated:
			r.excuse(m)
		case hasAdvanced && !hasAll && r.credit > 0:
			r.credit--
			k.ask(i)
		}
	}
}

// handleIndirectAck handles an answer that a helper has passed on. It counts only for the wait, in either of its forms.
func (k *checklist) handleIndirectAck(helper *sender) {
	from := k.agreement.indirect.unwrap(k.peers, helper)
	if from != nil {
		k.agreement.tally.note(k.now, k.table, from)
		k.handleAck(from, helper)
	}
}

// handleOwnVersion handles an answer in stage 1. It keeps the first version that the member reports, since later changes are not
// part of the wait. If the member had to be asked again, gossip has not brought that version, so the node requests the record.
func (k *checklist) handleOwnVersion(from *sender, m *checkedMember, own *hearsayv1.MemberVersion) {
	switch {
	case own == nil || own.Key != m.key:
		return
	case m.own.Key == 0 || own.Generation > m.own.Generation:
		m.own = *own
	default:
		k.sync.requestRecord(from, m.key)
	}
	if k.table.Has(&m.own) {
		k.run.finish(m)
	}
}

// advance notes what a member has confirmed in stage 2, and reports whether any of it is new.
func (r *checklistRun) advance(m *checkedMember, reply *hearsayv1.ChecklistReply) bool {
	oldNext, oldEqual := m.next, m.equal
	for b := range min(len(m.equal), len(reply.EqualBuckets)) {
		m.equal[b] |= reply.EqualBuckets[b]
	}
	byKey := func(v hearsayv1.MemberVersion, key uint64) int { return cmp.Compare(v.Key, key) }
	if i, ok := slices.BinarySearchFunc(r.baseline, reply.Reached, byKey); ok {
		m.next = max(m.next, i+1)
	}
	for m.next < len(r.baseline) && m.equal.HasKey(r.baseline[m.next].Key) {
		m.next++
	}
	hasChanged := m.next != oldNext || m.equal != oldEqual
	hasAdvanced := hasChanged && oldNext < len(r.baseline)
	if hasAdvanced {
		m.changes = max(m.changes, reply.Changes)
	}
	return hasAdvanced
}

// unconfirmed returns the sorted IDs of the members that hold up the current wait, for diagnostics.
func (k *checklist) unconfirmed() (ids []string) {
	switch {
	case k.run != nil:
		for _, m := range k.run.members {
			if e := k.livePeer(m.key); e != nil && !m.isDone {
				ids = append(ids, e.ID())
			}
		}
	case k.views.convergenceAwaitedSince != Never:
		for _, e := range k.table.Peers() {
			if !k.agreement.tally.hasAgreed(e) {
				ids = append(ids, e.ID())
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// answer answers the question of another node. Reached is the last key up to which this node has all listed versions. It requests
// the first records that it lacks from the sender.
func (k *checklist) answer(from *sender) {
	list := from.envelope.Checklist
	reply := &hearsayv1.ChecklistReply{
		Own: new(k.table.Self().MemberVersion()), Changes: k.table.Version(), ShownChanges: k.views.shownTableVersion(),
		ShownApartFromQuarantines: k.views.changesApartFromQuarantines(),
	}
	if list.Buckets != nil {
		equal := k.table.EqualBuckets(list.Buckets)
		reply.EqualBuckets = equal[:]
	}
	var lacking []uint64
	for i := 0; i < len(list.Members) && len(lacking) < maxStale; i++ {
		if v := &list.Members[i]; !k.table.Has(v) {
			lacking = append(lacking, v.Key)
		} else if len(lacking) == 0 {
			reply.Reached = v.Key
		}
	}
	d := k.openAnswer(k.replyTo(from), from.envelope.Sequence)
	d.envelope.ChecklistReply = reply
	k.postTo(from, d)
	if from.isKnownProcess { // otherwise the sender may be an observer, which passes no records on
		for _, key := range lacking {
			k.sync.requestRecord(from, key)
		}
	}
}
