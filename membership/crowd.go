package membership

import (
	"cmp"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

const (
	// crowdSize is the number of nodes that make a crowd if they start within a period.
	// In a large cluster, so many starts are everyday life, and it takes one for each membersPerStart members.
	crowdSize       = 24
	membersPerStart = 25
	// A crowd ends after calmPeriods with fewer than calmSize starts in each, and after maxCrowdPeriods in any
	// case. The next one can begin after as long a time as it has lasted, or after maxCrowdPeriods.
	calmSize        = 4
	calmPeriods     = 3
	maxCrowdPeriods = 15
	// Over connections, late answers prolong a crowd, to maxSlowCrowdPeriods at most.
	maxSlowCrowdPeriods = 60
	// An answer is late by the time that it takes beyond handshakeTrips of the quickest round trips. A node pauses
	// pausesPerDelay times as long between two greetings, but maxPausePeriods at most.
	handshakeTrips  = 3
	pausesPerDelay  = 20
	maxPausePeriods = 10
	// Each start is work for each member. A cluster grows quickly if the starts in a period, times the members,
	// reach growthWork.
	growthWork             = 600
	growthWorkWithPartners = 200
	// maxOpenJoins is the number of nodes that a seed serves at the same time. More are a crowd.
	maxOpenJoins = 16
	// latePeriods is how long a missed deadline counts as a sign of overload.
	latePeriods = 2
	// seedGracePeriods is how long after a crowd the silence of a seed is still no evidence.
	seedGracePeriods = 10
	// busyPeriods is how long a crowd explains the death of a seed.
	busyPeriods = 60
)

// isStart reports whether a record can be a step of its member's start.
func isStart(e *records.Entry) bool {
	return (e.Status() == StatusJoining || e.Status() == StatusUp) && e.Incarnation() == 0
}

// crowd detects that many nodes start at the same time (a thundering herd).
// Seeds, shared hosts and the network are then overloaded for some seconds.
// Answers are late, and each repetition, indirect probe and accusation adds load. So
// in a crowd, a node waits longer, keeps to its partners, and takes silence for no evidence. It passes on
// the starts in batches. Over connections, where a datagram costs most, it only compares tables.
type crowd struct {
	*core
	// starts counts the nodes that have started since countedAt.
	starts    int
	countedAt Instant
	// growsUntil is the end of pace.isGrowing.
	growsUntil Instant
	// slowest is the longest time that a member took to answer while this node joined.
	slowest time.Duration
	// quickest is the shortest round trip in this crowd, and delay how late the last answers were.
	quickest, delay time.Duration
	load            seedLoad
	// isBusy: a crowd is joining through this node. Its envelopes say so. mustSendDead: the crowd has not received
	// the dead members yet.
	isBusy, mustSendDead bool
	// busySeed is a seed that has said that it is busy, and not the opposite since.
	busySeed destination
}

// seedLoad counts the nodes that are joining through this one.
type seedLoad struct {
	// open is the number of Joins since countedAt, less that of members which have become Up. The last Join came
	// from the key last, at joinAt.
	open              int
	last              uint64
	countedAt, joinAt Instant
	// repeated is the key of the last node that has repeated its Join.
	repeated uint64
	// lateAt is when this node last ran late.
	lateAt Instant
}

// advance moves the pace to the time of a new input.
func (w *crowd) advance() {
	w.pace.now = w.now
	if w.pace.isInCrowd || w.pace.isGrowing {
		w.updatePace()
	}
}

// updatePace computes the pace. That is due after each note, and at each input while the pace is slower than usual.
func (w *crowd) updatePace() {
	p, period, interval := &w.pace, w.cfg.ProbeInterval, w.cfg.GossipInterval
	p.period, p.hasConnections = period, w.cfg.Partners
	p.isInCrowd, p.isGrowing = w.now < p.crowdUntil, w.now < w.growsUntil
	sinceJoin := w.now.Sub(w.load.joinAt)
	w.isBusy = p.isInCrowd && w.load.joinAt != 0 && (sinceJoin < period/2 || w.runsLate() && sinceJoin < calmPeriods*period)
	p.isBackingOff = w.cfg.Partners && w.busySeed.key != 0 && p.isInCrowd && !w.isBusy
	p.crowdPause = min(max(w.now.Sub(p.crowdSince)/4, interval/8), interval*3/4)
	p.isSparing, p.greetingPause = p.isInCrowd && w.cfg.Partners, min(pausesPerDelay*w.delay, maxPausePeriods*period)
	if p.isSparing {
		p.answerWait = min(period+2*w.delay, growthPeriods*period)
	} else if p.isInCrowd {
		p.answerWait = min(interval+w.slowest, period)
	}
}

// scale is the factor of crowdSize and calmSize in this cluster.
func (w *crowd) scale() int { return 1 + w.table.LiveCount()/(crowdSize*membersPerStart) }

// noteStarts notes that some nodes have started.
func (w *crowd) noteStarts(count int) {
	p, period := &w.pace, w.cfg.ProbeInterval
	if w.now.Sub(w.countedAt) > period {
		w.starts, w.countedAt = 0, w.now
	}
	limit := growthWork
	if w.cfg.Partners {
		limit = growthWorkWithPartners
	}
	w.starts += count
	if w.starts > 1 && int64(w.starts)*int64(w.table.LiveCount()) >= int64(limit) {
		w.growsUntil = w.afterPeriods(calmPeriods)
	}
	begins := !p.isInCrowd && w.starts >= crowdSize*w.scale() && w.now.Sub(p.crowdUntil) >= min(p.crowdUntil.Sub(p.crowdSince), maxCrowdPeriods*period)
	if begins {
		p.crowdSince, w.slowest, w.busySeed = w.now, 0, destination{}
		w.quickest, w.delay = 0, 0
	}
	if begins || p.isInCrowd && w.starts >= calmSize*w.scale() {
		p.crowdUntil = max(p.crowdUntil, min(w.afterPeriods(calmPeriods), p.crowdSince.Add(maxCrowdPeriods*period)))
	}
	w.updatePace()
}

// noteAnswer notes the time that a member has taken to answer, unless it is 0.
func (w *crowd) noteAnswer(key uint64, d time.Duration) {
	if !w.pace.isSparing || d == 0 {
		return
	}
	w.quickest = min(cmp.Or(w.quickest, d), d, w.rtt.MaxTimeout())
	usual := w.quickest
	if e := w.table.Lookup(key); e != nil && e.Zone() != w.cfg.Zone {
		usual = w.rtt.MaxTimeout()
	}
	w.delay = w.delay * 2 / 3
	w.noteDelay(d - handshakeTrips*usual)
}

// noteDelay notes by how much an answer is late. The handshakes of a crowd follow its starts, and take the longer
// the less CPU there is. So over connections, the crowd lasts while answers are late.
func (w *crowd) noteDelay(d time.Duration) {
	p, period := &w.pace, w.cfg.ProbeInterval
	w.delay = max(w.delay, d)
	w.updatePace()
	if p.isSparing && pausesPerDelay*d >= period {
		until := w.afterPeriods(calmPeriods).Add(p.greetingPause)
		p.crowdUntil = max(p.crowdUntil, min(until, p.crowdSince.Add(maxSlowCrowdPeriods*period)))
	}
}

// noteBusy notes whether the sender of an envelope is busy.
func (w *crowd) noteBusy(from *sender) {
	if hasFlag(from, hearsayv1.EnvelopeFlagBusy) {
		w.noteStarts(crowdSize * w.scale())
		w.busySeed = w.replyTo(from)
		w.updatePace()
	} else if from.envelope.Sender == w.busySeed.key {
		w.busySeed = destination{}
		w.updatePace()
	}
}

// noteProgress notes a changed record, and reports whether it is a step of a start in a crowd. The members
// that a joining node finds Up have started earlier.
func (w *crowd) noteProgress(e *records.Entry, outcome records.Outcome) bool {
	isUp := e.Status() == StatusUp
	if !isStart(e) || outcome.Has(records.StateVersionOnly) {
		return false
	}
	if isUp {
		w.load.open = max(w.load.open-1, 0)
	}
	if !isUp || w.pace.isInCrowd || w.isJoined && outcome.Has(records.Started) {
		w.noteStarts(1)
	}
	return w.pace.isInCrowd
}

// noteLateness notes that this node has missed a deadline.
func (w *crowd) noteLateness() { w.load.lateAt = w.now }

// runsLate reports whether this node has connections, and has missed a deadline a moment ago. It may then be working
// on handshakes, of which the coordinator sees nothing.
func (w *crowd) runsLate() bool {
	return w.cfg.Partners && w.load.lateAt != 0 && w.load.lateAt > w.afterPeriods(-latePeriods)
}

// mayBurdenSeeds reports whether the seeds may be busy with handshakes although they have not said so: a crowd has just
// ended here, or this node runs late, and may share their host.
func (w *crowd) mayBurdenSeeds() bool {
	return w.cfg.Partners && w.pace.crowdUntil != 0 && w.pace.crowdUntil > w.afterPeriods(-seedGracePeriods) || w.runsLate()
}

// noteJoin counts a Join, and reports whether it is one too many.
//
// Over connections, a crowd waits in handshakes, and its Joins arrive slowly. But a node that had to wait has
// repeated its Join by then, so a few such nodes count as a crowd. One is enough for a seed that runs late.
func (w *crowd) noteJoin(key uint64) bool {
	s, p := &w.load, &w.pace
	if w.now.Sub(s.countedAt) > w.cfg.ProbeInterval { // observers never become Up
		s.open, s.last, s.countedAt = 0, 0, w.now
	}
	if key != s.last {
		s.open++
	} else if w.cfg.Partners && key != s.repeated {
		s.repeated = key
		w.noteStarts(crowdSize * w.scale() / calmSize)
		if w.runsLate() {
			w.noteStarts(crowdSize * w.scale())
		}
	}
	s.last, s.joinAt = key, w.now
	if s.open > maxOpenJoins {
		w.noteStarts(crowdSize * w.scale())
	}
	w.updatePace()
	if w.isBusy {
		if w.now >= p.busyUntil {
			w.emit(SeedBusy{})
		}
		p.busyUntil, w.mustSendDead = w.afterPeriods(busyPeriods), w.cfg.Partners
	}
	return s.open > maxOpenJoins
}

// noteAnswerTime notes how long a member took to answer this node while it joins.
func (w *crowd) noteAnswerTime(key uint64, d time.Duration) {
	w.slowest = max(w.slowest, d)
	w.noteAnswer(key, d)
	w.updatePace()
}

// takeMustSendDead reports, once, that a crowd has ended which has not received the dead members, and when it began.
func (w *crowd) takeMustSendDead() (since Instant, isDue bool) {
	isDue = w.mustSendDead && !w.pace.isInCrowd
	w.mustSendDead = w.mustSendDead && !isDue
	return w.pace.crowdSince, isDue
}

// isJoiningHere reports whether a member is the last one that joins through this node, outside a crowd.
func (w *crowd) isJoiningHere(e *records.Entry) bool {
	return e.Key() == w.load.last && e.Status() == StatusJoining && !w.pace.isInCrowd
}
