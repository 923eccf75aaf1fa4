package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file routes each received message (envelope) to the parts of the protocol. One envelope can carry gossip, responses
// and requests together. coordinator_merge.go handles the gossip, and doc.go defines the common terms.

// Handle handles one envelope or notice that has arrived.
func (c *Coordinator) Handle(now Instant, in Inbound) {
	c.begin(now)
	switch {
	case c.stage == stageNew || c.stage == stageStopped:
		c.stats.EnvelopesRefused++
	case c.isFromQuarantined(&in):
		c.stats.QuarantinedInputs++
	case in.Envelope == nil:
		c.receiveNotice(&in)
	default:
		c.receive(&in)
	}
}

// isFromQuarantined reports whether an operator has told this node to ignore the input's address or sender.
func (c *Coordinator) isFromQuarantined(in *Inbound) bool {
	if len(c.quarantine.entries) == 0 {
		return false
	}
	if c.quarantine.hasAddress(in.Source) {
		return true
	}
	return in.Envelope != nil && c.quarantine.hasKey(in.Envelope.Sender)
}

// receiveNotice handles a transport's report that an envelope did not reach in.Source.
func (c *Coordinator) receiveNotice(in *Inbound) {
	c.stats.NoticesHandled++
	if in.Notice == NoticeTooLarge {
		c.cfg.limitSizes(in.MaxBytes)
		return
	}
	if in.Notice == NoticeUnreachable {
		// Start the probe first, so that this notice counts for it. Hosts rate-limit ICMP, so no other may come.
		c.detector.probeAddress(in.Source)
		c.assessor.noteRefusal(in.Source)
	}
	if !c.calls.greeter.explains(in) && !c.peers.routes.explains(in) {
		c.prober.handleNotice(in)
	}
	if in.Notice == NoticeUnreachable || in.Notice == NoticeWrongIdentity {
		c.greeter.noteGone(in.Source)
		c.assessor.noteClosedPort(in.Source)
	}
	c.lifecycle.handleNotice(in)
}

// receive handles an envelope in three steps: it merges the gossip, handles responses to this node's requests, and answers
// the sender's requests. Merging comes first so that the later steps see the updated table.
func (c *Coordinator) receive(in *Inbound) {
	from := sender{in: in, envelope: in.Envelope}
	if !c.acceptable(&from) {
		c.stats.EnvelopesRefused++
		return
	}
	c.stats.EnvelopesHandled++
	c.stale = c.stale[:0]
	c.behind = c.behind[:0]
	if from.envelope.Sender == c.key && !c.lifecycle.handleOwnID(&from) {
		return
	}
	c.mtu.noteEnvelope(from.envelope)
	if !isColdSender(&from) {
		c.hasMetCluster = true
	}
	if c.stage == stageContacting {
		c.lifecycle.discoverSeed(&from)
	}
	if members := c.table.LiveCount(); c.cfg.Observer && c.observer.handleHeader(&from) {
		c.detector.noteContact()
		c.deadRelay.isInformed = false
		c.lifecycle.discoverSeed(&from) // the table may have no address now
		if members >= downloadSize {
			c.download.begin(c.replyTo(&from))
		}
	}
	isHeld := c.holdOutsider(&from) // before the merge, which would make an unknown sender a member
	if from.envelope.Delta != nil {
		c.mergeRecords(&from)
	}
	if len(from.envelope.Accusations) > 0 {
		c.mergeAccusations(&from)
	}
	if len(from.envelope.State) > 0 {
		c.mergeState(&from)
	}
	if isHeld {
		c.answerHeldProbe(&from)
		return
	}
	c.identify(&from)
	c.views.noteSide(&from)
	c.assessor.noteHeader(&from)
	c.handleAnswers(&from)
	mustStayUnknown := from.envelope.JoinAck != nil && c.lifecycle.hidesRecord()
	if c.stage == stageStopped || mustStayUnknown {
		return // after any request, the sender would ask for this node's record
	}
	c.handleRequests(&from)
	if len(c.stale) > 0 {
		c.sync.answerStale(&from, c.stale)
	}
	if c.cfg.Observer && hasFlag(&from, hearsayv1.EnvelopeFlagProof) {
		c.behind = append(c.behind, from.envelope.Sender) // the sender wants proof of this node's address; any request gives it
	}
	for _, key := range c.behind {
		c.sync.requestRecord(&from, key)
	}
	if c.agreement.handleDigest(&from) {
		c.memberHeardAt = c.now // the answer may lack the record of its sender
		c.massStart.noteJoinAnswer(from.envelope.Sender, c.now.Sub(c.agreement.last.askedAt))
	}
	if c.state.unverified != 0 {
		c.state.verifyWithOwner(&from)
	}
	if len(from.envelope.App) > 0 {
		c.calls.receive(&from)
	}
}

// acceptable reports whether the envelope has a sender and a source address, and whether the sender matches the identity
// that the transport has verified, if any.
func (c *Coordinator) acceptable(from *sender) bool {
	env := from.envelope
	if env.Sender == 0 || !from.in.Source.IsValid() {
		return false
	}
	if id := from.in.Identity; id != "" {
		// The ID in the entry saves the hash: two IDs with one key cannot coexist.
		if e := c.table.Lookup(env.Sender); e == nil || e.ID() != id {
			return wire.Key(id) == env.Sender
		}
	}
	return true
}

// identify sets from.entry and from.isKnownProcess, and tells the parts of the protocol that the sender was heard. It runs after
// mergeRecords, because the envelope may bring the sender's own record.
func (c *Coordinator) identify(from *sender) {
	env := from.envelope
	from.entry = c.table.Lookup(env.Sender)
	from.isKnownProcess = from.entry != nil && from.entry.HasNonce(env.Generation)
	switch {
	case hasFlag(from, hearsayv1.EnvelopeFlagNoRecord):
		if env.Probe != 0 {
			c.detector.accuseClosedPorts()
			c.detector.verifyMembers(from.in.Source.Addr())
		}
		if env.Sender == c.key {
			c.examiner.noteNonMember(from)
		}
	case !from.isKnownProcess || records.Incarnation(env.Incarnation) > from.entry.Incarnation():
		c.behind = append(c.behind, env.Sender)
	case from.entry.Live():
		c.table.NoteHeard(from.entry)
		c.prober.links.noteEnvelope(env.Sender, env.Ack)
		c.heard = c.replyTo(from)
		c.memberHeardAt = c.now
		c.detector.noteEnvelope(from)
		c.silences.noteEnvelope(c.now, hasFlag(from, hearsayv1.EnvelopeFlagOneWay))
		c.massStart.noteBusy(from)
		c.own.noteNeed(from)
		c.greeter.noteEnvelope(c.massStart.busySeed, env.Sender)
		c.ackWeight.noteEnvelope(from)
	default:
		c.detector.noteEnvelope(from)
		c.examiner.noteNonMember(from)
	}
}

// handleAnswers handles the fields of an envelope that respond to this node's requests. An ack is offered to each part that
// may be waiting for it.
func (c *Coordinator) handleAnswers(from *sender) {
	env := from.envelope
	if env.JoinAck != nil {
		c.handleJoinAck(from)
	} else if len(env.Challenge) > 0 {
		c.handleChallenge(from)
	}
	if env.Ack != 0 {
		if !c.pace.MayContact(pace.SeveralNewPeers) {
			c.massStart.noteAnswer(env.Sender, c.prober.roundTripOf(env))
		}
		if c.prober.needsHandshakes() && from.isKnownProcess {
			c.prober.noteOverload(c.prober.roundTripOf(env) - c.distanceWait(from.entry))
		}
		o, isOver := c.prober.handleAck(from)
		if isOver {
			c.lifecycle.discoverSeed(from)
		}
		c.detector.probed(o, isOver)
		if c.own.handleDuplicateAck(from) {
			c.lifecycle.stop()
		}
		c.lifecycle.handleLeaveAck(from)
		if c.peers.routes.handleAck(from) {
			c.calls.greeter.noteNewRoute(from.entry)
		}
		c.calls.greeter.handleAck(from)
		c.calls.jumbo.handleAck(env)
		c.courier.handleAck(from)
		c.download.handleAnswer(from)
		c.deadRelay.handleAnswer(from)
		c.agreement.indirect.noteDirectAck(env.Sender)
		c.checklist.handleAck(from, from)
		if c.examiner.checkup != nil {
			c.examiner.handleAck(from)
		}
	}
	if env.ProbeReply != nil && env.ProbeReply.Digest != 0 {
		c.checklist.handleIndirectAck(from)
	} else if env.ProbeReply != nil && !c.calls.greeter.handleProbeReply(from) && !c.link.handleProbeReply(from) {
		if c.address.handleProbeReply(env.ProbeReply) {
			c.own.probed()
		}
		c.detector.recoverByReply(env.ProbeReply)
		c.detector.probed(c.prober.handleProbeReply(from))
	}
	if env.RecordFingerprints != nil {
		c.sync.handleRecordFingerprints(from)
	}
}

// handleRequests handles the fields of an envelope that ask for a response. Several kinds of request are a probe with an
// extra field, so their cases come before the plain probe.
func (c *Coordinator) handleRequests(from *sender) {
	env := from.envelope
	probesThisMember := env.Probe == c.key && env.Sequence != 0 && c.hasRecord()
	isFromDeadProcess := from.entry != nil && !from.entry.Live() && from.isKnownProcess
	switch {
	case env.Join != nil:
		c.answerJoin(from)
		if env.Delta != nil { // a node that has joined asks to join this cluster
			c.backlog.hurry()
		}
	case len(env.Padding) > 0 && env.Probe != 0 && env.Sequence != 0:
		c.mtu.answer(from)
	case c.examiner.isQuestion(env):
		c.examiner.answer(from)
	case env.Checklist != nil && probesThisMember:
		c.checklist.answer(from)
	case env.Listing != nil && env.Probe == c.key && c.isJoined:
		c.download.answer(from)
	case env.Probe != 0:
		if probesThisMember && from.isKnownProcess && c.address.handleProbe() {
			c.own.probed() // first, so that the ack has a refutation
		}
		if len(env.App) > 0 {
			c.peers.routes.noteGreeting(from) // first, so that the route is known before the call is repeated
		}
		c.prober.answerProbe(from)
	case env.ProbeRequest != nil:
		c.prober.handleProbeRequest(from)
	case env.BucketFingerprints != nil:
		c.sync.answerBucketFingerprints(from)
	case isFromDeadProcess && env.Ack == 0:
		c.sync.sendVerdict(from)
	}
	if env.SyncRequest != nil && env.SyncRequest.WantsDead {
		c.deadRelay.answer(from)
	} else if env.SyncRequest != nil && c.sync.answerSyncRequest(from) && len(env.SyncRequest.States) > 0 {
		c.state.answerState(from)
	}
}

// answerJoin answers a valid Join message. A Join without records comes from a starting node, and counts towards detecting a
// mass start.
func (c *Coordinator) answerJoin(from *sender) {
	if env := from.envelope; env.Sequence != 0 && records.CheckID(env.Join.ID) == nil {
		c.lifecycle.answerJoin(from, env.Delta == nil && c.massStart.noteJoin(env.Sender))
	}
}

// handleJoinAck handles the first answer to a Join.
func (c *Coordinator) handleJoinAck(from *sender) {
	if s := c.lifecycle.seedOf(from.envelope.Ack); s != nil && !s.isAnswered {
		c.heard = c.replyTo(from)
		c.massStart.noteBusy(from)
		c.massStart.noteJoinAnswer(from.envelope.Sender, c.now.Sub(s.lastAt))
		c.lifecycle.handleJoinAck(from, s)
	}
}

// handleChallenge handles a peer's demand that this node prove its source address (core_addressproof.go): it repeats the
// request with the peer's token. A request is repeated only once, or requests and challenges could alternate for ever.
func (c *Coordinator) handleChallenge(from *sender) {
	asked := c.questions.find(from.envelope.Ack, from.in.Source)
	if asked == nil || asked.isChallenged || len(from.envelope.Challenge) != tokenBytes {
		return
	}
	asked.isChallenged = true
	kind, key, next := asked.kind, asked.key, c.questions.at
	c.questions.holdToken(c.now, from.in.Source, from.envelope.Challenge)
	switch kind {
	case questionBuckets:
		c.sync.startComparison(c.replyTo(from))
	case questionState:
		c.state.requestRest(from)
	case questionDead:
		c.deadRelay.ask(c.replyTo(from))
	case questionListing:
		c.download.repeat()
	case questionRequest:
		c.post(c.sync.newSyncRequest(c.replyTo(from), key, c.questions.tokenFor(c.now, from.in.Source)))
	}
	if c.questions.at != next {
		c.questions.questions[next].isChallenged = true
	}
}
