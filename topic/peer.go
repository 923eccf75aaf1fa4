package topic

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// peer is what this node knows about another member. It decides when that member causes a notice, which tells local subscriptions
// that they may have missed messages.
//
// A running sender reports its own losses. It gossips a floor for each topic, the number of the last message that it has
// discarded, and when it leaves, a farewell with the final floors. A sender that crashes reports nothing. So the peer also gives a
// notice for each change of membership that may hide a crash.
//
// hub.refreshPeer calls update. The caller of each method holds hub.mu.
type peer struct {
	// hub owns the peer.
	hub *hub
	// id is the member's node ID.
	id string
	// status is the member's status in the view, or StatusUnknown if the view has dropped the member.
	status hearsay.Status
	// generation identifies the member's latest start. It is 0 before the first update.
	generation hearsay.Generation
	// incarnation rises each time the member refutes a suspicion or its death.
	incarnation uint32
	// arrival is above 0 for recentIntervals after the generation has appeared, or returned from the dead. Other members may not
	// know of it during that time. A later arrival has a higher value. sightingLog.noteArrival sets it.
	arrival uint64
	// state is the latest known topic state that this generation has gossiped.
	state topicv1.State
	// usesTopics is set once this generation has shown any topic state. Its end then causes a notice, unless it has a farewell.
	usesTopics bool
	// hasLeftInOrder is set if the member has left, and has announced that all members have its farewell, or that none needs it.
	hasLeftInOrder bool
	// hasFinished is set if this generation publishes no more, and this node can tell exactly which messages it has missed.
	hasFinished bool
	// processID is the sender's hub.processID, to which positions refers. Each process numbers its messages anew.
	processID uint64
	// positions has, by topic, the number of the last message that was delivered or covered by a notice.
	positions map[string]uint64
	// stopReminder cancels the timer of remindAfter. It is nil if there is no such timer.
	stopReminder func()
}

// update applies the member's entry in the view and its gossiped state, and gives the notices that follow from them.
func (p *peer) update(m hearsay.Member) {
	isRestart := m.Generation != p.generation
	hasChanged := isRestart || m.Status != p.status || m.Incarnation != p.incarnation
	wasGone := p.isGoneUnfinished()
	if isRestart {
		p.beginGeneration(m.Generation)
	} else if wasGone && m.Status.Live() {
		// hub.sightings tracks recent arrivals, to report their end to members that may never have seen them (sightings.go).
		p.hub.sightings.noteArrival(p)
	}
	wasLive := !isRestart && p.status.Live()
	p.status = m.Status
	p.incarnation = m.Incarnation
	if !p.hasLeftInOrder {
		p.hasLeftInOrder = p.hub.machine.LeftInOrder(p.hub.view, p.id)
	}
	hadFinished := p.hasFinished
	p.readState()
	if hasChanged || hadFinished != p.hasFinished {
		// A return gives a notice too: the member may come from a partition with senders that this node will never see.
		if wasGone || p.isGoneUnfinished() {
			p.hub.noticeAll()
		}
		p.resetReminder(m)
	}
	// A member that is dead at first sight has usually died long ago, because a joining node is told of old deaths too.
	hasJustDied := p.status == hearsay.StatusDead && wasLive
	isJustRemoved := p.status == hearsay.StatusRemoved && hasChanged
	if hasJustDied || isJustRemoved {
		p.hub.sightings.noteGone(p)
	}
	p.applyFloors()
}

// hasGeneration reports whether a generation is the latest that this node knows of the member. p is nil for an unknown member.
func (p *peer) hasGeneration(generation hearsay.Generation) bool {
	return p != nil && p.generation == generation
}

// isGoneUnfinished reports whether the member is no longer live, and may have taken undelivered messages with it.
func (p *peer) isGoneUnfinished() bool {
	return p.generation != 0 && !p.status.Live() && !p.hasFinished
}

// needsSighting reports whether this node should tell other members of this generation's end (sightings.go). It should if the
// generation is so recent that they may not have heard of it, unless it has left in good order.
func (p *peer) needsSighting() bool { return p.arrival != 0 && !p.hasLeftInOrder }

// beginGeneration handles the first sight of the member, or its restart. It gives a notice if the previous generation did not
// finish, or if the counter shows a generation in between that this node has never seen.
func (p *peer) beginGeneration(next hearsay.Generation) {
	hasCrashed := p.generation != 0 && !p.hasFinished
	hasSkipped := next.Counter() > p.generation.Counter()+1
	if hasCrashed || hasSkipped {
		p.hub.noticeAll()
	} else if p.generation == 0 && p.hub.isJoinNoticePending {
		// This node is still joining, and cannot tell whether the member has restarted since a subscription began. So a notice
		// must precede the next message.
		p.hub.oweNotice()
	}
	p.hub.sightings.noteRestart(p)
	p.hub.sightings.noteArrival(p)
	p.generation = next
	p.state = topicv1.State{}
	p.usesTopics = false
	p.hasLeftInOrder = false
	p.hasFinished = false
}

// readState copies the member's gossiped state from the replica, checks the processes that it reports, and updates hasFinished.
func (p *peer) readState() {
	var state *topicv1.State
	switch {
	case p.status == hearsay.StatusUnknown:
		p.state = topicv1.State{}
		return
	case p.hasFarewell():
		return // a farewell is final, and the replica may already have the state of the member's next generation
	case p.status.Live():
		state = p.hub.Shared(p.id, uint64(p.generation)) // read-only, and only of this generation
	default:
		state, _ = p.hub.Of(p.id)
	}
	if state != nil {
		p.hub.sightings.read(p.state.Sightings, state.Sightings)
		p.state = *state
		p.usesTopics = true
	}
	if p.hasFarewell() {
		p.hub.sightings.readFarewell(p.state.Farewell)
	}
	needsNoFarewell := !p.usesTopics && p.hasLeftInOrder
	p.hasFinished = p.hasFarewell() || needsNoFarewell
}

// hasFarewell reports whether the present generation has gossiped its farewell.
func (p *peer) hasFarewell() bool {
	return p.state.Farewell != nil && p.state.Farewell.Generation == uint64(p.generation)
}

// applyFloors gives a notice in each topic whose floor is above the messages that have arrived.
func (p *peer) applyFloors() {
	for _, in := range inOrder(p.hub.inboxes) {
		isGap := p.skipToFloor(in.topic)
		if isGap {
			in.notice()
		}
	}
}

// skipToFloor calls skipTo with the floor that the member has gossiped for a topic, if there is one.
func (p *peer) skipToFloor(topic string) (isGap bool) {
	floors := p.state.Floors
	if p.hasFarewell() {
		floors = p.state.Farewell.Floors
	} else if !p.status.Live() {
		return false // for a member that is gone, the replica may have returned a later generation's state
	}
	floor := floors[topic]
	return floor != nil && p.skipTo(topic, floor.Process, floor.Sequence)
}

// skipTo stops expecting the messages up to a number, and reports whether any of them had not arrived.
func (p *peer) skipTo(topic string, process, sequence uint64) (isGap bool) {
	if process != p.processID {
		p.processID = process
		clear(p.positions)
	}
	if sequence <= p.positions[topic] {
		return false
	}
	p.positions[topic] = sequence
	return true
}

// resetReminder starts or ends the reminders, which are repeated notices about a dead member. Such a member may only be cut off,
// keep publishing, and then crash without anybody ever learning of it. A closed port shows that the process has really ended.
func (p *peer) resetReminder(m hearsay.Member) {
	if p.stopReminder != nil {
		p.stopReminder()
		p.stopReminder = nil
	}
	if p.isGoneUnfinished() && m.Status == hearsay.StatusDead && m.Evidence != hearsay.EvidenceClosedPort {
		p.remindAfter(reminderIntervals * p.hub.probeInterval)
	}
}

// remindAfter gives a notice in each topic that the member publishes to, after a wait, and again after ever longer waits.
func (p *peer) remindAfter(wait time.Duration) {
	isStopped := false // the timer may have fired, and be waiting for the mutex
	stop := p.hub.node.After(wait, func() {
		p.hub.mu.Lock()
		defer p.hub.mu.Unlock()
		if isStopped {
			return
		}
		for _, in := range inOrder(p.hub.inboxes) {
			if _, isPublisher := p.state.Floors[in.topic]; isPublisher {
				in.notice()
			}
		}
		p.remindAfter(wait * reminderFactor)
	})
	p.stopReminder = func() {
		isStopped = true
		stop()
	}
}
