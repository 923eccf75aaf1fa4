package membership

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// linkLog remembers probes that needed a second attempt or a helper. The member runs, so nobody is accused, and only
// this log shows the bad link. The prober writes it, and Condition and the linkCheck read it. It is empty while nothing is lost.
type linkLog struct {
	// probes are the answered probes of the last linkPeriods since a lost one, the latest one last.
	probes []answeredProbe
	// indirect are the members that have sent nothing to this node since a helper answered for them.
	indirect []indirectMember
	// unchecked counts the probes since the last alarm.
	unchecked int
}

type answeredProbe struct {
	// probeAttempt is the first attempt.
	probeAttempt
	isLost bool
}

type indirectMember struct {
	subject         records.Subject
	probes          int
	firstAt, lastAt Instant
}

const (
	maxAnsweredProbes  = 128
	maxIndirectMembers = 16
	// A link is blocked after blockedProbes in a row that only helpers answered, within blockedPeriods or more.
	blockedProbes  = 3
	blockedPeriods = 5
	// A node loses packets if, within linkPeriods, at least minLostProbes and one of lossShare were lost.
	linkPeriods   = 120
	minLostProbes = 6
	lossShare     = 5
	// The link is checked if alarmLosses of the last alarmProbes were lost.
	alarmLosses = 4
	alarmProbes = 7
)

// noteAnswer records the end of a probe of a member that runs. since is the time of the oldest probe that counts.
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

// takeAlarm reports, once, that most of the latest probes were lost, and not all to one member.
func (l *linkLog) takeAlarm() bool {
	var losses int
	var subject uint64
	var areSeveral bool
	for _, p := range l.probes[max(0, len(l.probes)-min(l.unchecked, alarmProbes)):] {
		if p.isLost {
			areSeveral = areSeveral || losses > 0 && p.subject != subject
			losses, subject = losses+1, p.subject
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
	d.probes, d.lastAt = d.probes+1, now
	l.indirect = append(l.indirect[max(0, len(l.indirect)-maxIndirectMembers+1):], d)
	if d.probes >= blockedProbes { // that is no random loss
		l.probes = slices.DeleteFunc(l.probes, func(p answeredProbe) bool { return p.subject == subject.Key })
	}
}

// noteEnvelope records that a member has reached this node. An ack may be the late one of a first attempt.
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
	// Each member has its turn within this time, unless the node has stopped probing it.
	since := c.afterPeriods(-4*time.Duration(len(c.table.Peers())) - blockedPeriods)
	for _, d := range l.indirect {
		e := c.member(d.subject.Key)
		if e != nil && e.Generation() == d.subject.Generation && d.lastAt >= since &&
			d.probes >= blockedProbes && d.lastAt.Sub(d.firstAt) >= blockedPeriods*c.cfg.ProbeInterval {
			ids = append(ids, e.ID())
		}
	}
	return ids
}

// lossPercent returns the share of first attempts without an answer, or 0 if it is small. It leaves out the member with
// the most of them: if that is the only one, the fault is probably there.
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
	allSent, allLost = allSent-sent[worst], allLost-lost[worst]
	if allLost < minLostProbes || allLost*lossShare < allSent {
		return 0
	}
	return 100 * allLost / allSent
}
