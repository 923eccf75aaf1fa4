package membership

import (
	"net/netip"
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
	// Meanwhile, the first answer to a probe may take growthPatience times the timeout, but growthPeriods at most.
	growthPatience = 40
	growthPeriods  = 4
	// maxOpenJoins is the number of nodes that a seed serves at the same time. More are a crowd.
	maxOpenJoins = 16
	// busyPeriods is how long a crowd explains the death of a seed.
	busyPeriods = 60
)

// crowd detects that many nodes start at the same time. Seeds, shared hosts and the network are then
// overloaded for some seconds. Answers are late, and each repetition, indirect probe and accusation adds load. So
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

func (c *core) isInCrowd() bool { return c.now < c.crowd.until }

// isGrowing reports whether nodes start in quick succession, which can go on for any time. A node then keeps
// to its partners, waits longer for answers, and leaves the starts to the gossip rounds.
func (c *core) isGrowing() bool { return c.now < c.crowd.growsUntil }

// firstWait returns how long a member has to answer a probe before helpers are asked.
func (c *core) firstWait(e *records.Entry, timeout time.Duration) time.Duration {
	if !c.isGrowing() || e.Accused() {
		return timeout
	}
	return min(growthPatience*timeout, growthPeriods*c.cfg.ProbeInterval)
}

// roundInterval returns the time between two gossip rounds.
func (c *core) roundInterval() time.Duration {
	if c.cfg.Partners && c.isGrowing() {
		return max(c.cfg.GossipInterval, c.cfg.ProbeInterval/2)
	}
	return c.cfg.GossipInterval
}

// noteStarts notes that some nodes have started.
func (c *core) noteStarts(count int) {
	w, period := &c.crowd, c.cfg.ProbeInterval
	if c.now.Sub(w.countedAt) > period {
		w.starts, w.countedAt = 0, c.now
	}
	limit := growthWork
	if c.cfg.Partners {
		limit = growthWorkWithPartners
	}
	if w.starts += count; w.starts > 1 && w.starts*c.table.LiveCount() >= limit {
		w.growsUntil = c.now.Add(calmPeriods * period)
	}
	if w.starts < calmSize {
		return
	}
	if !c.isInCrowd() {
		if w.starts < crowdSize || c.now.Sub(w.until) < w.until.Sub(w.since) {
			return
		}
		w.since, w.busy, w.slowest = c.now, destination{}, 0
	}
	w.until = min(c.now.Add(calmPeriods*period), w.since.Add(maxCrowdPeriods*period))
}

// countJoining returns the number of other members that are joining.
func (c *core) countJoining() (count int) {
	for _, e := range c.table.Peers() {
		if e.Status() == StatusJoining {
			count++
		}
	}
	return count
}

// answerWait returns how long the node waits for an answer before it asks another member.
func (c *core) answerWait() time.Duration {
	switch {
	case !c.isInCrowd():
		return c.cfg.GossipInterval
	case c.cfg.Partners:
		return c.cfg.ProbeInterval
	}
	return min(c.cfg.GossipInterval+c.crowd.slowest, c.cfg.ProbeInterval)
}

// crowdPause returns the time from an answer to the next question for a digest, or between two pushes. The
// slower the answer and the longer the crowd lasts, the more starts one exchange covers.
func (c *core) crowdPause(answerTook time.Duration) time.Duration {
	least := min(max(c.now.Sub(c.crowd.since)/4, c.cfg.GossipInterval/8), c.cfg.GossipInterval*3/4)
	return min(least+2*answerTook, c.cfg.ProbeInterval)
}

// isBusy reports whether a crowd is joining through this node. Its envelopes say so.
func (c *core) isBusy() bool {
	return c.isInCrowd() && c.load.joinAt != 0 && c.now.Sub(c.load.joinAt) < c.cfg.ProbeInterval/2
}

// noteBusy notes whether the sender of an envelope is busy.
func (c *core) noteBusy(from *sender) {
	if hasFlag(from, hearsayv1.EnvelopeFlagBusy) {
		c.noteStarts(crowdSize)
		c.crowd.busy = c.replyTo(from)
	} else if from.envelope.Sender == c.crowd.busy.key {
		c.crowd.busy = destination{}
	}
}

// isResting reports whether this node waits until a seed has let the crowd in. Handshakes take the seed long,
// and longer if the others use the same processors. Each new member would also change the partners again.
func (c *core) isResting() bool {
	return c.cfg.Partners && c.crowd.busy.key != 0 && c.isInCrowd() && !c.isBusy()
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
	// owesDead: the crowd has not received the dead members yet.
	owesDead bool
	// busyUntil is busyPeriods after the last Join that found this node busy.
	busyUntil Instant
}

// noteProgress notes a changed record, and reports whether it is a step of a start in a crowd. The members
// that a joining node finds Up have started earlier.
func (c *core) noteProgress(e *records.Entry, outcome records.Outcome) bool {
	isUp := e.Status() == StatusUp
	if !isUp && e.Status() != StatusJoining || e.Incarnation() > 0 || outcome.Has(records.StateVersionOnly) {
		return false
	}
	if isUp {
		c.load.open = max(c.load.open-1, 0)
	}
	if !isUp || c.isInCrowd() || c.isJoined && outcome.Has(records.Started) {
		c.noteStarts(1)
	}
	return c.isInCrowd()
}

// isOneOfManyStarts reports whether a record can wait for the gossip round, which passes on several starts in one
// datagram. In a crowd, the pushes do that.
func (c *core) isOneOfManyStarts(e *records.Entry) bool {
	return c.isGrowing() && !c.isInCrowd() && e.Status() == StatusUp && e.Incarnation() == 0
}

// noteJoin counts a Join, and reports whether it is one too many.
//
// Over connections, a crowd waits in handshakes, and its Joins arrive slowly. But a node that had to wait has
// repeated its Join by then, so a few such nodes count as a crowd.
func (c *core) noteJoin(key uint64) bool {
	s := &c.load
	if c.now.Sub(s.countedAt) > c.cfg.ProbeInterval { // observers never become Up
		s.open, s.last, s.countedAt = 0, 0, c.now
	}
	if key != s.last {
		s.open++
	} else if c.cfg.Partners && key != s.repeated {
		s.repeated = key
		c.noteStarts(crowdSize / calmSize)
	}
	s.last, s.joinAt = key, c.now
	if s.open > maxOpenJoins {
		c.noteStarts(crowdSize)
	}
	if c.isBusy() {
		if c.now >= s.busyUntil {
			c.emit(SeedBusy{})
		}
		s.busyUntil, s.owesDead = c.afterPeriods(busyPeriods), c.cfg.Partners
	}
	return s.open > maxOpenJoins
}

// isJoiningHere reports whether a member is the last one that joins through this node, outside a crowd.
func (c *core) isJoiningHere(e *records.Entry) bool {
	return e.Key() == c.load.last && e.Status() == StatusJoining && !c.isInCrowd()
}

// deputyDraws limits the search for a deputy.
const deputyDraws = 8

// deputy returns the address of a member from which a joining node can get the table, or the zero value.
func (c *core) deputy(joining *sender) netip.AddrPort {
	peers := c.table.Peers()
	for range min(deputyDraws, len(peers)) {
		e := peers[c.random.peers.IntN(len(peers))]
		if to, ok := c.routeVia(joining.in.Network, e); ok && e.IsHeard() && e.Status() == StatusUp && e != joining.entry && !c.quarantine.has(e) {
			return to.address
		}
	}
	return netip.AddrPort{}
}
