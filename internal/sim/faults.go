package sim

import (
	"fmt"
	"time"
)

// This file has the faults of one node. They do nothing if the node does not run,
// unless their comment says otherwise.

// Impair marks the process as affected by a fault. Its reports, and reports about
// it, may be wrong from now on.
func (n *Node) Impair() {
	n.impaired = true
	n.cluster.monitor.Disturbed = true
}

// Pause stops the whole process for a time, including its timers.
func (n *Node) Pause(d time.Duration) {
	if p := n.process; p != nil {
		n.Impair()
		p.pausedUntil = max(p.pausedUntil, n.cluster.now.Add(d))
	}
}

// Sleep suspends the host of the node for a time. Its monotonic clock stands still, so the process
// does not notice the suspension. Datagrams to it are lost.
func (n *Node) Sleep(d time.Duration) {
	if p := n.process; p != nil && d > 0 {
		c := n.cluster
		c.network.useHosts()
		n.impaired = true
		if n.host != nil {
			n.host.change = HostChange{At: c.Now() + d, After: n.isReachable()}
		}
		n.clock.freeze(c.now, d)
		p.pausedUntil = max(p.pausedUntil, c.now.Add(d))
		c.wake(n)
	}
}

// PausedUntil returns the end of the pause, as a time since the beginning of the
// run. It returns 0 if the process was never paused.
func (n *Node) PausedUntil() time.Duration {
	if !n.Running() {
		return 0
	}
	return time.Duration(n.process.pausedUntil)
}

// Block blocks input and output while timers run: sent envelopes are held, and
// received ones are not polled.
func (n *Node) Block() {
	if n.Running() {
		n.Impair()
		n.process.blocked = true
	}
}

// Unblock ends Block. The held envelopes are sent, and the received ones polled.
func (n *Node) Unblock() {
	if n.Running() && n.process.blocked {
		n.process.blocked = false
		n.process.transport.release()
		n.cluster.wake(n)
	}
}

// Slow sets the time that the node takes for each received envelope. 0 ends the
// fault.
func (n *Node) Slow(cost time.Duration) {
	if n.Running() {
		if cost > 0 {
			n.Impair()
		}
		n.process.envelopeCost = cost
		n.cluster.wake(n)
	}
}

// JumpClock moves the node's monotonic clock forward.
func (n *Node) JumpClock(by time.Duration) {
	if n.Running() {
		n.clock.jump(n.cluster.now, max(by, 0))
		n.cluster.wake(n)
	}
}

// SetClockRate sets the speed of the node's clock: local seconds per second. A rate
// of 0 or less changes nothing.
func (n *Node) SetClockRate(rate float64) {
	if n.Running() && rate > 0 {
		n.clock.setRate(n.cluster.now, rate)
		n.cluster.wake(n)
	}
}

// ShiftWall moves the node's wall clock forward or back.
func (n *Node) ShiftWall(by time.Duration) { n.clock.wallOffset += by }

// ShiftHostWall is ShiftWall for this process and all later ones.
func (n *Node) ShiftHostWall(by time.Duration) {
	n.hostShift += by
	n.ShiftWall(by)
}

// Recover ends the pause, the sleep, the block and the slowness of the node, and resets the
// speed of its clock.
func (n *Node) Recover() {
	if !n.Running() {
		return
	}
	n.process.pausedUntil = 0
	n.clock.thaw(n.cluster.now)
	n.Unblock()
	n.Slow(0)
	n.SetClockRate(1)
}

// Wake steps the node before its next deadline.
func (n *Node) Wake() {
	if n.Running() {
		n.cluster.wake(n)
	}
}

// Move gives the node a new address. A running process continues there, and a
// stopped node will start there.
func (n *Node) Move() error {
	if n.Running() {
		n.process.close()
	}
	n.cluster.network.leave(n)
	n.moves++
	n.address = nodeAddress(n.index, n.moves)
	n.cluster.moved(n)
	p := n.process
	if p == nil {
		return nil
	}
	p.transport.connections = connections{handshakes: p.transport.connections.handshakes}
	p.machine.Addresses = nil
	if err := p.open(); err != nil {
		return err
	}
	n.cluster.wake(n)
	if err := p.coordinator.SetEndpoints(n.local(), n.endpoints()); err != nil {
		return n.wrap(err)
	}
	n.cluster.monitor.updated(p)
	return nil
}

// SwapAddress exchanges the addresses of two nodes. Neither of them may run.
func (n *Node) SwapAddress(with *Node) error {
	if n.Running() || with.Running() {
		return fmt.Errorf("sim: cannot swap the addresses of %s and %s: stop both first", n.id, with.id)
	}
	n.cluster.network.leave(n)
	n.cluster.network.leave(with)
	n.address, with.address = with.address, n.address
	n.cluster.moved(n, with)
	return nil
}
