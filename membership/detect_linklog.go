package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// linkLog remembers probes that succeeded only at a second attempt, or through a helper (another member that probes on this
// node's behalf). Such a probe is called lost here. The member runs, so nobody suspects it, and only this log shows the bad link.
//
// The prober writes the log. Coordinator.Condition reads it for operators, and the linkCheck to decide when to test this node's
// link. It holds no memory while nothing is lost.
type linkLog struct {
	// probes are the successful probes of the last linkPeriods, oldest first. Recording begins with a lost probe, and the list is
	// dropped when it has no lost probe left.
	probes []answeredProbe
	// indirect has the members that have sent nothing to this node since a helper reached them, the latest last.
	indirect []indirectMember
	// unchecked counts the probes that were added since takeAlarm last returned true.
	unchecked int
}

// answeredProbe is a probe that has shown its member to be running.
type answeredProbe struct {
	// probeAttempt is the first datagram of the probe.
	probeAttempt
	// isLost is true if that datagram has got no ack.
	isLost bool
}

// indirectMember is a member that this node has lately reached only through helpers.
type indirectMember struct {
	// subject identifies the member and its process.
	subject records.Subject
	// probes counts the probes in a row that succeeded only through a helper.
	probes int
	// firstAt is when the first of these probes ended.
	firstAt Instant
	// lastAt is when the latest of these probes ended.
	lastAt Instant
}

const (
	// The largest lengths of linkLog.probes and linkLog.indirect.
	maxAnsweredProbes  = 128
	maxIndirectMembers = 16
	// The link to a member is blocked if blockedProbes in a row needed a helper, over at least blockedPeriods probe intervals.
	blockedProbes  = 3
	blockedPeriods = 5
	// linkPeriods is the number of probe intervals for which a probe counts.
	linkPeriods = 120
	// Packet loss is reported if at least minLostProbes were lost, and these are at least 1/lossShare of all probes.
	minLostProbes = 6
	lossShare     = 5
	// takeAlarm asks for a test of the link if alarmLosses of the last alarmProbes probes were lost.
	alarmLosses = 4
	alarmProbes = 7
)

// noteAnswer records a successful probe by its first attempt, and drops the probes that were sent before since.
func (l *linkLog) noteAnswer(first probeAttempt, isLost bool, since Instant) {
	if !isLost && len(l.probes) == 0 {
		return
	}
	l.probes = append(l.probes, answeredProbe{first, isLost})
	l.unchecked++
	start := max(0, len(l.probes)-maxAnsweredProbes)
	for start < len(l.probes) && l.probes[start].sentAt < since {
		start++
	}
	l.probes = slices.Delete(l.probes, 0, start)
	if !slices.ContainsFunc(l.probes, func(p answeredProbe) bool { return p.isLost }) {
		l.probes = nil
	}
}

// takeAlarm reports whether most of the latest probes were lost. The losses must concern several members, or the fault is
// probably at the other end. The same probes never raise a second alarm.
func (l *linkLog) takeAlarm() bool {
	var losses int
	var subject uint64
	var areSeveral bool
	for _, p := range l.probes[max(0, len(l.probes)-min(l.unchecked, alarmProbes)):] {
		if p.isLost {
			if losses > 0 && p.subject != subject {
				areSeveral = true
			}
			losses++
			subject = p.subject
		}
	}
	if losses < alarmLosses || !areSeveral {
		return false
	}
	l.unchecked = 0
	return true
}

// noteIndirectAck records that a helper has answered for a member.
func (l *linkLog) noteIndirectAck(subject records.Subject, now Instant) {
	d := indirectMember{subject: subject, firstAt: now}
	if i := slices.IndexFunc(l.indirect, func(d indirectMember) bool { return d.subject.Key == subject.Key }); i >= 0 {
		if l.indirect[i].subject.Generation == subject.Generation {
			d = l.indirect[i]
		}
		l.indirect = slices.Delete(l.indirect, i, i+1)
	}
	d.probes++
	d.lastAt = now
	l.indirect = append(l.indirect[max(0, len(l.indirect)-maxIndirectMembers+1):], d)
	if d.probes >= blockedProbes { // the link to this member is blocked, which must not count as packet loss
		l.probes = slices.DeleteFunc(l.probes, func(p answeredProbe) bool { return p.subject == subject.Key })
	}
}

// noteEnvelope records that a member has reached this node directly. ack is Envelope.Ack, or 0. If it acknowledges an
// attempt that was logged as lost, that attempt was only slow.
func (l *linkLog) noteEnvelope(key uint64, ack uint32) {
	l.indirect = slices.DeleteFunc(l.indirect, func(d indirectMember) bool { return d.subject.Key == key })
	for i := 0; ack != 0 && i < len(l.probes); i++ {
		if p := &l.probes[i]; p.subject == key && p.sequence == ack {
			p.isLost = false
		}
	}
}

// blocked returns the IDs of the live members that only helpers reach.
func (l *linkLog) blocked(c *core) (ids []string) {
	// The random order probes each of n members within 4n probe intervals. An older entry is of a member that this node
	// no longer probes.
	since := c.afterPeriods(-4*time.Duration(len(c.table.Peers())) - blockedPeriods)
	for _, d := range l.indirect {
		e := c.livePeer(d.subject.Key)
		isRecent := e != nil && e.Generation() == d.subject.Generation && d.lastAt >= since
		isLasting := d.probes >= blockedProbes && d.lastAt.Sub(d.firstAt) >= blockedPeriods*c.cfg.ProbeInterval
		if isRecent && isLasting {
			ids = append(ids, e.ID())
		}
	}
	return ids
}

// lossPercent returns the share of lost probes among the probes since a time, or 0 if it is too small to report. It leaves
// out the member with the most losses: if no other member has any, the fault is probably at that member.
func (l *linkLog) lossPercent(since Instant) int {
	sent, lost := make(map[uint64]int), make(map[uint64]int)
	var allSent, allLost int
	var worst uint64
	for _, p := range l.probes {
		if p.sentAt < since {
			continue
		}
		sent[p.subject]++
		allSent++
		if p.isLost {
			allLost++
			lost[p.subject]++
			if lost[p.subject] > lost[worst] {
				worst = p.subject
			}
		}
	}
	allSent -= sent[worst]
	allLost -= lost[worst]
	if allLost < minLostProbes || allLost*lossShare < allSent {
		return 0
	}
	return 100 * allLost / allSent
}
