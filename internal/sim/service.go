package sim

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/methods"
	"github.com/hearsay-gossip/hearsay/internal/replicas"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// Service is application code in a simulated process.
type Service interface {
	// Started is called when the process has begun to join. An error ends the run.
	Started() error
	// Published receives the events of the node. It is called during a step, and
	// must not call the node.
	Published(membership.Event)
	// ReplicasUpdated is called after an update of the node's replicas. It must not
	// call the node either.
	ReplicasUpdated()
	// Called is called during a step for each call of the node. The service runs the job after the step,
	// and then calls answer.
	Called(job *methods.Job, answer func())
	// Ended is called at the end of the process. reason is the error that hearsay.Node.Err has then.
	Ended(how Ending, reason error)
}

func (p *process) startService() error {
	if p.service == nil {
		return nil
	}
	return p.service.Started()
}

func (p *process) replicasUpdated() {
	if p.service != nil {
		p.service.ReplicasUpdated()
	}
}

// endError returns the reason for the end of the process, as hearsay.Node.Err does.
func (p *process) endError(how Ending) error {
	switch {
	case how == EndingSuperseded && p.coordinator.Generation() == 0:
		return hearsay.ErrNodeIDInUse
	case how == EndingSuperseded:
		return hearsay.ErrSuperseded
	case how == EndingLeft && p.coordinator.LeaveConfirmed():
		return hearsay.ErrLeft
	case how == EndingLeft:
		return hearsay.ErrLeaveUnconfirmed
	}
	return errors.New("the process has crashed")
}

// attachedCoordinator is a coordinator that records the state which its process
// writes.
type attachedCoordinator struct {
	*membership.Coordinator
	process *process
}

// WriteState changes the node's state and records the changes for the checkers.
func (a attachedCoordinator) WriteState(now membership.Instant, changes []state.Change) error {
	if err := a.Coordinator.WriteState(now, changes); err != nil || len(changes) == 0 {
		return err
	}
	p, c := a.process, a.process.node.cluster
	if p.written == nil {
		p.written = make(map[state.Slot]string)
	}
	for _, ch := range changes {
		if ch.Deleted {
			delete(p.written, ch.Slot)
		} else {
			p.written[ch.Slot] = string(ch.Value)
		}
	}
	c.log.begin(c.now, p.node.id).word("writes").number("slots", uint64(len(changes))).
		number("version", p.coordinator.OwnState().LatestVersion()).end()
	return nil
}

// Open opens a replica on the running process.
func (n *Node) Open(r replicas.Replica) error {
	p := n.process
	if p == nil {
		return fmt.Errorf("sim: %s does not run: %w", n.id, hearsay.ErrClosed)
	}
	n.cluster.wake(n)
	err := p.replicas.Open(n.local(), r, replicaHost{p})
	p.replicasUpdated()
	return err
}

// replicaHost implements replica.Host for one process.
type replicaHost struct{ process *process }

// Self returns the node ID.
func (h replicaHost) Self() string { return h.process.node.id }

// Write changes the node's own state. It returns hearsay.ErrClosed once the process
// has ended.
func (h replicaHost) Write(changes []state.Change) error {
	p, n := h.process, h.process.node
	if n.process != p {
		return hearsay.ErrClosed
	}
	n.cluster.wake(n)
	err := attachedCoordinator{p.coordinator, p}.WriteState(n.local(), changes)
	p.replicas.Feed()
	p.replicasUpdated()
	if errors.Is(err, membership.ErrStopped) {
		return hearsay.ErrClosed
	}
	return err
}
