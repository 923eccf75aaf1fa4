package topic

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// role says whether a generation of a member publishes. It only rises.
type role uint8

const (
	// roleUnknown means that only a verdict has arrived, without the rest of the record. The member may have published.
	roleUnknown role = iota
	// roleQuiet means that the member had opened no publisher, as far as this node has heard.
	roleQuiet
	// rolePublisher means that the member has opened a publisher.
	rolePublisher
)

// peer is what this node knows about another member. It decides when that member causes a notice, which tells local subscriptions
// that they may have missed messages.
//
// A running sender reports its own losses. It gossips a floor for each topic, the number of the last message that it has
// discarded, and when it leaves, a farewell with the final floors. A sender that crashes reports nothing. So the peer also gives a
// notice for each change of membership that may hide a crash, unless the member is quiet: it has never opened a publisher.
//
// hub.refreshPeer calls update. The caller of each method holds hub.mu.
type peer struct {
	hub *hub
	id  string
	// status is the member's status in the view, or StatusUnknown if the view has dropped the member.
	status hearsay.Status
	// mayBeCutOff is set while the member is dead, unless a closed port shows that its process has really ended.
	mayBeCutOff bool
	// generation identifies the member's latest start. It is 0 before the first update.
	generation hearsay.Generation
	// incarnation rises each time the member refutes a suspicion or its death.
	incarnation uint32
	// role says whether this generation publishes.
	role role
	// hasUnclearPast is set if an earlier generation was skipped, or crashed while it seemed quiet. If it has published, a sighting
	// will say so, but perhaps after the member's next message. So a notice is due when the member becomes a publisher.
	hasUnclearPast bool
	// arrival is above 0 for recentIntervals after the generation has become a publisher, or returned from the dead. Other members
	// may not know of that during this time. A later arrival has a higher value. sightingLog.noteArrival sets it.
	arrival uint64
	// state is the latest known topic state that this generation has gossiped.
	state topicv1.State
	// usesTopics is set once this generation has shown any topic state. It then needs a farewell to finish.
	usesTopics bool
	// hasLeftInOrder is set if the member has left, and has announced that all members have its farewell, or that none needs it.
	hasLeftInOrder bool
	// hasFinishedCleanly is set if this generation publishes no more, and this node can tell exactly which messages it has missed.
	hasFinishedCleanly bool
	// processID is the sender's hub.processID, to which positions refers. Each process numbers its messages anew.
	processID uint64
	// positions has the progress in each topic.
	positions map[string]position
	// stopReminder cancels the timer of remindAfter. It is nil if there is no such timer.
	stopReminder func()
}

// position is this node's progress through the messages of one sender in one topic.
type position struct {
	// delivered is the number of the last message that was delivered.
	delivered uint64
	// covered is the number of the last message that was delivered or covered by a notice.
	covered uint64
}

// update applies the member's entry in the view and its gossiped state, and gives the notices that follow from them.
func (p *peer) update(m hearsay.Member) {
	isRestart := m.Generation != p.generation
	hasChanged := isRestart || m.Status != p.status || m.Incarnation != p.incarnation
	wasGone := p.mayHideLoss()
	isReturn := m.Generation.SameRun(p.generation) && p.isGoneUnfinished() && m.Status.Live()
	if isReturn && !wasGone {
		p.noteQuietReturn()
	}
	if isRestart {
		p.beginGeneration(m.Generation)
	} else if wasGone && m.Status.Live() {
		// hub.sightings tracks recent arrivals, to report their end to members that may never have seen them (sightings.go).
		p.hub.sightings.noteArrival(p)
	}
	wasLive := !isRestart && p.status.Live()
	p.status = m.Status
	p.mayBeCutOff = m.Status == hearsay.StatusDead && m.Evidence != hearsay.EvidenceClosedPort
	p.incarnation = m.Incarnation
	if !p.hasLeftInOrder {
		p.hasLeftInOrder = p.hub.host.LeftInOrder(p.hub.view, p.id)
	}
	hadFinishedCleanly := p.hasFinishedCleanly
	p.readState()
	oldRole := p.role
	p.readRole(m)
	hasChanged = hasChanged || oldRole != p.role
	if hasChanged || hadFinishedCleanly != p.hasFinishedCleanly {
		// A return gives a notice too: the member may come from a partition with senders that this node will never see.
		if wasGone || p.mayHideLoss() {
			p.hub.noticeAll()
		}
		p.resetReminder()
	}
	// A member that is dead at first sight has usually died long ago, because a joining node is told of old deaths too.
	hasJustDied := p.status == hearsay.StatusDead && wasLive
	isJustRemoved := p.status == hearsay.StatusRemoved && hasChanged
	if hasJustDied || isJustRemoved {
		p.hub.sightings.noteGone(p)
	}
	p.applyFloors()
}

// readRole raises the role to what the member's record and state show.
func (p *peer) readRole(m hearsay.Member) {
	switch {
	case m.Version == 0 || p.role == rolePublisher:
		// The view lacks the member's part of the record, or that can change nothing.
	case len(p.state.Floors) == 0 && p.hub.host.IsQuiet(p.hub.view, p.id):
		p.role = roleQuiet
	default:
		p.becomePublisher()
	}
}

// notePublisher handles a batch or a sighting, which prove that this generation publishes whatever the view shows.
func (p *peer) notePublisher() {
	if p.role != roleQuiet {
		return
	}
	p.becomePublisher()
	if p.mayHideLoss() {
		p.hub.noticeAll()
	}
}

func (p *peer) becomePublisher() {
	p.role = rolePublisher
	p.hub.sightings.noteArrival(p)
	if p.hasUnclearPast {
		p.hasUnclearPast = false
		p.hub.noticeAll()
	}
}

// noteQuietReturn gives a notice if a quiet member may come from a partition in which others have published. That is so if a
// publisher is still missing, or if the sides have forgotten each other. Sightings cover the publishers that this node never saw.
func (p *peer) noteQuietReturn() {
	isMissingPublisher := func(other *peer) bool { return other.mayBeCutOff && other.mayHideLoss() }
	if p.status == hearsay.StatusUnknown || p.hasOther(isMissingPublisher) {
		p.hub.noticeAll()
	}
}

// hasOther reports whether any peer but p meets a condition.
func (p *peer) hasOther(meets func(*peer) bool) bool {
	for _, other := range p.hub.peers {
		if other != p && meets(other) {
			return true
		}
	}
	return false
}

// hasGeneration reports whether a generation is the latest that this node knows of the member. p is nil for an unknown member.
func (p *peer) hasGeneration(generation hearsay.Generation) bool {
	return p != nil && p.generation == generation
}

// isGoneUnfinished reports whether the member is no longer live, and has not ended in good order.
func (p *peer) isGoneUnfinished() bool {
	return p.generation != 0 && !p.status.Live() && !p.hasFinishedCleanly
}

// mayHideLoss reports whether the member may have taken undelivered messages with it.
func (p *peer) mayHideLoss() bool { return p.role != roleQuiet && p.isGoneUnfinished() }

// isDoubtful reports whether this generation has become a publisher so recently that live members may not have heard of it, and
// has not left in good order.
func (p *peer) isDoubtful() bool { return p.arrival != 0 && !p.hasLeftInOrder }

// needsSighting reports whether this node should tell other members of this generation's end (sightings.go). Members beyond a
// partition can have missed a publisher of any age.
func (p *peer) needsSighting() bool {
	if p.role != rolePublisher {
		return false
	}
	return p.isDoubtful() || p.hasOther(func(other *peer) bool { return other.mayBeCutOff })
}

// beginGeneration handles the first sight of the member, or its restart. It gives a notice if the previous generation may have
// published and did not finish, and otherwise updates hasUnclearPast.
func (p *peer) beginGeneration(next hearsay.Generation) {
	hasCrashed := p.generation != 0 && !p.hasFinishedCleanly
	hasSkipped := next.Counter() > p.generation.Counter()+1
	mayHaveAdvertised := hasCrashed && !p.hasLeftInOrder
	isCoveredByJoin := p.generation == 0 && p.hub.isJoinNoticePending
	if len(p.hub.inboxes) > 0 && !isCoveredByJoin {
		p.hasUnclearPast = p.hasUnclearPast || hasSkipped || mayHaveAdvertised
	}
	if hasCrashed && p.role != roleQuiet {
		p.hasUnclearPast = false
		p.hub.noticeAll()
	} else if isCoveredByJoin {
		// This node is still joining, and cannot tell whether the member has restarted since a subscription began. So a notice
		// must precede the next message.
		p.hub.oweNotice()
	}
	p.hub.sightings.noteRestart(p)
	p.generation = next
	p.role = roleUnknown
	p.arrival = 0
	p.state = topicv1.State{}
	p.usesTopics = false
	p.hasLeftInOrder = false
	p.hasFinishedCleanly = false
}

// readState copies the member's gossiped state from the replica, checks the processes that it reports, and updates hasFinishedCleanly.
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
	p.hasFinishedCleanly = p.hasFarewell() || needsNoFarewell
}

// hasFarewell reports whether the present generation has gossiped its farewell.
func (p *peer) hasFarewell() bool {
	return p.state.Farewell != nil && p.state.Farewell.Generation == uint64(p.generation)
}

// applyFloors gives a notice in each topic whose floor is above the messages that have arrived.
func (p *peer) applyFloors() {
	for _, in := range inOrder(p.hub.inboxes) {
		if p.skipToFloor(in.topic) {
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
	at := p.positions[topic]
	if sequence <= at.covered {
		return false
	}
	at.covered = sequence
	p.positions[topic] = at
	return true
}

// resetReminder starts or ends the reminders, which are repeated notices about a dead member. Such a member may only be cut off,
// keep publishing, and then crash without anybody ever learning of it.
func (p *peer) resetReminder() {
	if p.stopReminder != nil {
		p.stopReminder()
		p.stopReminder = nil
	}
	if p.mayHideLoss() && p.mayBeCutOff {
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
