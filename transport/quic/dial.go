package quic

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport"
)

// requestDial queues p for a dial, unless p is in back-off. The caller must hold
// the lock.
func (m *mesh) requestDial(p *peer, now time.Time) {
	if p.dialState != dialIdle || now.Before(p.retryAt) {
		return // p's timer dials after the back-off
	}
	p.dialState = dialWaiting
	m.dialQueue = append(m.dialQueue, p)
	m.startDials(now)
}

// startDials starts queued dials while the mesh is open and the dial window has room.
// The caller must hold the lock.
func (m *mesh) startDials(now time.Time) {
	for !m.isClosed.Load() && m.dialWindow.hasRoom(now) && len(m.dialQueue) > 0 {
		p := m.dialQueue[0]
		m.dialQueue[0] = nil
		m.dialQueue = m.dialQueue[1:]
		p.dialState = dialIdle
		if p.isRemoved {
			continue
		}
		c, first := p.connection(), p.queue.first()
		if (first == nil || c.matches(first.expect)) && !c.isSilent() {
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
func (m *mesh) dial(ctx context.Context, p *peer, a *dialAttempt) {
	conn, err := m.quicTransport.Dial(ctx, net.UDPAddrFromAddrPort(p.address), m.credentials.tlsConfigs().client, m.connectionConfig())
	var c *connection
	if err == nil {
		if c, err = newConnection(conn, p.address, true, m.local.Cluster); err != nil {
			_ = conn.CloseWithError(codeIdentity, "no identity")
		}
	}
	m.mu.Lock()
	now := time.Now()
	m.finishAttempt(a, err == nil, now)
	p.dialState, p.cancelDial = dialIdle, nil
	p.requeueJoins(now)
	var unwanted *connection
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
		unwanted.close(codeForgotten, "forgotten")
	}
}

// errUnreachable cancels a dial to a closed port.
var errUnreachable = errors.New("no process uses the port")

// handleUnreachable handles an ICMP error from the host at address: no process uses
// the port. It does not close an existing connection, because an attacker can forge
// the error. The failure detector evaluates the notice instead.
func (m *mesh) handleUnreachable(address netip.AddrPort) {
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

// handleRefused handles a packet that the system refused to send. The peer is not the cause. A
// dial without a route ends at once, because QUIC would repeat its packets at intervals of up
// to seconds. The next dial follows after BackoffMin, and finds a route soon after it exists.
func (m *mesh) handleRefused(address netip.AddrPort, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[address]
	switch {
	case p == nil || m.isClosed.Load():
	case errors.Is(err, errSourceGone):
		if c := p.connection(); c != nil {
			c.markSilent(time.Now()) // the peer answers to the old address
		}
	default:
		p.wasRefused = true
		if errors.Is(err, syscall.EMSGSIZE) {
			m.mismatches.Report(tooLarge, address, err)
		}
		if p.cancelDial != nil && hasNoRoute(err) {
			p.cancelDial(errNoRoute)
		}
	}
}

// handleDialFailure starts the back-off and discards the envelopes that cannot be
// sent. The caller must hold the lock.
func (m *mesh) handleDialFailure(p *peer, err error, now time.Time) {
	m.handshakes.failed.Add(1)
	p.hasWrongIdentity = false
	if p.wasRefused {
		p.retryAt = now.Add(m.config.BackoffMin)
	} else {
		m.backOff(p, now)
	}
	m.log.Debug("dial failed", "peer", p.address, "error", err, "failures", p.failureCount)
	if c := p.connection(); c != nil {
		// The dial was for envelopes that expect a node other than the connected one. The
		// remaining envelopes use the existing connection.
		m.discardMismatched(p, c.identity)
		m.processQueue(p, now)
		return
	}
	failure := classifyFailure(err)
	p.isAbsent = failure == failureSilent || failure == failureUnreachable
	if isTimeout(err) && now.Sub(p.soughtAt) < m.config.DialTimeout/2 {
		// QUIC has doubled its pauses, and sent nothing for seconds. To wait for the next search would add to that gap.
		p.retryAt = now
		m.processQueue(p, now)
		return
	}
	switch failure {
	case failureBusy:
		// The envelopes wait for the next dial until they expire.
		m.setTimer(p, now)
	case failureRefused:
		m.handleRefusal(p, err)
	case failureUnreachable:
		m.discardAll(p) // handleUnreachable has sent the notice
	default:
		if m.discardAll(p) {
			m.notify(p, transport.NoticeExpired, "")
		}
	}
}

// discardMismatched discards the envelopes in p's queue that expect another node
// than identity. The caller must hold the lock.
func (m *mesh) discardMismatched(p *peer, identity string) {
	discarded := false
	for range p.queue.len() {
		if e := p.queue.pop(); e.expect == "" || e.expect == identity {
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
func (m *mesh) handleRefusal(p *peer, err error) {
	m.reportRefusal(p.address, err)
	m.discardAll(p)
	m.notify(p, transport.NoticeRefused, "")
}

// backOff counts a failed dial and sets the time of the next one. The caller must
// hold the lock.
func (m *mesh) backOff(p *peer, now time.Time) {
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

// dialFailure is the reason for a failed handshake.
type dialFailure uint8

const (
	// failureSilent means no answer, or a local error.
	failureSilent dialFailure = iota
	// failureBusy means that the peer handles too many handshakes, or that this host has
	// no route. Envelopes wait for the next dial.
	failureBusy
	// failureUnreachable means that no process uses the port.
	failureUnreachable
	// failureRefused means that one side rejected the other's certificate, cluster
	// or wire versions.
	failureRefused
)

// isTimeout reports whether a dial has lasted for DialTimeout.
func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}

// wasAccepted reports whether the error that ended a connection proves that the
// peer had accepted this node.
func wasAccepted(err error) bool {
	if closed, ok := errors.AsType[*quicgo.ApplicationError](err); ok {
		return closed.Remote
	}
	if _, ok := errors.AsType[*quicgo.StatelessResetError](err); ok {
		return true
	}
	_, ok := errors.AsType[*quicgo.IdleTimeoutError](err)
	return ok
}

// classifyFailure returns the reason why a handshake failed, or why a connection
// ended before the peer sent a packet.
func classifyFailure(err error) dialFailure {
	if closed, ok := errors.AsType[*quicgo.TransportError](err); ok {
		switch {
		case closed.ErrorCode.IsCryptoError():
			return failureRefused
		case closed.ErrorCode == quicgo.ConnectionRefused, closed.ErrorCode == quicgo.ApplicationErrorErrorCode:
			// The peer refused the handshake, or ended it for another one.
			return failureBusy
		}
		return failureSilent
	}
	if _, ok := errors.AsType[*quicgo.VersionNegotiationError](err); ok {
		return failureRefused
	}
	switch {
	case errors.Is(err, errUnreachable):
		return failureUnreachable
	case errors.Is(err, errNoRoute):
		return failureBusy
	}
	return failureSilent
}
