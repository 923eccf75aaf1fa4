package membership

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// ownRecord publishes the node's own record. Other nodes can only add a verdict to it.
// If they hold a wrong verdict, an accusation or a false copy, the node publishes a
// newer record. It starts a new generation if its record was removed or a counter is
// exhausted. The standing decides when the node refutes, and when it returns from the dead.
type ownRecord struct {
	base
	updates   *broadcaster
	state     *stateRelay
	agreement *agreement
	address   *addressCheck
	link      *linkCheck

	// knownCounter is the greatest generation counter of this node's ID that other
	// nodes reported before the node had a record.
	knownCounter uint32
	duplicate    duplicate
	// neededIncarnation refutes all accusations and verdicts that have arrived since the last refutation, or is 0.
	neededIncarnation uint64
	// returnedIn is the incarnation of the last return. The node has been out for all deaths in earlier ones.
	returnedIn records.Incarnation
	// explainedAt is the start of the last silence that has explained a death.
	explainedAt Instant
	// surelyLiveUntil is the end of facts.wasJustLive.
	surelyLiveUntil Instant

	// While the node is asking, it has done so since askedAt, and decides at answersDueAt.
	askedAt, answersDueAt Instant
	// While it is unreachable or out, it has been dead for the others since absentSince.
	absentSince Instant
	absence     Absence
	// The delay runs only while it is out.
	delay returnDelay
	need  returnNeed

	leaveMark leaveMark
}

// ownerPartOf returns the owner part of the node's record under a status.
func ownerPartOf(cfg *Config, status hearsayv1.NodeStatus) *hearsayv1.OwnerPart {
	part := bareOwnerPart(cfg, status)
	features := cfg.features | records.AddServices(part, cfg.Services, cfg.RecordedServices)
	if cfg.StartsUnhealthy {
		features |= records.FeatureStartsUnhealthy
	}
	records.AddFeatures(cfg.ID, part, features)
	part.Services = slices.DeleteFunc(part.Services, cfg.isWithdrawn) // last, so that the features do not depend on health
	return part
}

// bareOwnerPart returns the owner part without services and features.
func bareOwnerPart(cfg *Config, status hearsayv1.NodeStatus) *hearsayv1.OwnerPart {
	part := &hearsayv1.OwnerPart{Status: status, WireMin: uint32(cfg.WireMin), WireMax: uint32(cfg.WireMax), Zone: cfg.Zone}
	for _, endpoint := range cfg.Endpoints {
		part.Endpoints = append(part.Endpoints, hearsayv1.Endpoint{
			Transport: endpoint.Network, IP: endpoint.Address.Addr().AsSlice(),
			Port: uint32(endpoint.Address.Port()), Scope: endpoint.Scope,
		})
	}
	return part
}

// noteKnown notes a generation of this node's ID that another node knows.
func (o *ownRecord) noteKnown(g Generation) { o.knownCounter = max(o.knownCounter, g.Counter()) }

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
	o.duplicate, o.returnedIn, o.neededIncarnation = duplicate{}, 0, 0
	o.address.noteGeneration()
	o.apply(onNewGeneration, nil)
	o.state.bindOwn()
	o.changed(false)
	return true
}

// adopt continues the generation that the table has for this node.
func (o *ownRecord) adopt() {
	o.nonce = o.table.Self().Generation().Nonce()
	o.state.bindOwn()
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
	case o.selfState == selfReturning, o.selfState == selfUnreachable && o.stage == stageUp:
		return hearsayv1.NodeStatusReturning
	case o.stage == stageUp:
		return hearsayv1.NodeStatusUp
	case o.stage == stageLeaving && o.leaveMark.isUnfinished:
		return hearsayv1.NodeStatusLeavingUnfinished
	case o.stage == stageLeaving:
		return hearsayv1.NodeStatusLeaving
	}
	return hearsayv1.NodeStatusJoining
}

// publishStatus publishes the node's owner part with its present status.
func (o *ownRecord) publishStatus() {
	if o.table.SetOwner(o.now, ownerPartOf(&o.cfg, o.status())) != nil {
		o.renew(0) // the version is exhausted; Config.Validate has checked the size
		return
	}
	o.changed(o.stage == stageLeaving)
}

// changed broadcasts a change of the node's record.
func (o *ownRecord) changed(urgent bool) {
	o.backlog.add(false)
	o.noteChange()
	o.updates.broadcast(sendqueue.ID{Subject: o.key}, 0, urgent)
}

// handleRecord handles a received record of this node that differs from its own. The
// record is never merged.
func (o *ownRecord) handleRecord(rec *hearsayv1.NodeRecord) {
	self, g := o.table.Self(), Generation(rec.Generation)
	switch {
	case self == nil:
		o.noteKnown(g) // from before a restart
	case g > self.Generation():
		o.checkDuplicate(rec)
	case !self.Live():
		// The node has left.
	case rec.Verdict == hearsayv1.VerdictRemoved:
		old := self.Generation()
		if o.renew(0) {
			o.emit(Evicted{Old: old, New: o.table.Self().Generation()})
			if o.stage == stageUp {
				o.apply(onRemoval, rec)
			}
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
	isDead := rec.Verdict != hearsayv1.VerdictNone && outranked >= self.Incarnation()
	if isDead && o.stage == stageUp {
		o.requireRefutation(outranked, onVerdict, rec)
	} else if isDead || outranked > self.Incarnation() {
		o.requireRefutation(outranked, onFalseRecord, nil)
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

// requireRefutation notes that the next refutation must be above an incarnation, and applies a trigger.
func (o *ownRecord) requireRefutation(accused records.Incarnation, on trigger, verdict *hearsayv1.NodeRecord) {
	o.neededIncarnation = max(o.neededIncarnation, uint64(accused)+1)
	o.apply(on, verdict)
}

// refute answers all accusations and verdicts with a greater incarnation (SWIM §4.2).
func (o *ownRecord) refute() {
	o.stats.Refutations++
	o.health.Worsen() // it was slow to answer
	accused := records.Incarnation(max(o.neededIncarnation, 1) - 1)
	o.neededIncarnation = 0
	if o.table.Refute(o.now, accused) != nil {
		o.renew(0)
		return
	}
	o.changed(true)
}

// handleAccusation handles an accusation of this node. It refutes one of the present
// incarnation. It reports whether the accusation is outdated: the sender then receives the node's record.
func (o *ownRecord) handleAccusation(a *hearsayv1.Accusation) (isStale bool) {
	self := o.table.Self()
	g, i := Generation(a.Generation), records.Incarnation(a.Incarnation)
	if self == nil || a.Evidence <= hearsayv1.EvidenceUnspecified || g > self.Generation() || !self.Live() {
		return false
	}
	if g == self.Generation() && i >= self.Incarnation() {
		o.requireRefutation(i, onAccusation, nil)
	}
	return g < self.Generation() || i < self.Incarnation()
}

// probed handles the proof that a member reaches this node. Nearly each probe finds it live and not accused.
func (o *ownRecord) probed() {
	if o.selfState != selfLive || o.neededIncarnation > 0 {
		o.apply(onProbe, nil)
	}
}

// silenceFor returns the recent silence, if it can explain a verdict. One that has explained a death explains a
// further one only after the return, and only if users have seen it. Otherwise each false verdict would start
// the delay again.
func (o *ownRecord) silenceFor(verdict *hearsayv1.NodeRecord) silence {
	s := o.silences.recent(o.now)
	if s.beganAt() == o.explainedAt && (o.selfState == selfReturning || verdict.GoneSeconds == 0) {
		return silence{}
	}
	return s
}

// isDeathExcusable reports whether new endpoints explain a death, or the load of many joining nodes. Neither is a
// reason for a long delay. Config.QuickReturn excuses each death.
func (o *ownRecord) isDeathExcusable() bool {
	return o.cfg.QuickReturn || o.address.isNew() || !o.pace.IsEvidence(pace.OfOwnFault)
}

// askedMembers is the number of live members, and of dead ones, that are asked about a verdict. After a split, the
// dead ones know the answer.
const askedMembers = 3

// askMembers probes some members. The ack of one that holds a verdict against this node has that verdict.
func (o *ownRecord) askMembers() {
	o.askedAt = o.now
	asked, gone := slices.Clone(o.peers.pickPeers(askedMembers, nil)), o.table.Gone()
	for i := range min(askedMembers, len(gone)) {
		asked = append(asked, gone[len(gone)-1-i]) // the last ones died last
	}
	for _, e := range asked {
		if e.Verdict() != hearsayv1.VerdictRemoved {
			o.updates.greet(e)
		}
	}
}

// beginAbsence publishes that the node is dead for its users, and notes since when and why.
func (o *ownRecord) beginAbsence(cause silence, verdict *hearsayv1.NodeRecord) {
	switch {
	case o.selfState == selfUnreachable:
		o.absentSince, o.absence = o.now, AbsenceUnreachable
	case o.link.state == linkLossy:
		o.absentSince, o.absence = o.now, AbsencePacketLoss
	case cause.length == 0:
		o.absentSince, o.absence = o.now.Add(-time.Duration(verdict.GoneSeconds)*time.Second), AbsenceUnnoticed
	case cause.isPause:
		o.absentSince, o.absence = cause.beganAt(), AbsencePause
	default:
		o.absentSince, o.absence = cause.beganAt(), AbsenceSilence
	}
	o.delay.announced = 0
	o.hints.isReturnNeeded = false
	o.publishStatus()
}

// endAbsence publishes that the node has returned.
func (o *ownRecord) endAbsence() {
	o.returnedIn = o.table.Self().Incarnation()
	o.delay.end(o.now)
	o.stats.Returns++
	o.emit(Returned{Out: o.now.Sub(o.absentSince), Reason: o.absence})
	o.publishStatus()
}

// handleOldVerdict handles a verdict of death that this node has already refuted. The node may have
// refuted it at once, because the first member that sent it did not show this node as dead.
func (o *ownRecord) handleOldVerdict(rec *hearsayv1.NodeRecord) {
	if o.stage == stageUp && rec.Verdict == hearsayv1.VerdictDead && Generation(rec.Generation) == o.table.Self().Generation() &&
		records.Incarnation(rec.Incarnation) >= o.returnedIn {
		o.apply(onRefutedVerdict, rec)
	}
}

// step replaces false copies of the node's state, and ends the return delay, when they are
// due. It returns the time of the next call.
func (o *ownRecord) step(wall time.Time) Instant {
	replaceAt, needsGeneration := o.state.replaceFalse()
	if needsGeneration {
		o.renew(0)
	}
	return min(replaceAt, o.stepSelfState(wall))
}

// isJointReturn reports whether more than a sixteenth of all members, this node included, died and
// return together. The cause was then the network, not a single link.
func (o *ownRecord) isJointReturn() bool {
	missing := max(1, o.table.LiveCount()/16)
	for i := 0; i < o.trackedMembers.Len() && missing > 0; i++ {
		if o.trackedMembers.At(i).returnedUntil != 0 {
			missing--
		}
	}
	return missing == 0
}
