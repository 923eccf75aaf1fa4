package mesh

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// requestDial queues p for a dial, unless p is in back-off. The caller must hold
// the lock.
func (m *Mesh) requestDial(p *peer, now time.Time) {
	if p.dialState != dialIdle || now.Before(p.retryAt) {
		return // p's timer dials after the back-off
	}
	p.dialState = dialWaiting
	m.dialQueue = append(m.dialQueue, p)
	m.startDials(now)
}

// startDials starts queued dials while the mesh is open and the dial window has room.
// The caller must hold the lock.
func (m *Mesh) startDials(now time.Time) {
	for !m.isClosed.Load() && m.dialWindow.hasRoom(now) && len(m.dialQueue) > 0 {
		p := m.dialQueue[0]
		m.dialQueue[0] = nil
		m.dialQueue = m.dialQueue[1:]
		p.dialState = dialIdle
		if p.isRemoved {
			continue
		}
		c, first := p.connection(), p.queue.first()
		if (first == nil || p.carries(first)) && !c.isSilent() {
			// The envelopes have expired, or the peer has dialled this node.
			m.processQueue(p, now)
			continue
		}
		p.dialState, p.wasRefused, p.isAbsent = dialInFlight, false, false
		a := m.startAttempt(now)
		timeout, stop := context.WithTimeout(context.Background(), m.config.DialTimeout)
		ctx, cancel := context.WithCancelCause(timeout)
		p.cancelDial, p.dialledAt = cancel, now
		m.spawn(func() {
			defer stop()
			defer cancel(nil)
			m.dial(ctx, p, a)
		})
	}
}

// dial dials p once. It continues when the peer's own dial succeeds first: if both
// nodes gave up, the pair would have no connection.
func (m *Mesh) dial(ctx context.Context, p *peer, a *dialAttempt) {
	c, err := m.network.Dial(ctx, p.address)
	m.mu.Lock()
	now := time.Now()
	m.finishAttempt(a, c, now)
	p.dialState, p.cancelDial = dialIdle, nil
	p.requeueJoins(now)
	var unwanted *Connection
	switch {
	case m.isClosed.Load() || p.isRemoved:
		unwanted = c
		m.discardAll(p)
	case errors.Is(err, errPathRestored):
		m.processQueue(p, now)
	case err != nil:
		m.handleDialFailure(p, err, now)
	default:
		if first := p.queue.first(); first != nil && c.matches(first.expect) {
			p.hasWrongIdentity = false
		}
		m.settleClaim(p, c, now)
		// Two running nodes may answer at one address in turn. Each envelope could then cost a handshake.
		if old := p.connection(); old != nil && old.identity != c.identity {
			m.backOff(p, now)
			p.hasWrongIdentity = true
		}
		m.attach(c, now)
		m.processQueue(p, now)
	}
	m.startDials(now)
	m.mu.Unlock()
	if unwanted != nil {
		unwanted.conn.Close(ReasonForgotten)
	}
}

// redialIfStarted gives up the dial or the back-off of p if the expected node has connected anonymously since. It did not run
// when the dial began, and a proxy may hold that for seconds. The caller must hold the lock.
func (m *Mesh) redialIfStarted(p *peer, expect string) {
	if p.cancelDial == nil && p.failureCount == 0 {
		return
	}
	for c := range m.connections {
		if c.identity == expect && !c.canRedial() && c.establishedAt.After(p.dialledAt) {
			p.resetBackoff()
			if p.cancelDial != nil {
				p.cancelDial(errPathRestored)
			}
			return
		}
	}
}

// errUnreachable cancels a dial to a closed port.
var errUnreachable = errors.New("no process uses the port")

// HandleUnreachable handles an ICMP error from the host at address: no process uses
// the port. It does not close an existing connection, because an attacker can forge
// the error. The failure detector evaluates the notice instead.
func (m *Mesh) HandleUnreachable(address netip.AddrPort) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[address]
	if p == nil || m.isClosed.Load() {
		return
	}
	m.notify(p, transport.NoticeUnreachable, "")
	if p.cancelDial != nil {
		p.cancelDial(errUnreachable)
	}
}

// errNoRoute cancels a dial whose packets cannot leave this host.
var errNoRoute = errors.New("this host has no route to the peer")

// HandleRefused handles a packet that the system refused to send. The peer is not the cause. A
// dial without a route ends at once, because QUIC would repeat its packets at intervals of up
// to seconds. The next dial follows after BackoffMin, and finds a route soon after it exists.
func (m *Mesh) HandleRefused(address netip.AddrPort, hasNoRoute bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[address]; p != nil {
		p.wasRefused = true
		if p.cancelDial != nil && hasNoRoute {
			p.cancelDial(errNoRoute)
		}
	}
}

// handleDialFailure starts the back-off and discards the envelopes that cannot be
// sent. The caller must hold the lock.
func (m *Mesh) handleDialFailure(p *peer, err error, now time.Time) {
	m.handshakes.failed.Add(1)
	p.hasWrongIdentity = false
	switch {
	case p.wasRefused:
		p.retryAt = now.Add(m.config.BackoffMin)
	case m.config.IsReliable && p.connection().isSilent() && isTimeout(err):
		p.retryAt = now // only a dial finds the end of an outage soon, because the kernel retransmits ever more rarely
	default:
		m.backOff(p, now)
	}
	m.log.Debug("dial failed", "peer", p.address, "error", err, "failures", p.failureCount)
	if c := p.connection(); c != nil {
		// The dial was for envelopes that expect a node other than the connected one. The
		// remaining envelopes use the existing connection.
		m.discardMismatched(p)
		m.processQueue(p, now)
		return
	}
	failure := m.classify(err)
	p.isBroken = p.isBroken && failure != FailureBusy || failure == FailureBroken
	p.isAbsent = failure != FailureBusy && failure != FailureRefused
	if isTimeout(err) && now.Sub(p.soughtAt) < m.config.DialTimeout/2 {
		// QUIC has doubled its pauses, and sent nothing for seconds. To wait for the next search would add to that gap.
		p.retryAt = now
		m.processQueue(p, now)
		return
	}
	switch failure {
	case FailureBusy, FailureBroken:
		// The envelopes wait for the next dial until they expire.
		m.setTimer(p, now)
	case FailureRefused:
		m.handleRefusal(p, err)
	case FailureUnreachable:
		m.discardAll(p) // HandleUnreachable has sent the notice
	default:
		if m.discardAll(p) {
			m.notify(p, transport.NoticeExpired, "")
		}
	}
}

// discardMismatched discards the envelopes in p's queue that its connection may not
// carry. The caller must hold the lock.
func (m *Mesh) discardMismatched(p *peer) {
	discarded := false
	for range p.queue.len() {
		if e := p.queue.pop(); p.carries(&e) {
			p.queue.push(e)
		} else {
			m.discard(e)
			discarded = true
		}
	}
	if discarded {
		m.notify(p, transport.NoticeExpired, "")
	}
}

// handleRefusal handles a handshake that failed because one side rejects the
// other's certificate, cluster or wire versions. The caller must hold the lock.
func (m *Mesh) handleRefusal(p *peer, err error) {
	m.network.ReportRefusal(p.address, err)
	m.noteRefusedExpiry(err)
	m.discardAll(p)
	m.notify(p, transport.NoticeRefused, "")
}

// backOff counts a failed dial and sets the time of the next one. The caller must
// hold the lock.
func (m *Mesh) backOff(p *peer, now time.Time) {
	delay := m.config.BackoffMax
	if p.failureCount < 32 { // a larger shift would overflow
		delay = min(delay, m.config.BackoffMin<<p.failureCount)
	}
	if delay <= 0 {
		delay = m.config.BackoffMax
	}
	p.failureCount++
	p.retryAt = now.Add(delay - time.Duration(m.random.Int64N(int64(delay)/4+1)))
}

// isTimeout reports whether a dial has lasted for DialTimeout.
func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}

// classify explains a failed dial, which the mesh itself may have cancelled.
func (m *Mesh) classify(err error) Failure {
	switch {
	case errors.Is(err, errUnreachable):
		return FailureUnreachable
	case errors.Is(err, errNoRoute):
		return FailureBusy
	}
	return m.network.Classify(err)
}
