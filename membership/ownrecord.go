package membership

import (
	"math"
	"net/netip"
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
	accused, o.inquiry = max(accused, o.inquiry.charged), inquiry{}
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
	if o.stage != stageUp {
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
		o.died(rec)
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

// The limits of the return delay, in periods.
const (
	// The first delay is twice the silence, from minReturnDelay to maxReturnDelay.
	minReturnDelay = 15
	maxReturnDelay = 30
	// A silence of splitSilence or more was probably caused by a split, not by the node's
	// link. The first delay is then splitReturnDelay.
	splitSilence     = 40
	splitReturnDelay = 5
	// The next delays are 2, 4, 8 and 16 times maxReturnDelay. The count starts again
	// after returnMemory without a death.
	maxDoublings = 4
	returnMemory = 600
)

// returnDelay delays the return of this node after other members declared it dead. During the
// delay the node is out: it takes part in the protocol and publishes the status Returning,
// which all nodes show as Dead. Otherwise a node with a bad link would appear and disappear
// again and again.
//
// In the last half period of each delay, the node catches up, so that it knows which members have taken over its
// work. It stays out until a member has the same table and replicated state, or the agreement gives up.
//
// A wrong verdict, which no member has shown to its users, causes no delay.
type returnDelay struct {
	period time.Duration
	// diedAt is the time of the last death that counts. liveAt is the end of the delay, or 0
	// if the node is not out.
	diedAt, liveAt Instant
	length         time.Duration
	// count is the number of deaths. It is void after countUntil.
	count      int
	countUntil Instant
	// announced is the end of the delay that users know.
	announced Instant
}

// isOut reports whether the node is out.
func (d *returnDelay) isOut() bool { return d.liveAt != 0 }

// catchUpTime is the least duration of each delay.
func (d *returnDelay) catchUpTime() time.Duration { return d.period / 2 }

// isShortest reports whether the delay is only for catching up.
func (d *returnDelay) isShortest() bool { return d.length <= d.catchUpTime() }

// begin starts a delay after a death that a silence explains. A node returns after its first pause as
// soon as it has caught up.
func (d *returnDelay) begin(now Instant, s silence) {
	if s.length == 0 {
		return
	}
	if now >= d.countUntil {
		d.count = 0
	}
	switch {
	case d.count > 0:
		d.length = maxReturnDelay << d.count * d.period
	case s.isPause:
		d.length = d.catchUpTime()
	case s.length >= splitSilence*d.period:
		d.length = splitReturnDelay * d.period
	default:
		d.length = min(max(2*s.length, minReturnDelay*d.period), maxReturnDelay*d.period)
	}
	d.count = min(d.count+1, maxDoublings)
	d.diedAt = now
	d.restart(now)
}

// restart starts the delay again, because the node was accused. The delay ends after the
// longest delay: accusations must not keep the node out for ever.
func (d *returnDelay) restart(now Instant) {
	longest := maxReturnDelay << maxDoublings * d.period
	d.liveAt = min(now.Add(d.length), d.diedAt.Add(longest))
	d.countUntil = d.liveAt.Add(returnMemory * d.period)
}

// beginShortest starts the shortest delay after a death that a new address explains, or none that the node
// knows. It does not count.
func (d *returnDelay) beginShortest(now Instant) {
	d.diedAt, d.length = now, d.catchUpTime()
	d.restart(now)
}

// mustCatchUp reports whether the last part of the delay has begun, and no member has agreed with this node in it.
func (d *returnDelay) mustCatchUp(now, agreedAt Instant) bool {
	from := d.liveAt.Add(-d.catchUpTime())
	return d.isOut() && now >= from && agreedAt <= from
}

// step ends the delay when it is due and the node has caught up, and reports whether it did. isSilent:
// no other member answers this node, so the delay starts again. isJoint: many members
// return together. It returns the time of the next call.
func (d *returnDelay) step(now, agreedAt Instant, isSilent, isJoint bool) (next Instant, hasEnded bool) {
	switch {
	case !d.isOut():
		return Never, false
	case isSilent:
		d.diedAt = now
		d.restart(now)
	case isJoint:
		d.liveAt, d.count = min(d.liveAt, max(now, d.diedAt.Add(d.catchUpTime()))), 0
	}
	switch {
	case now < d.liveAt.Add(-d.catchUpTime()):
		return d.liveAt.Add(-d.catchUpTime()), false
	case now < d.liveAt:
		return d.liveAt, false
	case d.mustCatchUp(now, agreedAt):
		return Never, false
	}
	d.liveAt, d.announced = 0, 0
	return Never, true
}

// announce returns the end of the delay, and reports whether users must learn it: the delay is
// new, or it did not end when they expected it.
func (d *returnDelay) announce(now Instant) (until Instant, isNew bool) {
	if !d.isOut() || now < d.announced || now >= d.liveAt || d.isShortest() {
		return 0, false
	}
	d.announced = d.liveAt
	return d.liveAt, true
}

// silenceMemory is the number of periods in which a death that follows a silence is explained
// by it.
const silenceMemory = 60

// silences records when other members answered this node. A silence is a time without an answer
// that is at least as long as the pause tolerance. The others may then have declared this node
// dead.
type silences struct {
	tolerance, period time.Duration
	// answeredAt is the time of the last answer to a probe of this node.
	answeredAt Instant
	// pausedFor is the part of the time since then in which the process did not run.
	pausedFor time.Duration
	// last is the last silence that has ended.
	last silence
}

// silence is the zero value if there was none.
type silence struct {
	length  time.Duration
	endedAt Instant
	// isPause: the process did not run, and its links may be good.
	isPause bool
}

// beganAt returns the time of the last answer before the silence.
func (s silence) beganAt() Instant { return s.endedAt.Add(-s.length) }

// idle records the time between two inputs. A process that runs has an input in each period.
func (k *silences) idle(d time.Duration) {
	if d >= k.tolerance {
		k.pausedFor += d
	}
}

// answered ends a silence. The first call is for the start of the node, which no silence precedes.
func (k *silences) answered(now Instant) {
	if s := k.current(now); s.length > 0 && k.answeredAt != 0 {
		k.last = s
	}
	k.answeredAt, k.pausedFor = now, 0
}

// current returns the silence that has not ended.
func (k *silences) current(now Instant) silence {
	length := now.Sub(k.answeredAt)
	if length < k.tolerance {
		return silence{}
	}
	return silence{length, now, length-k.pausedFor < k.tolerance}
}

// isSilent reports whether a silence has not ended.
func (k *silences) isSilent(now Instant) bool { return k.current(now).length > 0 }

// recent returns the present silence, or the last one if it has ended a moment ago.
func (k *silences) recent(now Instant) silence {
	if s := k.current(now); s.length > 0 {
		return s
	}
	if now.Sub(k.last.endedAt) > silenceMemory*k.period {
		return silence{}
	}
	return k.last
}

// reach finds out whether other members reach this node at its endpoints. A probe of any member
// proves it. Answers to the node's own messages do not: they go to the source of these messages.
//
// An accusation says that the node does not answer at its endpoints. If no probe has arrived lately,
// this may be true, so the node asks members to probe it, and refutes when one has done so. A node
// with a wrong address is therefore dead once, and stays dead until a member reaches it. Otherwise it
// would refute each verdict, and return and die without end.
type reach struct {
	// setAt is the time at which the generation began or the endpoints were set. hasMoved: there were others before.
	setAt    Instant
	hasMoved bool
	// reachedAt is the time of the last proof that a member reaches the endpoints, or 0. unprobedSince
	// is since when there was none although there are other members.
	reachedAt, unprobedSince Instant
	// attempts is the number of requests in the current check, and sequence the sequence of all of
	// them. nextAt is the time of the next one, or Never if the node has no doubt.
	attempts int
	sequence uint32
	nextAt   Instant
	// beganAt is when the check began.
	beganAt Instant
	// isAnswered: a member has replied to a request of this check, so it did not reach the endpoints.
	isAnswered bool
	// isUnreached: a check has ended without a probe.
	isUnreached bool
	// isCharged: the node must refute charged when it is reached.
	isCharged bool
	charged   records.Incarnation
}

const (
	// Members may still probe earlier endpoints for knownPeriods after new ones were set.
	knownPeriods = 2
	// A death is explained by new endpoints if they were set within movedPeriods before.
	movedPeriods = 5
	// A node that is not accused has a doubt after unprobedPeriods without a probe.
	unprobedPeriods = 10
	// A check takes half a period for each of reachAttempts. The next one begins recheckPeriods later.
	reachAttempts  = 3
	recheckPeriods = 60
	// reachHelpers members are asked in each attempt.
	reachHelpers = 3
)

// Reach describes how other members reach a node.
type Reach struct {
	// Peer is the source address of the last envelope of a live member, or the zero value.
	Peer netip.AddrPort
	// Observed is the node's address as the last answering seed or member saw it, and the network.
	Observed Endpoint
	// Reached: a member has reached this node at its endpoints.
	Reached bool
	// Unreached: members answer this node, but none of them reaches it at its endpoints.
	Unreached bool
}

// Reach returns how other members reach this node. If they do not, the driver can look for other
// endpoints and call SetEndpoints.
func (c *Coordinator) Reach() Reach {
	return Reach{Peer: c.heard.address, Observed: c.lifecycle.joining.observed, Reached: c.own.reach.reachedAt != 0, Unreached: c.own.reach.isUnreached}
}

// isReached reports whether the node may refute a charge at once. Nobody dies within the pause
// tolerance after the last probe that arrived, so an earlier verdict is wrong. After a silence, the node
// cannot know whether members reach it, and the return delay applies.
func (o *ownRecord) isReached() bool {
	r := &o.reach
	return o.stage != stageUp || o.silences.recent(o.now).length > 0 ||
		r.reachedAt != 0 && o.now.Sub(r.reachedAt) < o.cfg.PauseTolerance
}

// hold keeps a charge until a member reaches the node. After a verdict of death, the node is
// excluded until then.
func (o *ownRecord) hold(charged records.Incarnation, isDead bool) {
	o.reach.isCharged, o.reach.charged = true, max(o.reach.charged, charged)
	if isDead && !o.isExcluded {
		o.isExcluded = true
		o.absence.since, o.absence.reason = o.now, AbsenceUnreachable
		o.publishStatus()
	}
	o.checkReach()
}

// checkReach begins a check, unless there is one.
func (o *ownRecord) checkReach() {
	if o.reach.nextAt == Never && o.hasRecord() && o.stage == stageUp {
		o.reach.attempts, o.reach.nextAt, o.reach.sequence = 0, o.now, o.random.sequence()
		o.reach.beganAt, o.reach.isAnswered = o.now, false
	}
}

// probed handles a probe of another member, which proves that it reaches this node. It may have been
// sent to earlier endpoints.
func (o *ownRecord) probed() {
	if o.now.Sub(o.reach.setAt) >= knownPeriods*o.cfg.ProbeInterval {
		o.reached()
	}
}

// handleProbeReply handles the reply of a member that was asked to probe this node.
func (o *ownRecord) handleProbeReply(reply *hearsayv1.ProbeReply) {
	if reply.Target != o.key || reply.Sequence == 0 || reply.Sequence != o.reach.sequence {
		return
	}
	o.reach.isAnswered = true
	if reply.Result == hearsayv1.ProbeResultAck && reply.Generation == o.nonce {
		o.reached()
	}
}

// reached ends the doubt, and the node answers the charges against it. It returns soon after its
// first death and at a new address, and otherwise later.
func (o *ownRecord) reached() {
	r := o.reach
	o.reach = reach{setAt: r.setAt, hasMoved: r.hasMoved, reachedAt: o.now, unprobedSince: o.now, nextAt: Never}
	if !r.isCharged {
		return
	}
	wasExcluded := o.isExcluded
	o.isExcluded = false
	if wasExcluded && o.isExcused() {
		o.delay.beginShortest(o.now)
	} else if wasExcluded {
		o.delay.begin(o.now, silence{length: o.cfg.PauseTolerance, endedAt: o.now, isPause: true})
	}
	o.refute(r.charged)
}

// isExcused reports whether new endpoints explain a death, or the load of many joining nodes. Neither is a
// reason to stay out.
func (o *ownRecord) isExcused() bool {
	return o.reach.hasMoved && o.now.Sub(o.reach.setAt) < movedPeriods*o.cfg.ProbeInterval || o.now < o.load.busyUntil
}

// moved begins a check of new endpoints.
func (o *ownRecord) moved() {
	o.reach = reach{
		setAt: o.now, hasMoved: true, unprobedSince: o.now, nextAt: Never, isCharged: o.reach.isCharged, charged: o.reach.charged,
	}
	if o.delay.isOut() {
		o.delay.beginShortest(o.now)
	}
	o.checkReach()
}

// stepReach does the due work of a check. It returns the time of the next call, and whether the
// check has ended without a probe.
func (o *ownRecord) stepReach() (next Instant, isUnreached bool) {
	r := &o.reach
	switch {
	case o.now < r.nextAt:
	case len(o.table.Peers()) == 0: // nobody is left that could reach the node
		r.attempts, r.nextAt = 0, Never
	case o.silences.isSilent(o.now) && !r.isAnswered || r.attempts == reachAttempts && o.heardAt < r.beganAt:
		// There is no answer either, which proves nothing. But members must learn a new address, and
		// if all members have the same wrong one, they answer nothing but these requests.
		r.attempts, r.nextAt, r.beganAt = 0, o.now.Add(o.cfg.ProbeInterval), o.now
		if r.reachedAt == 0 {
			o.requestProbes()
		}
	case r.attempts < reachAttempts:
		r.attempts++
		r.nextAt = o.now.Add(o.cfg.ProbeInterval / 2)
		o.requestProbes()
	default:
		r.attempts, r.nextAt = 0, o.afterPeriods(recheckPeriods)
		r.beganAt, r.isAnswered = r.nextAt, false
		r.isUnreached, r.reachedAt = true, 0
		return r.nextAt, true
	}
	return r.nextAt, false
}

// requestProbes asks members to probe this node. The request is that for an indirect probe of
// another member. It contains the node's record, so that the members know its endpoints.
func (o *ownRecord) requestProbes() {
	self := o.table.Self()
	for _, to := range o.helpers() {
		d := o.open(to)
		d.probeRequest = hearsayv1.ProbeRequest{
			Target: o.key, Generation: uint64(self.Generation()), Incarnation: uint32(self.Incarnation()),
			Sequence: o.reach.sequence, TimeoutMicros: uint32(o.rtt.Timeout().Microseconds()),
		}
		d.envelope.ProbeRequest = &d.probeRequest
		d.measure(o.cfg.DatagramBudget)
		rec := self.Record()
		d.addRecord(&rec)
		o.post(d)
	}
}

// helpers returns the member that this node heard last, at the source of its envelope, and random
// others at their endpoints.
func (c *core) helpers() []destination {
	found := make([]destination, 0, reachHelpers)
	if c.heard.address.IsValid() {
		found = append(found, c.heard)
	}
	for _, e := range c.pickPeers(reachHelpers, func(e *records.Entry) bool { return !e.Live() || e.Accused() || e.Key() == c.heard.key }) {
		if to, ok := c.route(e); ok && len(found) < reachHelpers {
			found = append(found, to)
		}
	}
	return found
}

// checkUnprobed begins a check if no member has probed this node for long.
func (o *ownRecord) checkUnprobed() {
	if o.stage != stageUp || len(o.table.Peers()) == 0 {
		o.reach.unprobedSince = o.now
	}
	if o.now.Sub(o.reach.unprobedSince) >= unprobedPeriods*o.cfg.ProbeInterval {
		o.checkReach()
	}
}

// observe asks members for the address from which they receive this node's messages.
func (c *Coordinator) observe() {
	addresses := make([]netip.AddrPort, 0, reachHelpers)
	for _, to := range c.helpers() {
		addresses = append(addresses, to.address)
	}
	c.Rejoin(c.now, addresses)
}

// duplicate is a generation of this node's ID, which another node reported. It is either
// from before a restart of this node, or of another process with the same ID. The node
// probes its address to find out.
//
// If another process answers, the process that was first to join keeps the ID, unless the
// other one had Config.Takeover. Two processes can also join on both sides of a split, or
// through seeds that do not know the ID. Then the greater generation keeps the ID.
type duplicate struct {
	// generation is 0 if there is no duplicate.
	generation Generation
	to         destination
	// sequence is the sequence of all probes, and attempts their number.
	sequence uint32
	attempts int
	// answers is the number of answers without a verified identity.
	answers int
}

// duplicatePeers is the number of members whose records a duplicate receives.
const duplicatePeers = 3

// duplicateAnswers is the number of answers after which this node stops, if the transport does
// not verify identities. Any holder of the cluster's key can then forge an answer. If the answers
// end earlier, this node keeps the ID.
const duplicateAnswers = 3

// maxDuplicateProbes returns the number of probes without an answer after which the
// duplicate is from before a restart. They take as long as the pause tolerance.
func (o *ownRecord) maxDuplicateProbes() int {
	return int(o.cfg.PauseTolerance/o.cfg.ProbeInterval) + 1
}

// checkDuplicate handles a record of this node's ID with a greater generation. If the
// record is dead or has this node's address, it is from before a restart, and the node
// starts a greater generation. Otherwise the node probes the address.
func (o *ownRecord) checkDuplicate(rec *hearsayv1.NodeRecord) {
	g := Generation(rec.Generation)
	if g == o.duplicate.generation {
		return
	}
	candidate, err := o.table.Candidate(rec)
	if err != nil {
		return
	}
	if rec.Verdict != hearsayv1.VerdictNone {
		o.renew(g.Counter())
		return
	}
	to, ok := o.route(candidate)
	if !ok || o.cfg.ownAddress(to.address) {
		o.renew(g.Counter())
		return
	}
	o.probeDuplicate(g, to)
}

// probeDuplicate probes the process of a generation.
func (o *ownRecord) probeDuplicate(g Generation, to destination) {
	d := &o.duplicate
	if d.generation != g {
		*d = duplicate{generation: g, to: to, sequence: o.random.sequence()}
	}
	d.attempts++
	probe := o.open(d.to)
	probe.envelope.Probe, probe.envelope.Sequence = o.key, d.sequence
	// If this node stops, the duplicate may know no other member.
	probe.measure(o.cfg.DatagramBudget)
	for _, e := range o.pickPeers(duplicatePeers, nil) {
		rec := e.Record()
		probe.addRecord(&rec)
	}
	o.post(probe)
}

// stepDuplicate probes a duplicate again, once per period. After the last probe without
// an answer the node starts a greater generation. Before the node has a record, the
// lifecycle probes.
func (o *ownRecord) stepDuplicate() {
	d := &o.duplicate
	switch {
	case d.generation == 0 || !o.hasRecord():
	case d.attempts > o.maxDuplicateProbes():
		above := d.generation.Counter()
		*d = duplicate{}
		o.renew(above)
	default:
		o.probeDuplicate(d.generation, d.to)
	}
}

// handleDuplicateAck stops this node if the envelope is the answer of a duplicate.
func (o *ownRecord) handleDuplicateAck(from *sender) {
	d, env := &o.duplicate, from.envelope
	if d.generation == 0 || env.Sender != o.key || env.Ack != d.sequence || env.Generation != d.generation.Nonce() {
		return
	}
	if d.answers++; from.in.Identity == "" && d.answers < duplicateAnswers && o.hasRecord() {
		d.attempts = 0
		return
	}
	o.emit(Superseded{Generation: d.generation, Address: from.in.Source})
	o.stage = stageStopped
}
