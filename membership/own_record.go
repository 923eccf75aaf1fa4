package membership

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// ownRecord publishes this node's own record, and defends it against what other nodes say.
//
// Others can accuse the node (gossip that they suspect it), attach a verdict to its record (dead or removed), or hold a
// false copy of the record. The node never merges any of that. It publishes a record that wins instead, by raising one of
// three counters:
//
//   - The incarnation refutes accusations and a verdict of death.
//   - The version replaces the owner part, which is what only the node itself may write: status, endpoints, zone and services.
//   - The generation replaces everything. It is needed after a removal, or when another counter is exhausted. A generation
//     consists of a counter and a random nonce.
//
// The coordinator passes in each record and accusation about this node. This file turns them into triggers for the state
// machine in own_selfstate.go, which decides when to refute and when to return from the dead, and carries out its actions.
type ownRecord struct {
	base
	// updates gossips each change of the record.
	updates *broadcaster
	// state has this node's member state, which must be bound to each new generation.
	state *stateRelay
	// agreement compares tables with other members, so that the node catches up before it returns.
	agreement *agreement
	// address tells whether members reach this node's endpoints.
	address *addressCheck
	// link tells whether this node's link loses most packets.
	link *linkCheck

	// knownCounter is the greatest generation counter for this node's ID that others have reported before it had a record, or 0.
	knownCounter uint32
	// duplicate is the check for another running process with this node's ID.
	duplicate duplicate
	// neededIncarnation is the least incarnation that refutes all that has arrived since the last refutation, or 0 if nothing
	// has.
	neededIncarnation uint64
	// returnedIn is the incarnation in which the node last returned from the dead. That return has settled all verdicts against
	// earlier incarnations.
	returnedIn records.Incarnation
	// explainedAt is the start of the last silence (detect_silence.go) that was taken as the cause of a death: see silenceFor.
	explainedAt Instant
	// surelyLiveUntil is one pause tolerance after the node last made sure that it is live. No real death can come earlier.
	surelyLiveUntil Instant

	// askedAt is when the node last entered the state selfAsking.
	askedAt Instant
	// answersDueAt is when a node in the state selfAsking stops waiting for responses.
	answersDueAt Instant
	// absentSince is since when the other members have had to do without this node, for Returned.Out. It is valid in the states
	// selfUnreachable and selfReturning.
	absentSince Instant
	// absence is the cause of the current absence, for Returned.Reason.
	absence Absence
	// delay determines how long the state selfReturning lasts.
	delay returnDelay
	// need tells whether a member cannot wait for the end of the delay.
	need returnNeed

	// leaveMark selects the status that the node publishes when it leaves.
	leaveMark leaveMark
}

// ownerPartOf returns the owner part for a configuration and a status. Its features are bits that tell others what the node
// supports.
func ownerPartOf(cfg *Config, status hearsayv1.NodeStatus) *hearsayv1.OwnerPart {
	part := bareOwnerPart(cfg, status)
	features := cfg.features | records.AddServices(part, cfg.Services, cfg.recordedServices)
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

// beginGeneration starts a generation above the given counter and every known one. It reports
// false if the counter is exhausted.
func (o *ownRecord) beginGeneration(above uint32, status hearsayv1.NodeStatus) bool {
	counter := max(above, o.cfg.MinCounter, o.table.KnownGeneration(o.cfg.ID).Counter())
	if counter >= records.MaxCounter {
		o.stats.GenerationsExhausted++
		return false
	}
	if o.table.BeginGeneration(o.now, records.NewGeneration(counter+1, o.nonce), ownerPartOf(&o.cfg, status)) != nil {
		return false
	}
	o.duplicate = duplicate{}
	o.returnedIn = 0
	o.neededIncarnation = 0
	o.address.noteGeneration()
	o.apply(onNewGeneration, nil)
	o.state.bindOwn()
	o.changed(false)
	return true
}

// adopt continues the generation that an imported snapshot has for this node (Coordinator.Import).
func (o *ownRecord) adopt() {
	o.nonce = o.table.Self().Generation().Nonce()
	o.state.bindOwn()
}

// renewGeneration replaces the generation by one above the given counter and every known one. It
// reports false if the counter is exhausted. Callers that have no particular counter to exceed pass 0.
func (o *ownRecord) renewGeneration(above uint32) bool {
	previous := o.nonce
	if o.state.own.CanContinue() {
		// By this nonce, members recognise that the member state of the previous generation still applies.
		o.nonce = records.NextNonce(previous)
	} else {
		o.nonce = o.random.sequence()
	}
	if !o.beginGeneration(above, o.status()) {
		o.nonce = previous
		return false
	}
	o.stats.Generations++
	o.updates.broadcast(sendqueue.ID{Subject: o.key}, 0, true)
	return true
}

func (o *ownRecord) status() hearsayv1.NodeStatus {
	switch {
	case o.selfState == selfReturning, o.selfState == selfUnreachable && o.stage == stageUp:
		return hearsayv1.NodeStatusReturning
	case o.stage == stageUp:
		return hearsayv1.NodeStatusUp
	case o.stage == stageLeaving && o.leaveMark.isUnfinished:
		return hearsayv1.NodeStatusLeavingUnfinished
	case o.stage == stageLeaving && o.leaveMark.keepsState:
		return hearsayv1.NodeStatusLeavingWithState
	case o.stage == stageLeaving:
		return hearsayv1.NodeStatusLeaving
	}
	return hearsayv1.NodeStatusJoining
}

// publishStatus publishes the node's owner part with its present status.
func (o *ownRecord) publishStatus() {
	if o.table.SetOwner(o.now, ownerPartOf(&o.cfg, o.status())) != nil {
		o.renewGeneration(0) // the version is exhausted; Config.Validate has checked the size
		return
	}
	o.changed(o.stage == stageLeaving)
}

// changed gossips a change of the node's record, and has the next view show it. urgent is passed on to broadcaster.broadcast.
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
		if o.renewGeneration(0) {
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
	// A verdict reaches beyond its own incarnation.
	outranked := records.LastOutranked(records.Incarnation(rec.Incarnation), rec.Verdict)
	isDead := rec.Verdict != hearsayv1.VerdictNone && outranked >= self.Incarnation()
	if isDead && o.stage == stageUp {
		o.requireRefutation(outranked, onVerdict, rec)
	} else if isDead || outranked > self.Incarnation() {
		o.requireRefutation(outranked, onFalseRecord, nil)
	}
	self = o.table.Self()
	isConflicting := rec.Version == self.Version() && string(rec.Owner) != string(self.Owner())
	if rec.Version > self.Version() || isConflicting {
		if o.table.RaiseOwnerVersion(o.now, rec.Version) != nil {
			o.renewGeneration(0)
			return
		}
		o.changed(true)
	}
	// The record may also claim a version of this node's member state that the node has never written.
	o.state.checkClaim(rec.StateVersion, 0)
}

// requireRefutation records that the next refutation must exceed the incarnation accused, and lets the state machine decide when
// to refute. on and verdict are passed on to apply.
func (o *ownRecord) requireRefutation(accused records.Incarnation, on trigger, verdict *hearsayv1.NodeRecord) {
	o.neededIncarnation = max(o.neededIncarnation, uint64(accused)+1)
	o.apply(on, verdict)
}

// refute answers all accusations and verdicts with a greater incarnation (SWIM §4.2).
func (o *ownRecord) refute() {
	o.stats.Refutations++
	o.health.Worsen() // being accused suggests that this node was slow to respond
	accused := records.Incarnation(max(o.neededIncarnation, 1) - 1)
	o.neededIncarnation = 0
	if o.table.Refute(o.now, accused) != nil {
		o.renewGeneration(0)
		return
	}
	o.changed(true)
}

// handleAccusation handles an accusation of this node. It refutes one of the present
// incarnation. It reports whether the accusation is outdated: the sender then receives the node's record.
func (o *ownRecord) handleAccusation(a *hearsayv1.Accusation) (isStale bool) {
	self := o.table.Self()
	g, i := Generation(a.Generation), records.Incarnation(a.Incarnation)
	isMember := self != nil && self.Live()
	if !isMember || a.Evidence <= hearsayv1.EvidenceUnspecified || g > self.Generation() {
		return false
	}
	if g == self.Generation() && i >= self.Incarnation() {
		o.requireRefutation(i, onAccusation, nil)
	}
	return g < self.Generation() || i < self.Incarnation()
}

// probed handles a proof that members reach this node's endpoints. It runs for each incoming probe, so it skips the state machine
// in the usual case that there is nothing to refute.
func (o *ownRecord) probed() {
	if o.selfState != selfLive || o.neededIncarnation > 0 {
		o.apply(onProbe, nil)
	}
}

// silenceFor returns the recent time without responses that explains a verdict, or the zero value.
//
// A silence that has explained one death explains another only if the node has returned since, and the verdict says that an
// application has seen the new death (GoneSeconds). Otherwise each false verdict would start the return delay again.
func (o *ownRecord) silenceFor(verdict *hearsayv1.NodeRecord) silence {
	s := o.silences.recent(o.now)
	isNewVisibleDeath := o.selfState != selfReturning && verdict.GoneSeconds != 0
	if s.beganAt() == o.explainedAt && !isNewVisibleDeath {
		return silence{}
	}
	return s
}

// isDeathExcusable reports whether a death must not count as flapping, and so gets the shortest return delay. That is so if new
// endpoints or the load of many joining nodes explain it, and always with Config.QuickReturn.
func (o *ownRecord) isDeathExcusable() bool {
	return o.cfg.QuickReturn || o.address.isNew() || !o.pace.MayInfer(pace.OwnFault)
}

// askedMembers is how many live members askMembers probes, and how many dead members. After a partition, the members that this
// node takes for dead are the ones that have declared it dead.
const askedMembers = 3

// askMembers probes some members to learn whether their views have shown this node as dead. A member that holds a verdict
// against this node includes it in its ack.
func (o *ownRecord) askMembers() {
	o.askedAt = o.now
	asked, gone := slices.Clone(o.peers.pickPeers(askedMembers, nil)), o.table.Gone()
	for i := range min(askedMembers, len(gone)) {
		asked = append(asked, gone[len(gone)-1-i]) // the most recent deaths are at the end
	}
	for _, e := range asked {
		if e.Verdict() != hearsayv1.VerdictRemoved {
			o.updates.greet(e)
		}
	}
}

// beginAbsence publishes the status Returning, which all views show as dead, and records since when and why the node is absent.
// cause is the result of silenceFor. verdict may be nil only if the node is unreachable or its link is lossy.
func (o *ownRecord) beginAbsence(cause silence, verdict *hearsayv1.NodeRecord) {
	switch {
	case o.selfState == selfUnreachable:
		o.absentSince = o.now
		o.absence = AbsenceUnreachable
	case o.link.state == linkLossy:
		o.absentSince = o.now
		o.absence = AbsencePacketLoss
	case cause.length == 0:
		o.absentSince = o.now.Add(-time.Duration(verdict.GoneSeconds) * time.Second)
		o.absence = AbsenceUnnoticed
	case cause.isPause:
		o.absentSince = cause.beganAt()
		o.absence = AbsencePause
	default:
		o.absentSince = cause.beganAt()
		o.absence = AbsenceSilence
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
	if o.stage != stageUp || rec.Verdict != hearsayv1.VerdictDead {
		return
	}
	isOfThisProcess := Generation(rec.Generation) == o.table.Self().Generation()
	isSinceLastReturn := records.Incarnation(rec.Incarnation) >= o.returnedIn
	if isOfThisProcess && isSinceLastReturn {
		o.apply(onRefutedVerdict, rec)
	}
}

// step replaces false copies of the node's state, and ends the return delay, when they are
// due. It returns the time of the next call.
func (o *ownRecord) step(wall time.Time) Instant {
	replaceAt, needsGeneration := o.state.replaceFalse()
	if needsGeneration {
		o.renewGeneration(0)
	}
	return min(replaceAt, o.stepSelfState(wall))
}

// isJointReturn reports whether more than a sixteenth of all members, this node included, died and
// return together. The cause was then the network, not a single link.
func (o *ownRecord) isJointReturn() bool {
	missing := max(1, o.table.LiveCount()/16)
	for i := 0; i < o.trackedMembers.Len() && missing > 0; i++ {
		if o.trackedMembers.At(i).justReturnedUntil != 0 {
			missing--
		}
	}
	return missing == 0
}
