package membership

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

const (
	// crowdSize is the number of nodes that make a crowd if they start within a period.
	crowdSize = 24
	// A crowd ends after calmPeriods with fewer than calmSize starts in each, and after maxCrowdPeriods in any
	// case. The next one can begin after as long a time as it has lasted.
	calmSize        = 4
	calmPeriods     = 3
	maxCrowdPeriods = 15
	// Each start is work for each member. A cluster grows quickly if the starts in a period, times the members,
	// reach growthWork.
	growthWork             = 600
	growthWorkWithPartners = 200
	// Meanwhile, the first answer to a probe may take growthTimeouts times the timeout, but growthPeriods at most.
	growthTimeouts = 40
	growthPeriods  = 4
	// maxOpenJoins is the number of nodes that a seed serves at the same time. More are a crowd.
	maxOpenJoins = 16
	// busyPeriods is how long a crowd explains the death of a seed.
	busyPeriods = 60
)

// pace tells the other parts how long to wait and how much to send. It slows them down while many nodes start. The
// coordinator and the joining report what they see, and only the pace writes its fields.
type pace struct {
	*core
	crowd crowd
	load  seedLoad
}

// crowd detects that many nodes start at the same time (a thundering herd).
// Seeds, shared hosts and the network are then overloaded for some seconds.
// Answers are late, and each repetition, indirect probe and accusation adds load. So
// in a crowd, a node waits longer, keeps to its partners, and takes silence for no evidence. It passes on
// the starts in batches. Over connections, where a datagram costs most, it only compares tables.
type crowd struct {
	// starts counts the nodes that have started since countedAt.
	starts    int
	countedAt Instant
	// growsUntil is the end of isGrowing.
	growsUntil Instant
	// The last crowd lasts from since to until.
	since, until Instant
	// slowest is the longest time that a member took to answer while this node joined.
	slowest time.Duration
	// busy is a seed that has said that it is busy, and not the opposite since.
	busy destination
}

func (p *pace) isInCrowd() bool { return p.now < p.crowd.until }

// isGrowing reports whether nodes start in quick succession, which can go on for any time. A node then keeps
// to its partners, waits longer for answers, and leaves the starts to the gossip rounds.
func (p *pace) isGrowing() bool { return p.now < p.crowd.growsUntil }

// firstWait returns how long a member has to answer a probe before helpers are asked.
func (p *pace) firstWait(e *records.Entry, timeout time.Duration) time.Duration {
	if !p.isGrowing() || e.Accused() {
		return timeout
	}
	return min(growthTimeouts*timeout, growthPeriods*p.cfg.ProbeInterval)
}

// roundInterval returns the time between two gossip rounds.
func (p *pace) roundInterval() time.Duration {
	if p.cfg.Partners && p.isGrowing() {
		return max(p.cfg.GossipInterval, p.cfg.ProbeInterval/2)
	}
	return p.cfg.GossipInterval
}

// noteStarts notes that some nodes have started.
func (p *pace) noteStarts(count int) {
	w, period := &p.crowd, p.cfg.ProbeInterval
	if p.now.Sub(w.countedAt) > period {
		w.starts, w.countedAt = 0, p.now
	}
	limit := growthWork
	if p.cfg.Partners {
		limit = growthWorkWithPartners
	}
	if w.starts += count; w.starts > 1 && w.starts*p.table.LiveCount() >= limit {
		w.growsUntil = p.now.Add(calmPeriods * period)
	}
	if w.starts < calmSize {
		return
	}
	if !p.isInCrowd() {
		if w.starts < crowdSize || p.now.Sub(w.until) < w.until.Sub(w.since) {
			return
		}
		w.since, w.busy, w.slowest = p.now, destination{}, 0
	}
	w.until = min(p.now.Add(calmPeriods*period), w.since.Add(maxCrowdPeriods*period))
}

// answerWait returns how long the node waits for an answer before it asks another member.
func (p *pace) answerWait() time.Duration {
	switch {
	case !p.isInCrowd():
		return p.cfg.GossipInterval
	case p.cfg.Partners:
		return p.cfg.ProbeInterval
	}
	return min(p.cfg.GossipInterval+p.crowd.slowest, p.cfg.ProbeInterval)
}

// crowdPause returns the time from an answer to the next question for a digest, or between two pushes. The
// slower the answer and the longer the crowd lasts, the more starts one exchange covers.
func (p *pace) crowdPause(answerTook time.Duration) time.Duration {
	least := min(max(p.now.Sub(p.crowd.since)/4, p.cfg.GossipInterval/8), p.cfg.GossipInterval*3/4)
	return min(least+2*answerTook, p.cfg.ProbeInterval)
}

// isBusy reports whether a crowd is joining through this node. Its envelopes say so.
func (p *pace) isBusy() bool {
	return p.isInCrowd() && p.load.joinAt != 0 && p.now.Sub(p.load.joinAt) < p.cfg.ProbeInterval/2
}

// noteBusy notes whether the sender of an envelope is busy.
func (p *pace) noteBusy(from *sender) {
	if hasFlag(from, hearsayv1.EnvelopeFlagBusy) {
		p.noteStarts(crowdSize)
		p.crowd.busy = p.replyTo(from)
	} else if from.envelope.Sender == p.crowd.busy.key {
		p.crowd.busy = destination{}
	}
}

// isBackingOff reports whether this node waits until a seed has let the crowd in. Handshakes take the seed long,
// and longer if the others use the same processors. Each new member would also change the partners again.
func (p *pace) isBackingOff() bool {
	return p.cfg.Partners && p.crowd.busy.key != 0 && p.isInCrowd() && !p.isBusy()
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
	// mustSendDead: the crowd has not received the dead members yet.
	mustSendDead bool
	// busyUntil is busyPeriods after the last Join that found this node busy.
	busyUntil Instant
}

// noteProgress notes a changed record, and reports whether it is a step of a start in a crowd. The members
// that a joining node finds Up have started earlier.
func (p *pace) noteProgress(e *records.Entry, outcome records.Outcome) bool {
	isUp := e.Status() == StatusUp
	if !isUp && e.Status() != StatusJoining || e.Incarnation() > 0 || outcome.Has(records.StateVersionOnly) {
		return false
	}
	if isUp {
		p.load.open = max(p.load.open-1, 0)
	}
	if !isUp || p.isInCrowd() || p.isJoined && outcome.Has(records.Started) {
		p.noteStarts(1)
	}
	return p.isInCrowd()
}

// isOneOfManyStarts reports whether a record can wait for the gossip round, which passes on several starts in one
// datagram. In a crowd, the pushes do that.
func (p *pace) isOneOfManyStarts(e *records.Entry) bool {
	return p.isGrowing() && !p.isInCrowd() && e.Status() == StatusUp && e.Incarnation() == 0
}

// noteJoin counts a Join, and reports whether it is one too many.
//
// Over connections, a crowd waits in handshakes, and its Joins arrive slowly. But a node that had to wait has
// repeated its Join by then, so a few such nodes count as a crowd.
func (p *pace) noteJoin(key uint64) bool {
	s := &p.load
	if p.now.Sub(s.countedAt) > p.cfg.ProbeInterval { // observers never become Up
		s.open, s.last, s.countedAt = 0, 0, p.now
	}
	if key != s.last {
		s.open++
	} else if p.cfg.Partners && key != s.repeated {
		s.repeated = key
		p.noteStarts(crowdSize / calmSize)
	}
	s.last, s.joinAt = key, p.now
	if s.open > maxOpenJoins {
		p.noteStarts(crowdSize)
	}
	if p.isBusy() {
		if p.now >= s.busyUntil {
			p.emit(SeedBusy{})
		}
		s.busyUntil, s.mustSendDead = p.afterPeriods(busyPeriods), p.cfg.Partners
	}
	return s.open > maxOpenJoins
}

// noteAnswerTime notes how long a member took to answer this node while it joins.
func (p *pace) noteAnswerTime(d time.Duration) { p.crowd.slowest = max(p.crowd.slowest, d) }

// takeMustSendDead reports, once, that a crowd has ended which has not received the dead members.
func (p *pace) takeMustSendDead() bool {
	isDue := p.load.mustSendDead && !p.isInCrowd()
	p.load.mustSendDead = p.load.mustSendDead && !isDue
	return isDue
}

// isJoiningHere reports whether a member is the last one that joins through this node, outside a crowd.
func (p *pace) isJoiningHere(e *records.Entry) bool {
	return e.Key() == p.load.last && e.Status() == StatusJoining && !p.isInCrowd()
}
