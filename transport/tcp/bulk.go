package tcp

import (
	"bufio"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"
)

const (
	// mainAllowance is how much of large calls the main socket takes in a second. Less is not worth a handshake.
	mainAllowance = 32 << 10
	// bulkIdleTimeout is shorter than the timeouts that proxies usually have.
	bulkIdleTimeout = 25 * time.Second
	// bulkRetry is the time between failed dials of a bulk socket.
	bulkRetry = 2 * time.Second
)

// bulkSockets are the sockets of a connection for large calls, so that probes and small calls do not wait behind them.
// Either node may dial one. If both do at once, both are read.
type bulkSockets struct {
	mu                sync.Mutex
	dialled, accepted *bulkSocket
	// sending stays the same until it ends, which keeps the envelopes in order.
	sending *bulkSocket
	// onMain counts the bytes that the main socket has taken since onMainSince.
	onMain      int
	onMainSince time.Time
	isDialling  bool
	// retryAt is zero unless the last dial has failed.
	retryAt time.Time
	stalls  stalls
}

// current returns the socket for sending, or nil.
func (b *bulkSockets) current() *bulkSocket {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range [...]*bulkSocket{b.sending, b.dialled, b.accepted} {
		if s != nil && s.open.Err() == nil {
			b.sending = s
			return s
		}
	}
	return nil
}

// bulkSocketFor returns the socket for a part of a call, or nil for the main one. It waits for a dial, unless the last one
// has failed: perhaps only the peer can dial.
func (c *connection) bulkSocketFor(size int) *bulkSocket {
	if s := c.bulk.current(); s != nil {
		return s
	}
	address, isListening := c.inMesh.PeerAddress()
	if !isListening {
		return nil
	}
	switch isDue, isRetry := c.bulk.beginDial(size, time.Now()); {
	case isDue && isRetry:
		c.network.Go(func() { c.dialBulk(address) })
	case isDue:
		c.dialBulk(address)
	}
	return c.bulk.current()
}

// beginDial reports whether the caller must call dialBulk before it sends some bytes.
func (b *bulkSockets) beginDial(size int, now time.Time) (isDue, isRetry bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.onMainSince) >= time.Second {
		b.onMain, b.onMainSince = 0, now
	}
	b.onMain += size
	if b.onMain <= mainAllowance || b.isDialling || now.Before(b.retryAt) {
		return false, false
	}
	b.isDialling = true
	return true, !b.retryAt.IsZero()
}

func (c *connection) dialBulk(address netip.AddrPort) {
	var retryAt time.Time
	if s, err := c.connectBulk(address); err != nil {
		c.network.local.Logger.Debug("dial for large calls failed", "peer", address, "error", err)
		retryAt = time.Now().Add(bulkRetry)
	} else {
		c.addBulk(&c.bulk.dialled, s)
	}
	c.bulk.mu.Lock()
	defer c.bulk.mu.Unlock()
	c.bulk.isDialling, c.bulk.retryAt = false, retryAt
}

var errNoSession = errors.New("the node at the address does not know the connection")

func (c *connection) connectBulk(address netip.AddrPort) (*socket, error) {
	n := c.network
	ctx, cancel := context.WithTimeout(c.main.open, n.config.DialTimeout)
	defer cancel()
	select {
	case n.bulkDials <- struct{}{}:
		defer func() { <-n.bulkDials }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	d, err := n.dialSocket(ctx, address, n.newHello(flagBulk, c.peerSession))
	if err == nil && (d.answer.Flags&flagGranted == 0 || d.handshake.Identity != c.identity) {
		d.socket.end(errNoSession)
		return nil, errNoSession
	}
	return d.socket, err
}

// addBulk puts a socket into its place in c.bulk, and reads it.
func (c *connection) addBulk(place **bulkSocket, s *socket) {
	b := &c.bulk
	added := &bulkSocket{socket: s, stalls: &b.stalls, roundTrip: c.roundTrip, addedAt: time.Now()}
	b.mu.Lock()
	for _, old := range [...]*bulkSocket{b.dialled, b.accepted} {
		// A node dials only if it has no socket. So it has given up an earlier one, unless both have dialled at once.
		if old != nil && (old == *place || added.addedAt.Sub(old.addedAt) > c.network.config.DialTimeout) {
			old.end(errGoodbye)
		}
	}
	*place = added
	b.mu.Unlock()
	c.network.Go(func() {
		defer context.AfterFunc(c.main.open, func() { s.end(errGoodbye) })()
		s.raw.source = bufio.NewReaderSize(s.raw.source, readAheadBytes)
		_ = c.receive(s, bulkIdleTimeout) // calls repeat what is lost
		b.remove(added)
	})
}

// remove frees the memory of a socket that has ended.
func (b *bulkSockets) remove(s *bulkSocket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, place := range [...]**bulkSocket{&b.dialled, &b.accepted, &b.sending} {
		if *place == s {
			*place = nil
		}
	}
}
