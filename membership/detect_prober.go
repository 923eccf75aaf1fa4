package membership

import (
	"net/netip"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// Limits of the prober's lists.
const (
	maxPendingProbes   = 64
	maxRelayedProbes   = 256
	maxExpiredAttempts = 64
)

// roundTimeouts is the duration of a round in probe timeouts: one for the direct probe,
// one for the helper's probe, and one for the datagrams between the prober and the
// helper.
const roundTimeouts = 3

// prober probes members and determines the outcomes (SWIM §3.1). It sends a direct
// probe first. Without an answer in time, it sends a second one and asks a few helpers
// for indirect probes. The detector evaluates the outcomes.
//
// The timeout follows this node's load, and is the same for all members. Distance adds two waits to it: the first
// answer gets the round trip of the member, and the probe does not fail before distant answers can have arrived. The
// rounds in between keep their pace, so a crash costs these round trips once, and not in each round.
type prober struct {
	base
	updates *broadcaster
	ring    probeRing
	probes  []pendingProbe
	// relayed are the probes that this node sends as a helper.
	relayed []relayedProbe
	// expired are direct probes without an answer. A late answer still gives a
	// round-trip time.
	expired []probeAttempt
	// nextAttempt is the one that awaitNextAck has kept.
	nextAttempt probeAttempt
	// nextUnheardAt is the time of the next probe of a member that may not exist, and
	// nextUnheardRelayAt for another member.
	nextUnheardAt, nextUnheardRelayAt Instant
	// lastAnswerer is the member that answered this node last.
	lastAnswerer uint64
	// turn counts the regular probes.
	turn int
	// greeted is the last member that greetSuccessor has greeted.
	greeted uint64
	// deferred is a member that may not exist, and whose probe is urgent but has had to wait for mayContact, or 0.
	deferred uint64
	report   suspicion.Report
	links    linkLog
	delays   recentDelays
	// servesLease: the lease is on.
	servesLease bool
}

// pendingProbe is a probe without an outcome.
type pendingProbe struct {
	suspicion.Outcome
	address netip.AddrPort
	network string
	// attempts are the direct probes, at most two in each round.
	attempts     [2 * suspicion.MaxRounds]probeAttempt
	attemptCount int

	deadline Instant
	timeout  time.Duration
	// distanceWait is that of the member. dueAt is when all answers can have arrived that distance delays beyond their
	// round, or 0 if there are none.
	distanceWait time.Duration
	dueAt        Instant
	// isFar: distance lets the first answer take more than half a period.
	isFar bool
	// mayBeOverloaded: nothing but a late answer speaks against the member.
	mayBeOverloaded bool
	// isSingleRound: the member is so far that three rounds would take longer than the pause tolerance. The probe repeats its
	// direct attempt at retryAt instead, while it waits for the helpers.
	isSingleRound bool
	retryAt       Instant
	// round is 0 in the first round. isIndirect: the round has sent its requests to
	// helpers.
	round      int
	isIndirect bool
	// helperSequences has the sequence in the requests of each round. It differs from the direct
	// probes', so that a helper cannot answer in place of the member.
	helperSequences [suspicion.MaxRounds]uint32
	// helpers are the helpers of all rounds. The helpers of this round start at index
	// roundStart, and replied has a bit for each of them that has replied. lastStart and
	// lastReplied are those of the round before.
	helpers               []uint64
	roundStart, lastStart int
	replied, lastReplied  uint32
}

// probeAttempt is one direct probe.
type probeAttempt struct {
	sequence uint32
	sentAt   Instant
	subject  uint64
}

// beginPeriod starts a new report.
func (p *prober) beginPeriod() {
	p.report = suspicion.Report{}
	p.noteOverdue()
}

// noteOverdue counts an answer as missing if distance has let its probe wait since the first half of the last period. So
// the lease knows of it before the next regular probe can extend it, however far the member is.
func (p *prober) noteOverdue() {
	for i := range p.probes {
		probe := &p.probes[i]
		if probe.isFar && probe.attemptCount == 1 && p.now.Sub(probe.attempts[0].sentAt) > p.cfg.ProbeInterval/2 {
			p.noteMiss()
		}
	}
}

// nextAt returns the earliest deadline.
func (p *prober) nextAt() Instant {
	next := Never
	for i := range p.probes {
		next = min(next, p.probes[i].deadline, p.probes[i].retryAt)
	}
	for i := range p.relayed {
		next = min(next, p.relayed[i].deadline)
	}
	return next
}

// probeNext probes the next member. In every second period it is the successor,
// and otherwise the next member in random order.
//
// These are members that this node reaches directly. The order also has members that
// share no network with this node. One of them is probed in addition, through helpers,
// so that they do not delay the probes of the others.
//
// Every second probe of the order leaves out members that may not exist.
func (p *prober) probeNext() (o suspicion.Outcome, isOver bool) {
	p.greetSuccessor()
	p.startDeferred()
	p.turn++
	if p.turn%2 == 1 {
		if e := p.successorToProbe(); e != nil {
			return p.start(e)
		}
	}
	p.ring.addNew(p.now, p.table)
	var indirect *records.Entry
	key, ok := p.ring.next(
		func(key uint64) bool {
			e := p.member(key)
			if e == nil || p.quarantine.has(e) {
				return false
			}
			if !p.peers.isDirect(e) {
				indirect = e
				return false
			}
			return p.peers.getsProbes(e) && (p.turn%4 != 2 || !p.table.IsDoubted(e))
		},
		func(keys []uint64) []uint64 {
			keys = slices.Grow(keys, len(p.table.Peers()))
			for _, e := range p.table.Peers() {
				keys = append(keys, e.Key())
			}
			return keys
		})
	if indirect != nil {
		p.start(indirect) // it has no outcome yet
	}
	if !ok {
		return o, false
	}
	return p.start(p.table.Lookup(key))
}

// successorToProbe returns the next successor that is not accused, or nil. Confirmers
// probe accused members.
func (p *prober) successorToProbe() *records.Entry {
	for _, key := range p.peers.successorKeys() {
		if e := p.member(key); e != nil && !e.Accused() && !p.quarantine.has(e) {
			return e
		}
	}
	return nil
}

// greetSuccessor sends one probe to the next member on the ring that is not accused, if that member may not
// exist. Its answer makes it a successor. The member behind an accused one is then a successor before the
// death, and receives the verdict from this node. Without an answer, it gets a real probe. With partners, greet does that.
func (p *prober) greetSuccessor() {
	if p.peers.usesOverlay() {
		return
	}
	p.peers.updateNeighbours()
	for _, key := range p.peers.neighbours.following {
		e := p.member(key)
		if e == nil || e.Accused() {
			continue
		}
		if key == p.greeted {
			p.deferProbe(e)
		} else if to, ok := p.peers.route(e); ok && p.table.IsDoubted(e) {
			p.greeted = key
			p.updates.sendProbe(to, p.random.sequence())
		}
		return
	}
}

// deferProbe gives the next probe of a member that may not exist to one that follows this node on the ring. If it has crashed
// with its predecessor, only chance would find it otherwise.
func (p *prober) deferProbe(e *records.Entry) {
	if p.deferred == 0 && p.table.IsDoubted(e) && !p.isPending(e) {
		p.deferred = e.Key()
	}
}

// startDeferred starts that probe, if it is still needed and allowed by now.
func (p *prober) startDeferred() {
	switch e := p.member(p.deferred); {
	case e == nil || e.Accused() || !p.table.IsDoubted(e):
		p.deferred = 0
	case p.now >= p.nextUnheardAt:
		p.deferred = 0
		p.start(e)
	}
}

func (p *prober) isPending(e *records.Entry) bool {
	return slices.ContainsFunc(p.probes, func(probe pendingProbe) bool { return probe.Subject.Key == e.Key() })
}

// start probes a member, unless a probe of it is pending. It returns an outcome if the
// result is certain without a probe.
func (p *prober) start(e *records.Entry) (o suspicion.Outcome, isOver bool) {
	to, ok := p.peers.preferredRoute(e)
	if !ok && p.peers.claimsOwnAddress(e) {
		// This node is at the member's address. It sends no probe, so the missing answer is no silence.
		p.silences.answered(p.now)
		return suspicion.Outcome{Subject: e.Subject(), Hard: hearsayv1.EvidenceWrongIdentity}, true
	}
	if p.quarantine.has(e) || len(p.probes) >= maxPendingProbes {
		p.stats.ProbesSkipped++
		return o, false
	}
	if p.isPending(e) || !p.takeContactPermit(e, &p.nextUnheardAt) {
		return o, false
	}
	timeout := p.rtt.Timeout()
	wait := timeout // until helpers are asked
	if !e.Accused() {
		wait = p.pace.Wait(pace.ForFirstAck, timeout)
	}
	firstWait := p.firstDistanceWait(e)
	probe := pendingProbe{
		Outcome: suspicion.Outcome{Subject: e.Subject()},
		address: to.address, network: to.network, deadline: p.now.Add(max(wait, firstWait)), timeout: timeout,
		distanceWait: p.distanceWait(e), isFar: firstWait > p.cfg.ProbeInterval/2,
		isSingleRound: p.distanceWait(e) > p.rtt.MaxTimeout(), retryAt: Never,
		mayBeOverloaded: !e.Accused(),
	}
	if p.mayBeFar(e) {
		probe.dueAt = p.now.Add(p.waitFor(p.cfg.ProbeInterval))
	}
	p.probeResults.distanceWait = firstWait
	p.stats.ProbesSent++
	p.report.Sent++
	p.sendAttempt(&probe, to)
	p.probes = append(p.probes, probe)
	return o, false
}

// unheardWithOverlay replaces the one member of mayContact for a node with partners, which never hears most
// of the real members.
const unheardWithOverlay = 8

// takeContactPermit reports whether this node may send to a member now. It sends to one member per period
// that may not exist. next is the earliest time of the next one.
func (p *prober) takeContactPermit(e *records.Entry, next *Instant) bool {
	if !p.table.IsDoubted(e) {
		return true
	}
	if p.now < *next {
		return false
	}
	gap := p.cfg.ProbeInterval
	if p.cfg.Partners {
		gap /= unheardWithOverlay
	}
	*next = max(*next, p.now.Add(gap-p.cfg.ProbeInterval)).Add(gap)
	return true
}

// sendAttempt sends a direct probe, if there is a route. Otherwise only helpers reach the member.
func (p *prober) sendAttempt(probe *pendingProbe, to destination) {
	if to == (destination{}) {
		return
	}
	sequence := p.random.sequence()
	probe.attempts[probe.attemptCount] = probeAttempt{sequence, p.now, probe.Subject.Key}
	probe.attemptCount++
	p.updates.sendProbe(to, sequence)
}

// answerProbe acknowledges a probe, even one for another node: the prober then learns which node is at
// the address. To an unproven address, the answer is no longer than the probe.
func (p *prober) answerProbe(from *sender) {
	env := from.envelope
	if env.Sequence == 0 {
		return
	}
	d := p.openAck(p.replyTo(from), env)
	if hasFlag(from, hearsayv1.EnvelopeFlagNoRecord) && len(p.provenSuspects()) > 0 {
		d.envelope.Flags |= uint32(hearsayv1.EnvelopeFlagProof)
	}
	if p.hasProvenAddress(from) {
		p.updates.fill(d, from.entry)
	}
	p.postTo(from, d)
	p.answerAtEndpoint(from)
}

// openAck starts the ack of a probe. That of a caller's greeting says that this version supports calls.
func (p *prober) openAck(to destination, probe *hearsayv1.Envelope) *draft {
	d := p.openAnswer(to, probe.Sequence)
	if len(probe.App) > 0 {
		d.envelope.Flags |= uint32(hearsayv1.EnvelopeFlagCalls)
	}
	return d
}

// answerAtEndpoint repeats the ack at the endpoint of a member whose probe came from another address. The probe
// may be a copy that somebody on the path has sent first. The transport then drops the original as a replay, and
// the only ack would go to the sender of the copy.
func (p *prober) answerAtEndpoint(from *sender) {
	if p.hasProvenAddress(from) || !from.isCurrent || from.envelope.Probe != p.key || p.table.IsDoubted(from.entry) {
		return
	}
	if to, ok := p.peers.routeVia(from.in.Network, from.entry); ok {
		p.post(p.openAck(to, from.envelope))
	}
}

// handleAck handles the ack of a direct probe. An ack from the right generation ends
// the probe. An ack from any other node is evidence that the member is not at its
// address. But the probe stays pending, because an attacker on the path may have copied
// it to that node: the member's own ack still counts.
func (p *prober) handleAck(from *sender) (o suspicion.Outcome, isOver bool) {
	env := from.envelope
	for i := range p.probes {
		probe := &p.probes[i]
		attempt := slices.IndexFunc(probe.attempts[:probe.attemptCount], func(a probeAttempt) bool { return a.sequence == env.Ack })
		if attempt < 0 {
			continue
		}
		sentAt := probe.attempts[attempt].sentAt
		p.report.Acks++
		p.silences.answered(p.now)
		if env.Sender != probe.Subject.Key || env.Generation != probe.Subject.Generation.Nonce() {
			probe.Hard = hearsayv1.EvidenceWrongIdentity
			return o, false
		}
		probe.Acked = true
		p.lastAnswerer = probe.Subject.Key
		if subject := p.member(probe.Subject.Key); subject != nil {
			p.peers.noteAnswerVia(subject, from.in.Network)
		}
		if p.agrees(env.Digest) || p.isChanging() {
			p.probeResults.answeredAt = max(p.probeResults.answeredAt, sentAt)
		}
		p.rtt.Observe(p.now.Sub(sentAt))
		p.noteRoundTrip(env.Sender, sentAt)
		p.logLink(probe, attempt > 0)
		p.awaitNextAck(probe, attempt)
		return p.finishRound(i)
	}
	if p.partition.SilentPeriods() > 0 && from.isCurrent {
		p.lastAnswerer = env.Sender // it answers probeAll, and can help with the next probe
	}
	if !p.forwardAck(env) {
		p.handleLateAck(env)
	}
	return o, false
}

// awaitNextAck keeps the attempt after the answered one. Its ack tells whether distance or a pause has delayed the first.
func (p *prober) awaitNextAck(probe *pendingProbe, answered int) {
	if answered+1 < probe.attemptCount {
		p.nextAttempt = probe.attempts[answered+1]
	}
}

// ageOf returns the time since the direct probe that an envelope acknowledges, or 0 if there is none.
func (p *prober) ageOf(env *hearsayv1.Envelope) time.Duration {
	attempts := p.expired
	if i := slices.IndexFunc(p.probes, func(probe pendingProbe) bool { return probe.Subject.Key == env.Sender }); i >= 0 {
		attempts = slices.Concat(attempts, p.probes[i].attempts[:p.probes[i].attemptCount])
	}
	for _, attempt := range attempts {
		if attempt.sequence == env.Ack && attempt.subject == env.Sender {
			return p.now.Sub(attempt.sentAt)
		}
	}
	return 0
}

// silentFor returns the age of the oldest pending probe since which no answer has arrived, or 0.
func (p *prober) silentFor() time.Duration {
	for i := range p.probes {
		if sentAt := p.probes[i].attempts[0].sentAt; sentAt > p.silences.answeredAt {
			return p.now.Sub(sentAt)
		}
	}
	return 0
}

// logLink records an answered probe, and reports whether it says anything about the link. It does not while the cluster
// grows, or if the member is only on another network.
func (p *prober) logLink(probe *pendingProbe, isLost bool) bool {
	if probe.attemptCount == 0 || !p.pace.IsEvidence(pace.OfPoorLink) || isLost && p.peers.hasFallbackRoute(probe.Subject.Key) {
		return false
	}
	p.links.noteAnswer(probe.attempts[0], isLost, p.afterPeriods(-linkPeriods))
	return true
}

// handleLateAck takes the round-trip time from an ack that came after the end of its
// probe. The timeout ignores times that are longer than a round with the maximum timeout. Such a
// delay is a pause or the distance of one member, and says nothing about the others.
func (p *prober) handleLateAck(env *hearsayv1.Envelope) {
	if next := p.nextAttempt; next.sequence == env.Ack && next.subject == env.Sender {
		p.nextAttempt = probeAttempt{}
		p.noteRoundTrip(env.Sender, next.sentAt)
	}
	for i, attempt := range p.expired {
		if attempt.sequence == env.Ack && attempt.subject == env.Sender {
			p.expired = slices.Delete(p.expired, i, i+1)
			p.noteRoundTrip(env.Sender, attempt.sentAt)
			if rtt := p.now.Sub(attempt.sentAt); rtt <= roundTimeouts*p.rtt.MaxTimeout() {
				p.rtt.Observe(rtt)
			}
			return
		}
	}
}

// minVoidLateness is the minimum delay after which a missed deadline is void. The fault
// is then this node's own, and no other node is blamed for it.
const minVoidLateness = 100 * time.Millisecond

// isMissed reports whether a deadline passed so long ago that answers may have waited
// unread. wait is the time that the answer was given.
func isMissed(now, deadline Instant, wait time.Duration) bool {
	return now.Sub(deadline) > max(wait, minVoidLateness)
}

// expire handles the probes whose deadline has passed. It returns one outcome at a
// time. Call it until isOver is false.
func (p *prober) expire() (o suspicion.Outcome, isOver bool) {
	for i := 0; i < len(p.probes); {
		probe := &p.probes[i]
		switch {
		case p.now >= probe.retryAt:
			p.retry(probe)
		case p.now < probe.deadline:
			i++
		case !p.pace.IsEvidence(pace.OfFailure) && probe.Hard == hearsayv1.EvidenceUnspecified:
			p.noteMiss()
			fallthrough
		case isMissed(p.now, probe.deadline, probe.timeout):
			p.stats.ProbesVoided++
			p.report.Voided++
			p.drop(i)
		case p.extendForOverload(probe), !probe.isIndirect && p.probeIndirectly(probe):
			i++
		case p.awaitsDistantAnswers(probe):
			probe.deadline = probe.dueAt
			i++
		default:
			o, isOver = p.finishRound(i)
			if isOver {
				return o, true
			}
		}
	}
	p.expireRelayed()
	return o, false
}

// awaitsDistantAnswers reports whether a round that is due to end must wait for answers that may be on their way: for
// the first nack, without which the probe proves nothing, or for any ack before silence makes it fail.
func (p *prober) awaitsDistantAnswers(probe *pendingProbe) bool {
	isLast := probe.Hard == hearsayv1.EvidenceUnspecified && p.isLastRound(probe)
	return p.now < probe.dueAt && probe.isIndirect && (probe.Nacks == 0 || isLast)
}

// isLastRound reports whether a probe fails if this round does.
func (p *prober) isLastRound(probe *pendingProbe) bool {
	return probe.round+1 == suspicion.MaxRounds || probe.isSingleRound || p.onlyConfirms(probe)
}

// onlyConfirms reports whether a probe can do no more than add an accuser. One round is enough for that: a suspect that runs
// refutes all accusations at once, and a paused one must read each datagram before it can.
func (p *prober) onlyConfirms(probe *pendingProbe) bool {
	w := p.tracked(probe.Subject.Key)
	return w.isSuspect && w.periods < suspicion.LonePeriods(p.cfg.tolerancePeriods())
}

// helperCount returns the number of helpers for a round. A confirmation has one, unless the quorum is slow to come. So has the
// probe of a closed port that a call has found at a member that is no partner, because many callers may find it together.
func (p *prober) helperCount(probe *pendingProbe, subject *records.Entry) int {
	if probe.IsRefused() && !p.peers.getsProbes(subject) {
		return 1
	}
	if p.onlyConfirms(probe) && (p.tracked(subject.Key()).periods == 0 || p.hasQuorum(subject)) {
		return 1
	}
	return p.cfg.IndirectProbes
}

// retry repeats the direct attempt of a probe with a single round.
func (p *prober) retry(probe *pendingProbe) {
	if to, ok := p.peers.routeTo(probe.Subject.Key); ok {
		p.sendAttempt(probe, to)
	}
	p.scheduleRetry(probe)
}

// scheduleRetry spreads the remaining attempts over one round trip. Their acks can then arrive before the helpers' replies.
func (p *prober) scheduleRetry(probe *pendingProbe) {
	probe.retryAt = Never
	if probe.isSingleRound && probe.attemptCount < len(probe.attempts) && !p.onlyConfirms(probe) {
		probe.retryAt = p.now.Add(probe.distanceWait / time.Duration(len(probe.attempts)-2))
	}
}

// isProbing reports whether a probe of an address is pending, also for another member.
func (p *prober) isProbing(address netip.AddrPort) bool {
	return slices.ContainsFunc(p.probes, func(probe pendingProbe) bool { return probe.address == address }) ||
		slices.ContainsFunc(p.relayed, func(r relayedProbe) bool { return r.address == address })
}

// noteMiss notes a sign that datagrams get lost.
func (p *prober) noteMiss() { p.probeResults.missedAt = p.now }

// probeIndirectly starts the second half of a round. It reports false if the member has
// left, or if no member can help because none shares a network with it.
func (p *prober) probeIndirectly(probe *pendingProbe) bool {
	subject := p.member(probe.Subject.Key)
	if subject == nil {
		return false
	}
	if !p.peers.isReachable(subject) {
		probe.Hard = hearsayv1.EvidenceUnreachable
		return false
	}
	p.noteMiss()
	probe.isIndirect, probe.helperSequences[probe.round] = true, p.random.sequence()
	probe.deadline = p.now.Add((roundTimeouts - 1) * probe.timeout)
	if to, ok := p.peers.alternateRoute(subject); ok {
		if probe.timeout >= p.rtt.Timeout() { // probes that fail together are one sign of load
			p.rtt.BackOff()
		}
		p.sendAttempt(probe, to)
		p.scheduleRetry(probe)
		p.expectAnswer(probe, probe.distanceWait)
		p.awaitSecondRoute(probe, subject)
	}
	count := p.helperCount(probe, subject)
	if p.peers.usesOverlay() {
		p.askLastHelpers(probe)
	}
	// The member that answered last is likely to answer again. After a split, most
	// others are on the other side.
	if e := p.member(p.lastAnswerer); e != nil && probe.Helpers < count && p.peers.canHelp(e, subject) && !e.Accused() && !slices.Contains(probe.helpers, e.Key()) {
		p.requestProbe(probe, e)
	}
	// Each round has other helpers, as long as there are enough.
	p.requestProbes(probe, count, probe.helpers)
	if probe.round > 0 && probe.Helpers < count {
		p.requestProbes(probe, count, probe.helpers[probe.roundStart:])
	}
	return true
}

// awaitSecondRoute prolongs the only round of a probe that has found a closed port. A firewall may have rejected it, and the
// attempt on the second network can need a handshake.
func (p *prober) awaitSecondRoute(probe *pendingProbe, subject *records.Entry) {
	if probe.IsRefused() && p.peers.hasSecondRoute(subject) {
		probe.deadline = probe.deadline.Add(pace.HandshakeTrips * max(probe.timeout, probe.distanceWait))
	}
}

// askLastHelpers asks the helpers that have replied in the last round. By now they have a connection to the
// member if it runs, and other helpers would need one first.
func (p *prober) askLastHelpers(probe *pendingProbe) {
	for i, key := range probe.helpers[probe.lastStart:probe.roundStart] {
		if e := p.member(key); e != nil && probe.lastReplied&(1<<i) != 0 {
			p.requestProbe(probe, e)
		}
	}
}

// requestProbes asks random members for an indirect probe until the round has count
// helpers. It does not ask the excluded ones.
func (p *prober) requestProbes(probe *pendingProbe, count int, excluded []uint64) {
	subject := p.table.Lookup(probe.Subject.Key)
	for _, helper := range p.peers.pickPeers(count-probe.Helpers, func(e *records.Entry) bool {
		return p.table.IsDoubted(e) || !p.peers.canHelp(e, subject) || e.Accused() || !e.Live() || slices.Contains(excluded, e.Key())
	}) {
		p.requestProbe(probe, helper)
	}
}

// requestProbe asks a helper for an indirect probe.
func (p *prober) requestProbe(probe *pendingProbe, helper *records.Entry) {
	to, ok := p.peers.route(helper)
	if !ok {
		return
	}
	probe.helpers = append(probe.helpers, helper.Key())
	probe.Helpers++
	probe.Requests++
	// The helper is about as far from the member as the farther of the two is from this node.
	helperWait := p.distanceWait(helper)
	timeout := max(probe.timeout, probe.distanceWait, helperWait)
	if probe.round == 0 || probe.distanceWait > probe.timeout { // distant helpers of a near member get one chance
		p.expectAnswer(probe, helperWait+timeout)
	}
	d := p.open(to)
	d.setProbeRequest(probe.Subject, probe.helperSequences[probe.round], timeout)
	p.updates.postFilled(d, helper)
}

// expectAnswer notes that the answer to a datagram which is sent now can take a time.
func (p *prober) expectAnswer(probe *pendingProbe, wait time.Duration) {
	if at := p.now.Add(wait); at > probe.deadline {
		probe.dueAt = max(probe.dueAt, at)
	}
}

// handleProbeReply handles a helper's reply. Only the first reply of each helper
// counts. Of earlier rounds, only the ack of a distant helper does.
func (p *prober) handleProbeReply(from *sender) (o suspicion.Outcome, isOver bool) {
	reply := from.envelope.ProbeReply
	for i := range p.probes {
		probe := &p.probes[i]
		round := slices.Index(probe.helperSequences[:], reply.Sequence)
		if round < 0 || reply.Sequence == 0 || probe.Subject.Key != reply.Target {
			continue
		}
		if !probe.takeReply(round, from.envelope.Sender, reply.Result) {
			return o, false
		}
		p.silences.answered(p.now)
		p.lastAnswerer = from.envelope.Sender
		switch {
		case reply.Result == hearsayv1.ProbeResultNack:
			probe.Nacks++
			p.report.Nacks++
			if probe.Nacks == 1 && probe.deadline == probe.dueAt { // the round has waited only for this
				probe.deadline = p.now
			}
			return o, false
		case reply.Result != hearsayv1.ProbeResultAck:
			return o, false
		case reply.Generation == probe.Subject.Generation.Nonce():
			probe.Acked = true
			if p.logLink(probe, true) {
				p.links.noteIndirectAck(probe.Subject, p.now)
			}
		default:
			probe.Hard = hearsayv1.EvidenceWrongIdentity
		}
		p.report.Acks++
		return p.finishRound(i)
	}
	return o, false
}

// takeReply notes the reply of a helper to the request of a round, and reports whether it counts.
func (probe *pendingProbe) takeReply(round int, helper uint64, result hearsayv1.ProbeResult) bool {
	if round < probe.round {
		return probe.dueAt != 0 && result == hearsayv1.ProbeResultAck && slices.Contains(probe.helpers[:probe.roundStart], helper)
	}
	i := slices.Index(probe.helpers[probe.roundStart:], helper)
	if i < 0 || probe.replied&(1<<i) != 0 {
		return false
	}
	probe.replied |= 1 << i
	return true
}

// handleNotice handles a transport's report about the target of a probe:
//
//   - NoticeUnreachable and NoticeWrongIdentity are evidence about the target, unless it is known to answer
//     only on another network.
//   - After NoticeRefused and NoticeBackoff the direct probe has failed, without
//     evidence: the fault may be this node's. Only a helper's nack leads to an
//     accusation. If the probe were void, a dead member would never be detected while
//     its address refuses this node or the transport backs off.
//   - NoticeExpired says nothing on long links. A probe then lasts longer than a datagram
//     waits for a connection, so each probe of a dead member would be void.
//   - All other notices are about this node. Its probe may not have been sent, and is
//     void.
func (p *prober) handleNotice(in *Inbound) {
	if in.Notice == NoticeExpired && p.hasLongLinks(in.Source) || p.isOfOtherNetwork(in) {
		return
	}
	evidence := hearsayv1.EvidenceUnspecified
	switch in.Notice {
	case NoticeUnreachable:
		evidence = hearsayv1.EvidenceUnreachable
	case NoticeWrongIdentity:
		evidence = hearsayv1.EvidenceWrongIdentity
	case NoticeRefused:
		p.report.Troubles++
		fallthrough
	case NoticeBackoff:
		for i := range p.relayed {
			if p.relayed[i].address == in.Source {
				p.relayed[i].deadline = p.now // no answer will come
			}
		}
	default:
		p.report.Troubles++
		p.void(in.Source)
		return
	}
	for i := range p.probes {
		probe := &p.probes[i]
		if probe.address != in.Source {
			continue
		}
		if evidence != hearsayv1.EvidenceUnspecified && !p.peers.hasFallbackRoute(probe.Subject.Key) {
			probe.Hard = evidence
		}
		if !probe.isIndirect {
			probe.deadline, probe.mayBeOverloaded = p.now, false // no answer will come
		}
	}
}

// isOfOtherNetwork reports whether a notice only seems to be about a probe, because TCP and UDP can have the same port number.
func (p *prober) isOfOtherNetwork(in *Inbound) bool {
	return len(p.cfg.Endpoints) > 1 && in.Network != "" &&
		slices.ContainsFunc(p.probes, func(probe pendingProbe) bool { return probe.address == in.Source && probe.network != in.Network })
}

// hasLongLinks reports whether distance prolongs the probes of an address: that of its member, or of a whole zone. While
// many nodes start, answers are slow for another reason.
func (p *prober) hasLongLinks(address netip.AddrPort) bool {
	long := p.cfg.ProbeInterval / 20
	return p.pace.IsEvidence(pace.OfPoorLink) && (p.distances.Farthest() > long ||
		slices.ContainsFunc(p.probes, func(probe pendingProbe) bool { return probe.address == address && probe.distanceWait > long }))
}

// void drops all probes of an address, including the relayed ones.
func (p *prober) void(address netip.AddrPort) {
	for i := len(p.probes) - 1; i >= 0; i-- {
		if p.probes[i].address == address {
			p.stats.ProbesVoided++
			p.drop(i)
		}
	}
	p.relayed = slices.DeleteFunc(p.relayed, func(r relayedProbe) bool { return r.address == address })
}

// finishRound ends the round of a probe. It returns the outcome if that was the last round, unless the member has left,
// restarted or moved.
func (p *prober) finishRound(i int) (o suspicion.Outcome, isOver bool) {
	probe := &p.probes[i]
	subject := p.member(probe.Subject.Key)
	isOver = subject != nil && subject.Generation() == probe.Subject.Generation
	if isOver && !probe.Acked {
		to, ok := p.peers.preferredRoute(subject)
		if to.address == probe.address && probe.Hard == hearsayv1.EvidenceUnspecified && probe.Nacks > 0 && !p.isLastRound(probe) {
			p.beginNextRound(probe, to)
			return o, false
		}
		isOver = !ok || to.address == probe.address
		if isOver {
			p.stats.ProbesFailed++
		}
	}
	o = probe.Outcome
	o.Answers = p.report.Acks + p.report.Nacks
	p.drop(i)
	return o, isOver
}

// beginNextRound starts another round of a probe.
func (p *prober) beginNextRound(probe *pendingProbe, to destination) {
	probe.round++
	probe.isIndirect = false
	probe.lastStart, probe.lastReplied = probe.roundStart, probe.replied
	probe.roundStart, probe.replied, probe.Helpers = len(probe.helpers), 0, 0
	probe.timeout = max(probe.timeout, p.rtt.Timeout())
	probe.deadline = p.now.Add(probe.timeout)
	p.sendAttempt(probe, to)
}

// drop removes a pending probe. It keeps the attempts without an answer.
func (p *prober) drop(i int) {
	if probe := &p.probes[i]; !probe.Acked {
		excess := max(0, len(p.expired)+probe.attemptCount-maxExpiredAttempts)
		p.expired = append(slices.Delete(p.expired, 0, excess), probe.attempts[:probe.attemptCount]...)
	}
	p.probes = slices.Delete(p.probes, i, i+1)
}
