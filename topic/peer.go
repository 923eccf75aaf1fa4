package topic

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// peer is another member. A sender that runs reports its own losses with its floors. A peer covers those of a sender
// that cannot: it gives a notice for each change of membership that may hide a crash. Its methods need the hub's mutex.
type peer struct {
	hub *hub
	id  string
	// status is StatusUnknown if the view has dropped the member.
	status      hearsay.Status
	generation  hearsay.Generation
	incarnation uint32
	// arrival numbers the generations in the order of their appearance, or return from the dead. It becomes 0 after recentPeriods.
	arrival uint64
	// state is the last one known of this generation.
	state topicv1.State
	// usesTopics is set once this generation has shown any state. It then owes a farewell.
	usesTopics bool
	// hasLeftInOrder is set if its leave says that all members have its farewell, or that none needs it.
	hasLeftInOrder bool
	// hasFinished is set if it publishes no more, and the floors that this node has tell all that was missed.
	hasFinished bool
	// positions has, by topic, the last message of process that was delivered or covered by a notice.
	process   uint64
	positions map[string]uint64
	// stopReminder is nil unless a reminder is scheduled.
	stopReminder func()
}

// update applies the member's entry in the view, and its state.
func (p *peer) update(m hearsay.Member) {
	isRestart := m.Generation != p.generation
	hasChanged := isRestart || m.Status != p.status || m.Incarnation != p.incarnation
	// A member that comes back may have seen senders that this node never will.
	wasMissing := p.isMissing()
	if isRestart {
		p.beginGeneration(m.Generation)
	} else if wasMissing && m.Status.Live() {
		p.hub.witness.noteArrival(p)
	}
	wasLive := !isRestart && p.status.Live()
	p.status, p.incarnation = m.Status, m.Incarnation
	p.hasLeftInOrder = p.hasLeftInOrder || p.hub.machine.LeftInOrder(p.hub.view, p.id)
	hadFinished := p.hasFinished
	p.readState()
	if hasChanged || hadFinished != p.hasFinished {
		if wasMissing || p.isMissing() {
			p.hub.noticeAll()
		}
		p.resetReminder(m)
	}
	// A member that is dead at first sight has usually died long ago: nodes that join are told of those.
	if p.status == hearsay.StatusDead && wasLive || p.status == hearsay.StatusRemoved && hasChanged {
		p.hub.witness.noteGone(p)
	}
	p.applyFloors()
}

// isAt reports whether a generation is the member's latest one. p is nil for an unknown member.
func (p *peer) isAt(generation hearsay.Generation) bool {
	return p != nil && p.generation == generation
}

// isMissing reports whether the member is gone, and may have taken messages with it.
func (p *peer) isMissing() bool { return p.generation != 0 && !p.status.Live() && !p.hasFinished }

// isDoubtful reports whether this generation may owe a notice to members that have not heard of it.
func (p *peer) isDoubtful() bool { return p.arrival != 0 && !p.hasLeftInOrder }

func (p *peer) beginGeneration(next hearsay.Generation) {
	hasCrashed := p.generation != 0 && !p.hasFinished
	hasSkipped := next.Counter() > p.generation.Counter()+1
	if hasCrashed || hasSkipped {
		p.hub.noticeAll()
	} else if p.generation == 0 && p.hub.isSettling {
		p.hub.oweNotice()
	}
	p.hub.witness.noteRestart(p)
	p.hub.witness.noteArrival(p)
	p.generation, p.state = next, topicv1.State{}
	p.usesTopics, p.hasLeftInOrder, p.hasFinished = false, false, false
}

func (p *peer) readState() {
	var state *topicv1.State
	switch {
	case p.status == hearsay.StatusUnknown:
		p.state = topicv1.State{}
		return
	case p.hasFarewell():
		return // it is final, and the replica can have the next generation before the view does
	case p.status.Live():
		state = p.hub.Shared(p.id, uint64(p.generation))
	default:
		state, _ = p.hub.Of(p.id)
	}
	if state != nil {
		p.hub.witness.read(p.state.Sightings, state.Sightings)
		p.state, p.usesTopics = *state, true
	}
	if p.hasFarewell() {
		p.hub.witness.readFarewell(p.state.Farewell)
	}
	p.hasFinished = p.hasFarewell() || !p.usesTopics && p.hasLeftInOrder
}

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

// skipToFloor is skipTo for the floor of a topic.
func (p *peer) skipToFloor(topic string) (isGap bool) {
	floors := p.state.Floors
	if p.hasFarewell() {
		floors = p.state.Farewell.Floors
	} else if !p.status.Live() {
		return false // the state may be that of a later generation
	}
	floor := floors[topic]
	return floor != nil && p.skipTo(topic, floor.Process, floor.Sequence)
}

// skipTo stops expecting the messages up to a number, and reports whether any of them had not arrived.
func (p *peer) skipTo(topic string, process, sequence uint64) (isGap bool) {
	if process != p.process {
		p.process = process
		clear(p.positions)
	}
	if sequence <= p.positions[topic] {
		return false
	}
	p.positions[topic] = sequence
	return true
}

// resetReminder starts or ends the reminders. A silent member may only be cut off, keep publishing, and then crash
// without anybody ever learning of it.
func (p *peer) resetReminder(m hearsay.Member) {
	if p.stopReminder != nil {
		p.stopReminder()
		p.stopReminder = nil
	}
	if p.isMissing() && m.Status == hearsay.StatusDead && m.Evidence != hearsay.EvidenceClosedPort {
		p.remindAfter(reminderPeriods * p.hub.period)
	}
}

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
