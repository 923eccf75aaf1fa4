package topic

import (
	"cmp"
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// A subscription gets a notice of missed messages when its node sees a publisher crash (peer.go). This file covers processes that
// the node never sees as publishers, which happens in three ways:
//
//   - The subscriber is cut off from when the process opens its first publisher until it ends, and so takes it for quiet.
//   - The subscriber is cut off during the whole life of the process. Anti-entropy later repairs only the list of live members.
//   - The process restarts without a state file, and takes its generation counter from a seed that has not heard of the first
//     process. Both then have the same counter, so a subscriber that sees only the second notices no gap.
//
// So a member that sees a recent publisher end gossips a sighting of it. A subscriber gives a notice for a sighting of a
// process that its own view has not shown. A leaving member can report no later ends, so its farewell (its last gossiped state)
// lists all recent processes.

// sightingLog makes this node's sightings, and checks the sightings of other members. hub.mu guards it, and the caller of each
// method but advertise and confirm holds that mutex.
type sightingLog struct {
	hub *hub
	// published has the latest sightings that this node has decided to gossip, and the count of all so far.
	published topicv1.Sightings
	// advertised is the value of published.Count at the last successful write to member state.
	advertised uint64
	// confirmed is the highest value of advertised that all live members have confirmed.
	confirmed uint64
	// pending has the sightings about which takeTurn has yet to decide.
	pending []sighting
	// skippedTurns counts the consecutive ticks in which takeTurn has left the pending sightings to other members.
	skippedTurns int
	// accounted has the latest sightings that this node has handled, the oldest first. They cause no further notice.
	accounted []sighting
	// arrivals counts the calls of noteArrival, and so gives each its peer.arrival.
	arrivals uint64
}

// sighting says that one generation of a member has existed, and how far it had come.
type sighting struct {
	// member is the hash of the node ID (wire.Key). It is needed because two members can have the same generation.
	member uint64
	// generation identifies one start of the member.
	generation hearsay.Generation
	// stage is stageOver if the generation has ended for certain. Otherwise it is the member's incarnation plus 1. A member that
	// was declared dead can return with a higher incarnation and publish again, so each death is a separate sighting.
	stage uint32
	// isPublisher is set if the generation is known to have rolePublisher.
	isPublisher bool
}

// stageOver is the stage of a generation that has been removed or replaced.
const stageOver = 0

// includes reports whether other adds nothing to what s says.
func (s sighting) includes(other sighting) bool {
	if s.member != other.member || s.generation != other.generation {
		return false
	}
	if other.isPublisher && !s.isPublisher {
		return false
	}
	return s.stage == stageOver || s.stage == other.stage
}

func (s sighting) encode() topicv1.Sighting {
	return topicv1.Sighting{Member: s.member, Generation: uint64(s.generation), Stage: s.stage, IsPublisher: s.isPublisher}
}

func decodeSighting(s topicv1.Sighting) sighting {
	return sighting{s.Member, hearsay.Generation(s.Generation), s.Stage, s.IsPublisher}
}

// isOfProcess reports whether the sighting is of the process with a node ID and a generation. A process can raise its generation
// while it runs, which SameRun allows for.
func (s sighting) isOfProcess(id string, g hearsay.Generation) bool {
	return g.SameRun(s.generation) && wire.Key(id) == s.member
}

// outlives reports whether the sighting shows that the process of a peer may have run after the death that this node knows of.
// If the process has returned and ended while this node was cut off, this node's view never shows that.
func (s sighting) outlives(p *peer) bool {
	switch {
	case !p.mayHideLoss():
		// The member is quiet or still live, or has left so that this node knows exactly what it has missed.
		return false
	case s.generation != p.generation:
		return s.generation > p.generation
	case p.status == hearsay.StatusRemoved: // this node has seen the final end
		return false
	}
	return s.stage == stageOver || s.stage > p.incarnation+1
}

// endOf returns the sighting that says that a peer's generation is over.
func endOf(p *peer) sighting {
	return sighting{wire.Key(p.id), p.generation, stageOver, p.role == rolePublisher}
}

// sightingOf returns the sighting of a peer in its present status.
func sightingOf(p *peer) sighting {
	s := endOf(p)
	if p.status != hearsay.StatusRemoved {
		s.stage = p.incarnation + 1
	}
	return s
}

// noteArrival marks a peer that has become a publisher, or returned from the dead, as recent for recentIntervals.
func (l *sightingLog) noteArrival(p *peer) {
	l.arrivals++
	h := l.hub
	arrival := l.arrivals
	p.arrival = arrival
	h.node.After(recentIntervals*h.probeInterval, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if p.arrival == arrival {
			p.arrival = 0
		}
	})
}

// noteRestart is called before a new generation replaces the generation of a peer. This node has then seen the end by itself, so
// other members' sightings of it must cause no notice.
func (l *sightingLog) noteRestart(p *peer) {
	// The member is new to this node, or the view has already dropped its previous generation.
	if p.status == hearsay.StatusUnknown {
		return
	}
	l.tryAccount(endOf(p))
	if p.needsSighting() {
		l.report(endOf(p))
	}
}

// noteGone handles the death or removal of a peer.
func (l *sightingLog) noteGone(p *peer) {
	if p.needsSighting() {
		l.report(sightingOf(p))
	}
}

// recent returns the sightings for this node's farewell: the newest generations whose end it would have had to report.
func (l *sightingLog) recent() (generations []topicv1.Sighting) {
	peers := slices.DeleteFunc(inOrder(l.hub.peers), func(p *peer) bool { return !p.isDoubtful() })
	slices.SortFunc(peers, func(a, b *peer) int { return cmp.Compare(a.arrival, b.arrival) })
	for _, p := range lastOf(peers, maxSightings) {
		generations = append(generations, sightingOf(p).encode())
	}
	return generations
}

// read compares two versions of a peer's gossiped sightings, either of which may be nil. It gives a notice if a new sighting is of
// a process that this node has missed, or if more sightings were added than the peer still lists.
func (l *sightingLog) read(before, after *topicv1.Sightings) {
	before = cmp.Or(before, &topicv1.Sightings{})
	if after == nil || after.Count <= before.Count {
		return
	}
	added := after.Count - before.Count
	fresh := lastOf(after.Latest, int(min(added, maxSightings)))
	hasMissed := l.accountForMissed(fresh)
	if hasMissed || uint64(len(fresh)) < added {
		l.hub.noticeAll()
	}
}

// readFarewell checks the generations in a farewell. Most of them still run, so they get time to appear in the view.
func (l *sightingLog) readFarewell(farewell *topicv1.Farewell) {
	h := l.hub
	if len(farewell.Recent) == 0 || len(h.inboxes) == 0 {
		return
	}
	h.node.After(arrivalIntervals*h.probeInterval, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if l.accountForMissed(lastOf(farewell.Recent, maxSightings)) {
			h.noticeAll()
		}
	})
}

// accountForMissed handles sightings from another member, and reports whether this node has missed any of their processes. A
// sighting counts only the first time, because many members may report it.
func (l *sightingLog) accountForMissed(sightings []topicv1.Sighting) (hasMissed bool) {
	for _, reported := range sightings {
		s := decodeSighting(reported)
		if !l.tryAccount(s) {
			continue
		}
		isListed := l.applyToListed(s)
		hasMissed = hasMissed || !isListed
	}
	return hasMissed
}

// tryAccount remembers a sighting as handled, and reports whether it says anything new.
func (l *sightingLog) tryAccount(s sighting) (isNew bool) {
	if slices.ContainsFunc(l.accounted, func(known sighting) bool { return known.includes(s) }) {
		return false
	}
	l.accounted = lastOf(append(l.accounted, s), maxAccounted)
	return true
}

// applyToListed passes a sighting on to the peer of its process. It reports whether this node's own view has shown the end of that
// process, or will show it. If so, the sighting needs no further notice.
func (l *sightingLog) applyToListed(s sighting) (isListed bool) {
	for _, p := range l.hub.peers {
		if s.isOfProcess(p.id, p.generation) {
			if s.isPublisher {
				p.notePublisher()
			}
			return !s.outlives(p)
		}
	}
	return s.isOfProcess(l.hub.node.ID(), l.hub.node.Generation())
}

// lastOf returns at most count items from the end of a list.
func lastOf[T any](list []T, count int) []T { return list[max(0, len(list)-count):] }

// report queues a sighting of this node for takeTurn.
func (l *sightingLog) report(s sighting) {
	l.pending = append(l.pending, s)
	l.hub.scheduleTick()
}

// takeTurn decides whether this node gossips its pending sightings now, or waits for the next tick.
//
// Usually all members make the same sighting. If each gossiped it, the traffic would grow with the square of their number. So in
// each tick a growing random share of them reports, and the rest drop a sighting once enough members have reported it. A node that
// is leaving cannot wait.
func (l *sightingLog) takeTurn() {
	if len(l.pending) == 0 {
		return
	}
	candidates, reports := l.countReports()
	l.pending = slices.DeleteFunc(l.pending, func(s sighting) bool { return reports[s] >= enoughReports })
	// The number of reporters grows fourfold with each skipped turn.
	wantedReporters := firstReporters << (2 * l.skippedTurns)
	if len(l.pending) > 0 && !l.hub.isClosed && candidates > wantedReporters {
		isChosen := l.hub.rand.IntN(candidates) < wantedReporters
		if !isChosen {
			l.skippedTurns++
			l.hub.scheduleTick()
			return
		}
	}
	for _, s := range l.pending {
		l.published.Count++
		l.published.Latest = lastOf(append(l.published.Latest, s.encode()), maxSightings)
	}
	l.pending = nil
	l.skippedTurns = 0
}

// countReports returns the number of peers that could report, because they use topics and are not leaving, and how many of these
// peers gossip each sighting.
func (l *sightingLog) countReports() (candidates int, reports map[sighting]int) {
	reports = map[sighting]int{}
	for _, p := range l.hub.peers { // the order does not matter
		if !p.usesTopics || !p.status.Live() || p.hasFinishedCleanly {
			continue
		}
		candidates++
		if p.state.Sightings != nil {
			for _, s := range lastOf(p.state.Sightings.Latest, maxSightings) {
				reports[decodeSighting(s)]++
			}
		}
	}
	return candidates, reports
}

// advertise calls takeTurn, and writes any new sightings to this node's member state. It runs in each tick, and before a farewell.
func (l *sightingLog) advertise() error {
	h := l.hub
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	l.takeTurn()
	sightings := l.published
	isDue := l.advertised < l.published.Count
	h.mu.Unlock()
	if !isDue {
		return nil
	}
	err := h.SetSightings(&sightings)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.reportUnadvertised("Subscribers", err)
		return err
	}
	l.advertised = sightings.Count
	if len(h.outboxes) == 0 && !h.isClosed {
		h.node.Go(func() { l.confirm(sightings.Count) })
	}
	return nil
}

// confirm waits until all live members have the sightings up to a count. A quiet node can then leave in haste without causing
// a notice.
func (l *sightingLog) confirm(count uint64) {
	h := l.hub
	ctx, cancel := h.withIntervals(context.Background(), recentIntervals)
	defer cancel()
	if _, err := h.node.WaitConverged(ctx); err != nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	l.confirmed = max(l.confirmed, count)
}
