package membership

import (
	"maps"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// linkCheck finds out whether this node's own link loses most packets. Such a node refutes every suspicion sooner or later, so
// the others cannot declare it dead, and it would keep work that it cannot do. Instead it publishes itself as dead until its
// link is sound again: ownRecord.stepSelfState does that when it finds the state linkLossy.
//
// A test begins when many probes have needed a second attempt (linkLog). Several times in each probe interval, the node
// then sends a round of requests, each of which asks one member, the helper, to probe another member. The share of replies
// measures this node's link, and the results in the replies measure the rest of the network.
// So no node gives up its work if all lose packets, or in a partition. suspicion.LinkSample has the thresholds.
//
// Coordinator.Tick calls step. Only nextAt, endedAt and rest outlast a test.
type linkCheck struct {
	base
	// log is the prober's record of lost probes, which raises the alarm for a test.
	log *linkLog

	// state is what the node believes about its link. A test runs in every state but linkSound.
	state linkState
	// nextAt is the time of the next round during a test. Between tests, no alarm is heeded before it.
	nextAt Instant
	// endedAt is when the last test ended, or 0.
	endedAt Instant
	// rest is the pause after the last false alarm in probe intervals, or 0 if there was none lately.
	rest int

	rounds int
	// requests has the requests that wait for a reply, by sequence number.
	requests map[uint32]linkRequest
	// replier is the key of the helper that has replied last, or 0. Each round asks it again, to tell random loss from a
	// firewall that blocks only some members.
	replier uint64
	// recent counts the requests and replies of the current probe interval.
	recent suspicion.LinkSample
	// total is the sample by which the link is judged: the sum of the finished intervals that had any reply.
	total suspicion.LinkSample
	// periods is the number of probe intervals that the field total covers.
	periods int
	// soundPeriods counts the latest probe intervals in a row in which the link looked sound.
	soundPeriods int
	// late counts the replies that took more than lateReplyPeriods.
	late int
	// lossPercent is the share of requests without a reply in the last complete sample of a lossy link, for Condition.
	lossPercent int
}

// linkRequest is a request of the test that has no reply yet.
type linkRequest struct {
	// helper is the key of the member that must reply.
	helper uint64
	sentAt Instant
	// isRepeat is true if the helper was chosen as linkCheck.replier, and not at random.
	isRepeat bool
}

// linkState is what a node believes about its own link.
type linkState uint8

const (
	// linkSound means that nothing speaks against the link.
	linkSound linkState = iota
	// linkRestored is the first probe interval of a test that the node makes before it returns from the dead. A few replies
	// end the test, so that a good link does not delay the return.
	linkRestored
	// linkDoubtful means that a test runs, and has no result yet.
	linkDoubtful
	// linkLossy means that the link loses most packets. The node gives up its work, and tests on to notice the repair.
	linkLossy
	// linkTolerated is like linkLossy, but the node keeps its work: the cluster needs it, or it has Config.QuickReturn.
	linkTolerated
)

const (
	// roundsPerPeriod is the number of rounds in a probe interval.
	roundsPerPeriod = 5
	// randomHelpers is the number of helpers that a round asks besides linkCheck.replier.
	randomHelpers = 2
	// restoredReplies is the number of replies to repeated requests that ends a test in the state linkRestored.
	restoredReplies = 3
	// restPeriods is the least pause, in probe intervals, after a test that has found no fault.
	restPeriods = 5
	// networkRestPeriods replaces restPeriods if the fault is elsewhere in the network.
	networkRestPeriods = 60
	// maxRestPeriods limits the doubling of the pause in endFalseAlarm.
	maxRestPeriods = 120
	// If lateReplies replies take more than lateReplyPeriods probe intervals, packets are delayed rather than lost. A single late
	// reply does not show that: on a lossy link, QUIC holds datagrams back until an acknowledgement or a handshake gets through.
	lateReplies      = 4
	lateReplyPeriods = 3
)

// blocksReturn reports whether a node that wants to return from the dead must wait for the end of the test.
func (t *linkCheck) blocksReturn() bool {
	return t.state != linkSound && t.state != linkTolerated && !t.cfg.QuickReturn
}

// tolerate lets the node work with a lossy link. It gives up its work again only if the link recovers and then fails anew.
func (t *linkCheck) tolerate() {
	if t.state == linkLossy {
		t.state = linkTolerated
	}
}

// isLossy reports whether the test has found that the link loses most packets, tolerated or not.
func (t *linkCheck) isLossy() bool { return t.state == linkLossy || t.state == linkTolerated }

// step begins a test or sends its next round. It returns the time of the next call.
func (t *linkCheck) step() Instant {
	if t.stage != stageUp {
		return Never
	}
	if t.state == linkSound {
		t.beginIfDue()
	}
	isPeriodComplete := t.rounds > 0 && t.rounds%roundsPerPeriod == 0
	if t.state != linkSound && t.now >= t.nextAt && isPeriodComplete {
		t.endPeriod()
	}
	if t.state == linkSound {
		return Never
	}
	if t.now >= t.nextAt {
		t.sendRound()
	}
	return t.nextAt
}

// beginIfDue begins a test before a return from the dead, or after an alarm of the log.
func (t *linkCheck) beginIfDue() {
	switch {
	case t.mustTestBeforeReturn():
		t.state = linkRestored
		// Begin with the live member whose envelope has arrived last.
		t.replier = t.heard.key
	case t.now < t.nextAt:
		return
	default:
		if !t.log.takeAlarm() {
			return
		}
		t.state = linkDoubtful
	}
	if t.nextAt < t.afterPeriods(-maxRestPeriods) { // the last false alarm was long ago
		t.rest = 0
	}
	t.nextAt = t.now
	t.requests = make(map[uint32]linkRequest)
}

// mustTestBeforeReturn reports whether the node is about to return from the dead, and has just missed responses. It cannot
// wait for an alarm: a link that loses nearly all packets gets the node declared dead before the log has enough probes.
func (t *linkCheck) mustTestBeforeReturn() bool {
	if t.selfState != selfReturning {
		return false
	}
	hasMissed := t.ackMissedAt > max(t.endedAt, t.now.Add(-t.cfg.PauseTolerance))
	canTest := !t.silences.isSilent(t.now) && len(t.table.Peers()) > 1 // a request needs a helper and a target
	return hasMissed && canTest
}

// sendRound sends one round of requests, and schedules the next.
func (t *linkCheck) sendRound() {
	t.rounds++
	t.nextAt = t.now.Add(t.cfg.ProbeInterval / roundsPerPeriod)
	if e := t.livePeer(t.replier); e != nil {
		t.request(e, true)
	}
	for range randomHelpers {
		if picked := t.peers.pickPeers(1, t.isUnfit); len(picked) > 0 {
			t.request(picked[0], false)
		}
	}
}

// isUnfit reports whether a member is useless as a helper or target, because it is not up or this node has never heard from it.
// Its silence would say nothing about a link.
func (t *linkCheck) isUnfit(e *records.Entry) bool {
	return e.Status() != StatusUp || !t.table.IsTrusted(e)
}

// request asks a helper to probe a random member. isRepeat becomes linkRequest.isRepeat.
func (t *linkCheck) request(helper *records.Entry, isRepeat bool) {
	to, hasRoute := t.peers.route(helper)
	targets := t.peers.pickPeers(1, func(e *records.Entry) bool { return t.isUnfit(e) || !t.peers.canHelp(helper, e) })
	if !hasRoute || len(targets) == 0 {
		return
	}
	sequence := t.random.sequence()
	t.requests[sequence] = linkRequest{helper.Key(), t.now, isRepeat}
	t.recent.Requests++
	if isRepeat {
		t.recent.Repeats++
	}
	d := t.newEnvelope(to)
	d.setProbeRequest(targets[0].Subject(), sequence, t.rtt.MaxTimeout()+max(t.distanceWait(helper), t.distanceWait(targets[0])))
	t.post(d)
}

// handleProbeReply counts a helper's reply, and reports whether the reply belongs to this test.
func (t *linkCheck) handleProbeReply(from *sender) bool {
	reply := from.envelope.ProbeReply
	request, ok := t.requests[reply.Sequence]
	if !ok || request.helper != from.envelope.Sender {
		return false
	}
	delete(t.requests, reply.Sequence)
	t.replier = request.helper
	t.recent.Replies++
	if request.isRepeat {
		t.recent.RepeatReplies++
	}
	if reply.Result != hearsayv1.ProbeResultAck {
		t.recent.Nacks++
	}
	if request.sentAt < t.afterPeriods(-lateReplyPeriods) {
		t.late++
	}
	switch {
	case t.state == linkRestored && t.recent.RepeatReplies == restoredReplies:
		t.end(t.now)
	case t.state == linkDoubtful && t.late >= lateReplies:
		t.end(t.afterPeriods(networkRestPeriods))
	}
	return true
}

// endPeriod adds the finished probe interval to the sample, and judges the link. An interval without any reply is left out,
// because it may be an outage rather than packet loss.
func (t *linkCheck) endPeriod() {
	recent := t.recent
	t.recent = suspicion.LinkSample{}
	maps.DeleteFunc(t.requests, func(_ uint32, r linkRequest) bool { return r.sentAt < t.afterPeriods(-suspicion.MinTestPeriods) })
	t.soundPeriods++
	if !recent.IsSound() {
		t.soundPeriods = 0
	}
	if recent.Replies > 0 {
		t.total.Add(recent)
		t.periods++
	}
	if t.isLossy() {
		t.review()
	} else {
		t.decide()
	}
}

// decide judges a link that is not known to be lossy. The test ends, finds the link lossy, or goes on.
func (t *linkCheck) decide() {
	isComplete := t.periods >= suspicion.MinTestPeriods
	switch {
	case t.total.BlamesNetwork():
		t.endFalseAlarm(networkRestPeriods)
	case t.soundPeriods > 0, isComplete && t.total.IsPassable():
		t.endFalseAlarm(restPeriods)
	// Give up without a result: this node reaches nobody, or the test has reached its time limit.
	case t.partition.IsIsolated(), t.rounds == suspicion.MaxTestPeriods*roundsPerPeriod:
		t.end(t.afterPeriods(restPeriods))
	case isComplete && t.total.IsLossy():
		t.beginSample()
		t.state = linkLossy
		if t.cfg.QuickReturn {
			t.tolerate()
		}
	default:
		t.state = linkDoubtful
	}
}

// endFalseAlarm ends a test that has found no fault in this node's link, and pauses for at least the given probe intervals.
// Lasting loss in the network raises one false alarm after the other, so each doubles the pause.
func (t *linkCheck) endFalseAlarm(periods int) {
	t.rest = min(max(2*t.rest, periods), maxRestPeriods)
	t.end(t.afterPeriods(time.Duration(t.rest)))
}

// review judges a link that is known to be lossy. The test ends after a few sound probe intervals in a row, or after a long
// sample in which most requests got a reply.
func (t *linkCheck) review() {
	switch isComplete := t.periods == suspicion.ReviewPeriods; {
	case t.soundPeriods == suspicion.SoundPeriods, isComplete && t.total.IsPassable():
		t.end(t.now)
	case isComplete:
		t.beginSample()
	}
}

// beginSample stores the loss rate of the finished sample, and begins an empty sample.
func (t *linkCheck) beginSample() {
	t.lossPercent = 100 - 100*t.total.Replies/max(t.total.Requests, 1)
	t.total = suspicion.LinkSample{}
	t.periods = 0
}

// end ends the test. The next alarm needs new losses, and is not heeded before restUntil.
func (t *linkCheck) end(restUntil Instant) {
	t.log.takeAlarm()
	*t = linkCheck{base: t.base, log: t.log, nextAt: restUntil, endedAt: t.now, rest: t.rest}
}
