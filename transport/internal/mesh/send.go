package mesh

import (
	"errors"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Send implements transport.Transport. It encodes the envelope before the wire
// version is negotiated, because all versions of this build have the same encoding.
func (m *Mesh) Send(out transport.Outbound) error {
	if err := m.send(out); err != nil {
		return &transport.SendError{Target: out.Target, Err: err}
	}
	return nil
}

func (m *Mesh) send(out transport.Outbound) error {
	if m.isClosing.Load() {
		return transport.ErrClosed
	}
	out, err := m.local.ResolveOutbound(out, m.config.Network, m.config.Filter)
	if err != nil {
		return err
	}
	if !m.canReach(out.Target.Addr()) {
		return transport.ErrInvalidTarget
	}
	size := out.Envelope.Size()
	if size > m.config.MaxEnvelopeBytes {
		return transport.ErrTooLarge
	}
	payload := NewPayload(size)
	*payload = out.Envelope.AppendTo(*payload)
	e := entry{payload: payload, queued: time.Now(), expect: out.ExpectedID}
	m.applyClass(&e, out.Class)
	if m.config.Certificates == nil {
		e.expect = ""
	}
	if err := m.enqueue(out.Target, e); err != nil {
		FreePayload(payload)
		return err
	}
	return nil
}

// applyClass notes in e what its class means to this mesh. Only a reliable one keeps an order, and sends receipts.
func (m *Mesh) applyClass(e *entry, class transport.Class) {
	switch class {
	case transport.ClassGossip: // the default treatment
	case transport.ClassAnswer:
		e.isAnswer = m.config.IsReliable
	case transport.ClassJoin:
		e.isJoin = true
	case transport.ClassSearch:
		e.isJoin, e.isSearch = true, true
	case transport.ClassCall:
		e.isCall = true
	case transport.ClassBulk:
		e.isCall, e.isBulk = true, m.config.IsReliable
	}
}

// enqueue adds e to the queue of target, and starts to send it or to dial.
func (m *Mesh) enqueue(target netip.AddrPort, e entry) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isClosing.Load() {
		return transport.ErrClosed
	}
	p := m.peerAt(target)
	if p == nil {
		return transport.ErrQueueFull
	}
	if e.isSearch {
		p.noteSearch(e.queued)
	}
	if m.config.IsReliable && !p.carries(&e) {
		m.redialIfStarted(p, e.expect)
	}
	// The back-off does not apply to a connected peer, or to one that is being
	// dialled. Without a failure of the peer, retryAt is the time of the next dial only.
	if p.failureCount > 0 && p.dialState == dialIdle && e.queued.Before(p.retryAt) && !p.carries(&e) {
		return transport.ErrBackoff
	}
	if p.dialState == dialIdle && !p.carries(&e) && m.hasDialBacklog(e.queued) {
		m.removeIfEmpty(p)
		return transport.ErrQueueFull
	}
	c := p.connection()
	isStream := m.needsStream(e) && p.carries(&e)
	if isStream && !m.hasRoomForStream(c, e) {
		return transport.ErrQueueFull
	}
	m.discardExpired(p, e.queued)
	switch {
	case isStream && e.isCall && p.queue.bulkCount == 0: // it would fill the queue of the peer, and overtakes no other
		c.markUsed(e.queued)
		if !c.isStreaming && m.sendDirectly(c, e) {
			defer FreePayload(e.payload)
		} else {
			(*streamSender)(m).add(c, e)
		}
	case e.isBulk && p.queue.bulkBytes+len(*e.payload) <= m.config.StreamQueueBytes,
		!e.isBulk && p.queue.fits(len(*e.payload), m.config.QueueEnvelopes, m.config.QueueBytes):
		p.queue.push(e)
	default:
		return transport.ErrQueueFull
	}
	m.inbox.CountSent(len(*e.payload))
	if c != nil && c.canRedial() && !e.isBulk && !e.isAnswer {
		c.noteSend(e.queued, m.config.SilenceLimit)
		if c.isSilent() && m.dialWindow.hasRoom(e.queued) {
			m.requestDial(p, e.queued)
		}
		m.watchSilence(c, e.queued)
	}
	if p.queue.len() == 1 && !p.isDraining && !isStream && p.carries(&e) && m.sendDirectly(c, e) { // after noteSend, which must precede the answer
		FreePayload(p.queue.pop().payload)
	}
	m.processQueue(p, e.queued)
	m.setTimer(p, e.queued)
	return nil
}

func (m *Mesh) needsStream(e entry) bool {
	return e.isBulk || len(*e.payload) > m.config.MaxDatagramBytes
}

// The longest acceptable wait for a dial is QueueExpiry/dialWaitDivisor.
const dialWaitDivisor = 4

// hasDialBacklog reports whether a new dial would start too late. Send then refuses
// the envelope at once. The failure detector thus knows that a probe was not sent, and
// does not accuse the target. Envelopes to connected peers are not affected. The caller
// must hold the lock.
func (m *Mesh) hasDialBacklog(now time.Time) bool {
	return !m.dialWindow.hasRoom(now) && m.dialWindow.expectedDelay(len(m.dialQueue)) > m.config.QueueExpiry/dialWaitDivisor
}

// processQueue handles the oldest envelope of p. It drains the queue if the
// connection leads to the expected node, and otherwise requests a dial. It discards
// the envelope if a newer connection leads to another node. The caller must hold
// the lock.
func (m *Mesh) processQueue(p *peer, now time.Time) {
	isNotified := false
	for !p.isDraining && p.queue.len() > 0 {
		first, c := p.queue.first(), p.connection()
		if p.carries(first) {
			m.startDrain(p)
			break
		}
		if c != nil && m.answersRefutedClaim(p, first) {
			m.discard(p.queue.pop())
			continue
		}
		if c != nil && !p.isClaimed() && !first.queued.After(c.establishedAt) {
			// The connection is newer than the envelope, so the expected node is no
			// longer at this address.
			if !isNotified {
				m.notify(p, transport.NoticeWrongIdentity, c.identity)
				m.backOff(p, now)
				isNotified, p.hasWrongIdentity = true, true
			}
			m.discard(p.queue.pop())
			continue
		}
		m.requestDial(p, now)
		break
	}
	m.removeIfEmpty(p)
	m.signalFlush()
}

// drain sends p's queue over its connection until the queue is empty or the next envelope
// expects another node. It runs in a separate goroutine, because the Conn may block it.
// Other peers are then not delayed.
func (m *Mesh) drain(p *peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for !m.isClosed.Load() && !p.isRemoved && p.queue.len() > 0 {
		c := p.connection()
		if !p.carries(p.queue.first()) {
			break
		}
		e := p.queue.pop()
		c.markUsed(time.Now())
		if m.needsStream(e) {
			(*streamSender)(m).add(c, e)
			continue
		}
		m.mu.Unlock()
		err := c.conn.SendDatagram(Datagram{Payload: *e.payload, IsAnswer: e.isAnswer})
		m.mu.Lock()
		if err == nil {
			c.noteSent(e, m.config)
			continue
		}
		if errors.Is(err, ErrNeedsStream) {
			(*streamSender)(m).add(c, e)
			continue
		}
		if !c.hasEnded() || p.isRemoved || m.isClosed.Load() {
			m.discard(e)
			continue
		}
		// The envelope was not sent and waits for the next connection.
		p.queue.pushFront(e)
		m.handleEnd(c, c.conn.Err())
	}
	p.isDraining = false
	if !m.isClosed.Load() && !p.isRemoved {
		m.processQueue(p, time.Now())
	}
}

// noteSent keeps an envelope that was sent over an unconfirmed or silent connection, because it may have to be
// sent again. It frees any other one. The caller must hold the lock.
func (c *Connection) noteSent(e entry, config Config) {
	switch {
	case c.isOutgoing && c.isAttached && !c.isConfirmed.Load():
		c.unconfirmed.add(e, config)
	case c.isSilent():
		c.silence.keep(e)
	default:
		FreePayload(e.payload)
	}
}

// notify delivers a notice about p. The caller must hold the lock.
func (m *Mesh) notify(p *peer, notice transport.Notice, identity string) {
	if notice == transport.NoticeExpired && p.isBroken {
		return
	}
	m.inbox.Notify(transport.Inbound{Source: p.address, Network: m.config.Network, Identity: identity, Notice: notice})
}

// discard counts an unsent entry and frees its payload.
func (m *Mesh) discard(e entry) {
	m.inbox.CountDrop(transport.DropSend)
	FreePayload(e.payload)
}

// discardAll discards p's queue and reports whether it contained an entry. The
// caller must hold the lock.
func (m *Mesh) discardAll(p *peer) bool {
	count := p.queue.len()
	for range count {
		m.discard(p.queue.pop())
	}
	m.signalFlush()
	return count > 0
}
