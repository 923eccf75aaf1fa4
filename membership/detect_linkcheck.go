package membership

import (
	"maps"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
)

// linkCheck finds out whether the node's own link loses most packets. Such a node refutes each accusation sooner or later, so it
// would keep work that it cannot do. It steps out instead, until its link is sound.
//
// A test begins when many probes have needed a second attempt. The node then asks members for indirect probes of other
// members, which all releases answer. The number of replies measures its own link, and their results the rest of the
// network. So nobody steps out if all lose packets, or in a partition.
type linkCheck struct {
	base
	log *linkLog

	state linkState
	// nextAt is the time of the next round of requests. While the link is sound, no test begins before it.
	nextAt Instant
	// endedAt is the end of the last test.
	endedAt Instant
	// rest is the number of periods that the last false alarm has made the next test wait, or 0.
	rest int
	// total is a sample of some periods, and recent has the rounds of this period.
	total, recent   suspicion.LinkSample
	periods, rounds int
	// lossPercent is the share of requests without a reply in the last complete sample of a lossy link.
	lossPercent int
	// late counts the replies that took more than lateReplyPeriods.
	late int
	// soundPeriods counts the sound periods in a row.
	soundPeriods int
	// requests has the requests without a reply, by sequence. replier is the member that has replied last.
	requests map[uint32]linkRequest
	replier  uint64
}

type linkRequest struct {
	helper   uint64
	sentAt   Instant
	isRepeat bool
}

type linkState uint8

const (
	linkSound linkState = iota
	// linkRestored: the first period of a test after a death. A few replies end it, so that it delays no return.
	linkRestored
	linkDoubtful
	// linkLossy: the node stays out. The test goes on.
	linkLossy
	// linkTolerated: the link is lossy, but the cluster cannot do without the node, or it has Config.QuickReturn. The test goes on.
	linkTolerated
)

const (
	// Each round has one request to the last replier, and randomHelpers to others.
	roundsPerPeriod = 5
	randomHelpers   = 2
	// restoredReplies from the last replier show that a link is back.
	restoredReplies = 3
	// After a test that has found no fault, the next one waits for restPeriods, or longer if the whole network loses packets.
	// Lasting loss raises one false alarm after the other, so each doubles the wait, up to maxRestPeriods.
	restPeriods        = 5
	networkRestPeriods = 60
	maxRestPeriods     = 120
	// lateReplies after lateReplyPeriods show that packets are delayed rather than lost. A single one does not: on a lossy link,
	// QUIC holds datagrams back until an acknowledgement or a handshake gets through.
	lateReplies      = 4
	lateReplyPeriods = 3
)

// keepsOut reports whether a node that is out must wait for the test.
func (t *linkCheck) keepsOut() bool {
	return t.state != linkSound && t.state != linkTolerated && !t.cfg.QuickReturn
}

// tolerate lets the node work with a lossy link. It steps out again only after the link has been sound.
func (t *linkCheck) tolerate() {
	if t.state == linkLossy {
		t.state = linkTolerated
	}
}

func (t *linkCheck) isLossy() bool { return t.state == linkLossy || t.state == linkTolerated }

// step begins a test or sends its next round. It returns the time of the next call.
func (t *linkCheck) step() Instant {
	if t.stage != stageUp {
		return Never
	}
	if t.state == linkSound {
		t.beginIfDue()
	}
	if t.state != linkSound && t.now >= t.nextAt && t.rounds > 0 && t.rounds%roundsPerPeriod == 0 {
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

// beginIfDue begins a test after many lost probes, or before a node returns that has just missed answers. A link that loses
// nearly all packets kills the node before enough probes have ended for an alarm.
func (t *linkCheck) beginIfDue() {
	hasMissed := t.probeResults.missedAt > max(t.endedAt, t.now.Add(-t.cfg.PauseTolerance))
	switch {
	case t.selfState == selfReturning && hasMissed && !t.silences.isSilent(t.now) && len(t.table.Peers()) > 1:
		t.state, t.replier = linkRestored, t.heard.key
	case t.now >= t.nextAt && t.log.takeAlarm():
		t.state = linkDoubtful
	default:
		return
	}
	if t.nextAt < t.afterPeriods(-maxRestPeriods) {
		t.rest = 0
	}
	t.nextAt, t.requests = t.now, make(map[uint32]linkRequest)
}

func (t *linkCheck) sendRound() {
	t.rounds++
	t.nextAt = t.now.Add(t.cfg.ProbeInterval / roundsPerPeriod)
	if e := t.member(t.replier); e != nil {
		t.request(e, true)
	}
	for range randomHelpers {
		if picked := t.peers.pickPeers(1, t.isUnfit); len(picked) > 0 {
			t.request(picked[0], false)
		}
	}
}

// isUnfit reports whether the silence of a member would say nothing about a link.
func (t *linkCheck) isUnfit(e *records.Entry) bool {
	return e.Status() != StatusUp || t.table.IsDoubted(e)
}

// request asks a helper to probe a random member.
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
	d := t.open(to)
	d.setProbeRequest(targets[0].Subject(), sequence, t.rtt.MaxTimeout()+max(t.distanceWait(helper), t.distanceWait(targets[0])))
	t.post(d)
}

// handleProbeReply reports whether a reply belongs to the test.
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

// endPeriod judges the link by the last period, or by the whole sample.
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

// decide ends the doubt if the sample allows that.
func (t *linkCheck) decide() {
	isComplete := t.periods >= suspicion.MinTestPeriods
	switch {
	case t.total.BlamesNetwork():
		t.endFalseAlarm(networkRestPeriods)
	case t.soundPeriods > 0, isComplete && t.total.IsPassable():
		t.endFalseAlarm(restPeriods)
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

// endFalseAlarm ends a test that has found no fault of the own link. The next one waits for at least some periods.
func (t *linkCheck) endFalseAlarm(periods int) {
	t.rest = min(max(2*t.rest, periods), maxRestPeriods)
	t.end(t.afterPeriods(time.Duration(t.rest)))
}

// review ends the test of a lossy link soon if it is sound again, and later if it is only better.
func (t *linkCheck) review() {
	switch isComplete := t.periods == suspicion.ReviewPeriods; {
	case t.soundPeriods == suspicion.SoundPeriods, isComplete && t.total.IsPassable():
		t.end(t.now)
	case isComplete:
		t.beginSample()
	}
}

// beginSample keeps the result of the sample, and begins the next one.
func (t *linkCheck) beginSample() {
	t.lossPercent = 100 - 100*t.total.Replies/max(t.total.Requests, 1)
	t.total, t.periods = suspicion.LinkSample{}, 0
}

// end ends the test. The next one needs new losses, and begins at a time at the earliest.
func (t *linkCheck) end(restUntil Instant) {
	t.log.takeAlarm()
	*t = linkCheck{base: t.base, log: t.log, nextAt: restUntil, endedAt: t.now, rest: t.rest}
}
