package membership

import (
	"math"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
	"github.com/hearsay-gossip/hearsay/internal/sendqueue"
)

// ownRecord publishes the node's own record. Other nodes can only add a verdict to it.
// If they hold a wrong verdict, an accusation or a false copy, the node publishes a
// newer record. It starts a new generation if its record was removed or a counter is
// exhausted.
//
// A node that others have declared dead returns in these steps:
//
//  1. It receives the verdict (handleRecord, override). Each envelope to a dead member has it, and members
//     contact the dead from time to time (lifecycle.reconnect).
//  2. If the verdict may be wrong, it asks others (inquire). One that no user has seen is only refuted. If no
//     member reaches its endpoints, it waits until one does (hold, reached).
//  3. It begins a returnDelay (died, or reached), and refutes. It is out now: its record is live again, with the
//     status Returning, which all views show as Dead.
//  4. At the end of the delay, it settles (agreement). With the first member that agrees, it publishes Up (step).
type ownRecord struct {
	*core
	updates   *broadcaster
	state     *stateRelay
	agreement *agreement

	// knownCounter is the greatest generation counter of this node's ID that other
	// nodes reported before the node had a record.
	knownCounter uint32
	duplicate    duplicate
	delay        returnDelay
	absence      absence
	// explainedAt is the start of the last silence that has explained a death.
	explainedAt Instant
	inquiry     inquiry
	// Until acquittedUntil, a verdict that nothing confirms needs no inquiry (acquit).
	acquittedUntil Instant
	reach          reach
}

// ownerPartOf returns the owner part of the node's record under a status.
func ownerPartOf(cfg *Config, status hearsayv1.NodeStatus) *hearsayv1.OwnerPart {
	part := &hearsayv1.OwnerPart{
		Status: status, WireMin: uint32(cfg.WireMin), WireMax: uint32(cfg.WireMax), Zone: cfg.Zone,
		Services: records.EncodeServices(cfg.Services),
	}
	for _, endpoint := range cfg.Endpoints {
		part.Endpoints = append(part.Endpoints, hearsayv1.Endpoint{
			Transport: endpoint.Network, IP: endpoint.Address.Addr().AsSlice(),
			Port: uint32(endpoint.Address.Port()), Scope: endpoint.Scope,
		})
	}
	return part
}

// begin starts a generation above the given counter and every known one. It reports
// false if the counter is exhausted.
func (o *ownRecord) begin(above uint32, status hearsayv1.NodeStatus) bool {
	counter := max(above, o.cfg.MinCounter, o.table.KnownGeneration(o.cfg.ID).Counter())
	if counter >= records.MaxCounter {
		o.stats.GenerationsExhausted++
		return false
	}
	if o.table.BeginGeneration(o.now, records.NewGeneration(counter+1, o.nonce), ownerPartOf(&o.cfg, status)) != nil {
		return false
	}
	o.duplicate, o.absence.seen, o.inquiry = duplicate{}, 0, inquiry{}
	o.reach.isCharged, o.reach.charged = o.isExcluded, 0
	o.reach.setAt = o.now
	o.state.bindOwn()
	o.changed(false)
	return true
}

// renew replaces the generation by one above the given counter and every known one. It
// reports false if the counter is exhausted.
func (o *ownRecord) renew(above uint32) bool {
	previous := o.nonce
	if o.state.own.CanContinue() {
		o.nonce = records.NextNonce(previous)
	} else {
		o.nonce = o.random.sequence()
	}
	if !o.begin(above, o.status()) {
		o.nonce = previous
		return false
	}
	o.stats.Generations++
	o.updates.broadcast(sendqueue.ID{Subject: o.key}, 0, true)
	return true
}

// status returns the status that the node publishes.
func (o *ownRecord) status() hearsayv1.NodeStatus {
	switch {
	case o.delay.isOut(), o.isExcluded && o.stage == stageUp:
		return hearsayv1.NodeStatusReturning
	case o.stage == stageUp:
		return hearsayv1.NodeStatusUp
	case o.stage == stageLeaving:
		return hearsayv1.NodeStatusLeaving
	}
	return hearsayv1.NodeStatusJoining
}

// publishStatus publishes the node's new status.
func (o *ownRecord) publishStatus() {
	if o.table.SetOwner(o.now, ownerPartOf(&o.cfg, o.status())) != nil {
		o.renew(0) // the version is exhausted
		return
	}
	o.changed(o.stage == stageLeaving)
}

// changed broadcasts a change of the node's record.
func (o *ownRecord) changed(urgent bool) {
	o.isDirty = true
	o.changedAt = o.now
	o.updates.broadcast(sendqueue.ID{Subject: o.key}, 0, urgent)
}

// handleRecord handles a received record of this node that differs from its own. The
// record is never merged.
func (o *ownRecord) handleRecord(rec *hearsayv1.NodeRecord) {
	self, g := o.table.Self(), Generation(rec.Generation)
	switch {
	case self == nil:
		o.knownCounter = max(o.knownCounter, g.Counter()) // from before a restart
	case g > self.Generation():
		o.checkDuplicate(rec)
	case !self.Live():
		// The node has left.
	case rec.Verdict == hearsayv1.VerdictRemoved:
		old := self.Generation()
		if o.renew(0) {
			o.emit(Evicted{Old: old, New: o.table.Self().Generation()})
			o.died(rec)
		}
	default:
		o.override(rec)
	}
}

// override publishes the node's record with counters above those of a received record
// of the same generation. This refutes a verdict and replaces an owner part that the
// node did not write.
func (o *ownRecord) override(rec *hearsayv1.NodeRecord) {
	self := o.table.Self()
	outranked := records.LastOutranked(records.Incarnation(rec.Incarnation), rec.Verdict)
	switch isDead := rec.Verdict != hearsayv1.VerdictNone && outranked >= self.Incarnation(); {
	case isDead && o.isUnconfirmed(rec) && o.now < o.acquittedUntil:
		o.refuteWhenReached(outranked)
	case isDead && o.isUnconfirmed(rec):
		o.inquire(outranked)
	case isDead && !o.isReached():
		o.hold(outranked, true)
	case isDead:
		o.died(rec)
		o.refute(outranked)
	case outranked > self.Incarnation():
		o.refute(outranked)
	}
	self = o.table.Self()
	if rec.Version > self.Version() || rec.Version == self.Version() && string(rec.Owner) != string(self.Owner()) {
		if o.table.RaiseOwnerVersion(o.now, rec.Version) != nil {
			o.renew(0)
			return
		}
		o.changed(true)
	}
	o.state.checkClaim(rec.StateVersion, 0)
}

// refute answers an accusation or verdict with an incarnation above the accused one
// (SWIM §4.2).
func (o *ownRecord) refute(accused records.Incarnation) {
	o.stats.Refutations++
	accused, o.inquiry = max(accused, o.inquiry.charged, o.reach.charged), inquiry{}
	o.reach.isCharged, o.reach.charged = o.isExcluded, 0
	o.health.Worsen() // it was slow to answer
	if o.table.Refute(o.now, accused) != nil {
		o.renew(0)
		return
	}
	o.changed(true)
}

// handleAccusation handles an accusation of this node. It refutes one of the present
// incarnation. The sender receives the refutation.
func (o *ownRecord) handleAccusation(a *hearsayv1.Accusation) {
	self := o.table.Self()
	if self == nil || a.Evidence <= hearsayv1.EvidenceUnspecified {
		return
	}
	g, i := Generation(a.Generation), records.Incarnation(a.Incarnation)
	if g > self.Generation() || !self.Live() {
		return
	}
	if g == self.Generation() && i >= self.Incarnation() {
		o.accused(i)
	}
	if (g < self.Generation() || i < self.Incarnation()) && !slices.Contains(o.stale, o.cfg.ID) {
		o.stale = append(o.stale, o.cfg.ID)
	}
}

// accused handles an accusation of the present incarnation.
func (o *ownRecord) accused(incarnation records.Incarnation) {
	if o.isReached() && o.delay.isOut() && !o.delay.isShortest() {
		o.delay.restart(o.now)
	}
	o.refuteWhenReached(incarnation)
}

// refuteWhenReached refutes at once if a member has lately reached this node, and otherwise when one does.
func (o *ownRecord) refuteWhenReached(charged records.Incarnation) {
	if o.isReached() {
		o.refute(charged)
	} else {
		o.hold(charged, false)
	}
}

// absence is the time in which this node is or was dead for the others.
type absence struct {
	since  Instant
	reason Absence
	// seen is the incarnation of the last return. The node has been out for all deaths in earlier ones.
	seen records.Incarnation
}

// silenceFor returns the recent silence, if it can explain a verdict. One that has explained a death explains a
// further one only after the return, and only if users have seen it. Otherwise each false verdict would double
// the delay.
func (o *ownRecord) silenceFor(verdict *hearsayv1.NodeRecord) silence {
	s := o.silences.recent(o.now)
	if s.beganAt() == o.explainedAt && (o.delay.isOut() || verdict.GoneSeconds == 0) {
		return silence{}
	}
	return s
}

// died handles a verdict of death against this node. The caller refutes it.
//
// If users of other members have seen this node as dead, these may have taken over its work, and its own
// users must see the death too. The sender says so (shownDeadFor), or a silence explains the death.
func (o *ownRecord) died(verdict *hearsayv1.NodeRecord) {
	if o.stage != stageUp || o.isExcluded {
		return
	}
	wasOut, s := o.delay.isOut(), o.silenceFor(verdict)
	last := absence{since: s.beganAt(), reason: AbsenceSilence, seen: o.absence.seen}
	switch {
	case s.length > 0 && s.isPause:
		last.reason = AbsencePause
	case s.length == 0 && (verdict.GoneSeconds == 0 || wasOut):
		return
	case s.length == 0:
		last.since, last.reason = o.now.Add(-time.Duration(verdict.GoneSeconds)*time.Second), AbsenceUnnoticed
	}
	if s.length > 0 {
		o.explainedAt = s.beganAt()
	}
	if s.length == 0 || o.isExcused() || verdict.Verdict == hearsayv1.VerdictRemoved {
		o.delay.beginShortest(o.now)
	} else {
		o.delay.begin(o.now, s)
	}
	if !wasOut {
		o.absence = last
		o.publishStatus()
	}
}

// handleOldVerdict handles a verdict of death that this node has already refuted. The node may have
// refuted it at once, because the first member that sent it did not show this node as dead.
func (o *ownRecord) handleOldVerdict(rec *hearsayv1.NodeRecord) {
	if rec.Verdict == hearsayv1.VerdictDead && rec.GoneSeconds > 0 && !o.delay.isOut() && !o.isExcluded &&
		Generation(rec.Generation) == o.table.Self().Generation() && records.Incarnation(rec.Incarnation) >= o.absence.seen {
		switch {
		case o.inquiry.endsAt == 0:
			o.died(rec)
		case o.isReached():
			o.died(rec)
			o.refute(0)
		default:
			o.hold(0, true)
		}
	}
}

// shownDeadFor returns for how many seconds the users of this node have seen a member as dead, or 0. A node
// that may be on the smaller side of a split, or that is out itself, does not claim that.
func (c *core) shownDeadFor(key uint64) uint32 {
	e := c.table.Lookup(key)
	if e == nil || e.Live() || c.isMinor || c.isolation.isOn || c.watched(key).pendingUntil != 0 || !c.hasRecord() || !c.table.Self().Status().Live() {
		return 0
	}
	return uint32(min(max(c.now.Sub(e.VerdictChangedAt())/time.Second, 1), math.MaxUint32))
}

// step replaces false copies of the node's state, and ends the return delay, when they are
// due. It returns the time of the next call.
func (o *ownRecord) step(wall time.Time) Instant {
	replaceAt, needsGeneration := o.state.replaceFalse()
	if needsGeneration {
		o.renew(0)
	}
	if o.inquiry.endsAt != 0 && o.now >= o.inquiry.endsAt {
		o.endInquiry()
	}
	if o.inquiry.endsAt != 0 {
		replaceAt = min(replaceAt, o.inquiry.endsAt)
	}
	if o.stage != stageUp || !o.delay.isOut() {
		return replaceAt
	}
	next, hasEnded := o.delay.step(o.now, o.agreement.agreedAt, o.silences.isSilent(o.now), o.isJointReturn())
	if o.delay.mustCatchUp(o.now, o.agreement.agreedAt) && !o.agreement.isAsking() {
		o.agreement.want(settlingMatches, 0)
		o.agreement.preferred = o.heard // others may have been paused together with this node
	}
	if hasEnded {
		o.absence.seen = o.table.Self().Incarnation()
		o.acquit()
		o.stats.Returns++
		o.emit(Returned{Out: o.now.Sub(o.absence.since), Reason: o.absence.reason})
		o.publishStatus()
	}
	if until, isNew := o.delay.announce(o.now); isNew {
		o.emit(ReturnDelayed{Until: wall.Add(until.Sub(o.now))})
	}
	return min(next, replaceAt)
}

// isJointReturn reports whether more than a sixteenth of all members, this node included, died and
// return together. The cause was then the network, not a single link.
func (o *ownRecord) isJointReturn() bool {
	missing := max(1, o.table.LiveCount()/16)
	for i := 0; i < o.watches.Len() && missing > 0; i++ {
		if o.watches.At(i).returnedUntil != 0 {
			missing--
		}
	}
	return missing == 0
}
