package sim

import (
	"net/netip"

	"github.com/hearsay-gossip/hearsay/internal/sim/fingerprint"
	"github.com/hearsay-gossip/hearsay/transport"
)

// maxHeld is the maximum number of envelopes that a blocked node holds. It corresponds to
// the size of a socket buffer.
const maxHeld = 1024

// nodeTransport is the transport of one process. It adds blocked and slow input and
// output, handshakes, checkers and the traffic meter to the memory transport.
type nodeTransport struct {
	transport.Transport
	process *process
	// waiting is the number of envelopes that arrived and were not polled.
	waiting int
	// allowance is the number of envelopes that this step may still poll.
	allowance   int
	held        []transport.Outbound
	scratch     []byte
	connections connections
}

// Send implements transport.Transport. It holds the envelope while the node is
// blocked.
func (t *nodeTransport) Send(out transport.Outbound) error {
	n, c := t.process.node, t.process.node.cluster
	if c.checksPackets() {
		check(c, n, c.checkers.submit, func(s SubmitChecker) error { return s.Submitted(c, n, out) })
	}
	if !t.process.blocked {
		return t.route(out)
	}
	if len(t.held) >= maxHeld {
		return &transport.SendError{Target: out.Target, Err: transport.ErrQueueFull}
	}
	out.Envelope = out.Envelope.Clone()
	t.held = append(t.held, out)
	return nil
}

// release sends the held envelopes. Envelopes that the transport refuses are lost.
func (t *nodeTransport) release() {
	held := t.held
	t.held = nil
	for _, out := range held {
		_ = t.route(out)
	}
}

// route sends an envelope over a connection if the transport has connections.
func (t *nodeTransport) route(out transport.Outbound) error {
	if t.process.node.cluster.options.Handshake.Duration > 0 {
		return t.sendConnected(out)
	}
	return t.transmit(out)
}

// transmit passes an envelope to the network.
func (t *nodeTransport) transmit(out transport.Outbound) error {
	n, c := t.process.node, t.process.node.cluster
	checks, recorder := c.checksPackets(), c.network.recorder
	logs := checks || c.options.Packets
	if logs || recorder != nil || fingerprint.IsOn() {
		t.scratch = out.Envelope.AppendTo(t.scratch[:0])
	}
	if err := c.network.send(t, out); err != nil {
		return err
	}
	c.traffic.count(n, out.Envelope, c.network.crossesZones(n, out.Target))
	c.log.fingerprint.Add(int64(c.now), t.scratch)
	if recorder != nil {
		recorder.record(n.address, out, t.scratch)
	}
	if logs {
		c.log.packet(c.now, n.id, out.Target, t.scratch)
	}
	if checks {
		check(c, n, c.checkers.send, func(s SendChecker) error { return s.Sent(c, n, out, t.scratch) })
	}
	return nil
}

// Poll implements transport.Transport. It returns nothing while the node is
// blocked, and at most one envelope while it is slow.
func (t *nodeTransport) Poll(dst []transport.Inbound) (int, error) {
	if t.process.blocked || t.allowance <= 0 {
		return 0, nil
	}
	if len(t.connections.notices) > 0 {
		return t.connections.takeNotices(dst), nil
	}
	got, err := t.Transport.Poll(dst[:min(len(dst), t.allowance)])
	t.waiting = max(0, t.waiting-got)
	if got == 0 {
		t.waiting = 0
	}
	t.allowance -= got
	if hosts := t.process.node.cluster.network.hosts; hosts != nil {
		for i := range got {
			dst[i].Source = hosts.sourceOf(dst[i].Source)
		}
	}
	if n, c := t.process.node, t.process.node.cluster; c.checksPackets() {
		for i := range got {
			check(c, n, c.checkers.receive, func(r ReceiveChecker) error { return r.Received(c, n, dst[i]) })
		}
	}
	return got, err
}

// Forget implements transport.Transport.
func (t *nodeTransport) Forget(target netip.AddrPort) {
	if conn := t.connections.byTarget[target]; conn != nil {
		conn.close()
	}
	t.Transport.Forget(target)
}

// noteArrival counts an envelope that the node can poll, and wakes the node. The network
// calls it.
func (t *nodeTransport) noteArrival() {
	t.waiting++
	if !t.process.blocked {
		t.process.node.cluster.wake(t.process.node)
	}
}
