package tcp

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// Dial implements mesh.Network.
func (n *network) Dial(ctx context.Context, address netip.AddrPort) (*mesh.Connection, error) {
	session, began := newSession(), time.Now()
	d, err := n.dialSocket(ctx, address, n.newHello(0, session))
	if err != nil {
		switch n.Classify(err) {
		case mesh.FailureUnreachable:
			n.HandleUnreachable(address)
		case mesh.FailureBusy:
			n.HandleRefused(address, false)
		}
		return nil, err
	}
	h := d.handshake
	h.Address, h.IsOutgoing, h.IsAnonymous = address, true, d.answer.Flags&flagGranted == 0
	h.PathTime = n.pathTime(d.connectedAt.Sub(began), d.roundTrip)
	c := n.newConnection(d.socket, h, d.answer, d.roundTrip)
	n.addSession(session, c)
	return c.inMesh, nil
}

// pathTime estimates the time that a dial has spent on the path, from its first and its last round trip. The peer's kernel
// answers the first one, however busy the process is.
func (n *network) pathTime(connecting, greeting time.Duration) time.Duration {
	roundTrips := time.Duration(3) // of TCP, TLS and the hello
	if n.config.Insecure {
		roundTrips--
	}
	return roundTrips * min(connecting, greeting)
}

// dialled is an outgoing socket whose handshake is complete.
type dialled struct {
	socket    *socket
	handshake mesh.Handshake
	answer    hello
	// connectedAt is when TCP's own handshake ended, and roundTrip is that of the hello.
	connectedAt time.Time
	roundTrip   time.Duration
}

// dialSocket connects to an address, and completes the handshake.
func (n *network) dialSocket(ctx context.Context, address netip.AddrPort, own hello) (dialled, error) {
	if second := n.secondSource(address); second.IsValid() {
		conn, err := n.connectFromEither(ctx, second, address)
		isFromSecond := err == nil && addrPort(conn.LocalAddr()).Addr() == second
		d, err := n.completeDial(ctx, address, own, conn, err)
		// A filter within the peer or its proxy accepts the connection, and then closes it.
		isTurnedAway := isFromSecond && err != nil && n.Classify(err) == mesh.FailureBroken
		if !isTurnedAway || ctx.Err() != nil {
			return d, err
		}
	}
	conn, err := n.connect(ctx, n.usualSource(address), address)
	return n.completeDial(ctx, address, own, conn, err)
}

// completeDial makes the handshake on the result of connect.
func (n *network) completeDial(ctx context.Context, address netip.AddrPort, own hello, conn net.Conn, err error) (dialled, error) {
	if err != nil {
		if lacksFiles(err) {
			n.mismatches.Report(noFiles, n.bound, err)
		}
		return dialled{}, cmp.Or(context.Cause(ctx), err)
	}
	s := newSocket(n.running, conn, &n.rawIO)
	keep := context.AfterFunc(ctx, func() { s.end(context.Cause(ctx)) })
	own.target = withoutZone(address)
	d, err := n.greet(s, own)
	if !keep() {
		err = context.Cause(ctx)
	}
	if err != nil {
		s.end(err)
		return dialled{}, n.explainDial(err, s.raw.opening)
	}
	return d, nil
}

// reconnectInterval is the time between further attempts while the first one has no answer. The kernel repeats that one only
// after one and three seconds, and would find the end of an outage late.
const reconnectInterval = 400 * time.Millisecond

// connect makes a TCP connection. The first attempt goes on beside the others, because the link may be long.
func (n *network) connect(ctx context.Context, source netip.Addr, address netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	further := make(chan net.Conn, 1)
	timer := time.AfterFunc(reconnectInterval, func() {
		further <- n.reconnect(ctx, source, address)
		cancel()
	})
	conn, err := n.connectOnce(ctx, source, address)
	cancel()
	if timer.Stop() {
		return conn, err
	}
	if other := <-further; other != nil && err != nil {
		return other, nil
	} else if other != nil {
		_ = other.Close() // it was never used
	}
	return conn, err
}

// reconnect makes short attempts until one succeeds. It returns nil when ctx has ended.
func (n *network) reconnect(ctx context.Context, source netip.Addr, address netip.AddrPort) net.Conn {
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, reconnectInterval)
		conn, err := n.connectOnce(attempt, source, address)
		if err != nil {
			<-attempt.Done()
		}
		cancel()
		if err == nil {
			return conn
		}
	}
	return nil
}

// connectOnce is one attempt. Without a source, the system chooses one.
func (n *network) connectOnce(ctx context.Context, source netip.Addr, address netip.AddrPort) (net.Conn, error) {
	if n.config.Dial != nil {
		return n.config.Dial(ctx, "tcp", address.String())
	}
	dialer := net.Dialer{KeepAlive: -1}
	if source.IsValid() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0))
	}
	return dialer.DialContext(ctx, "tcp", address.String())
}

// greet is the dialling node's part of a handshake.
func (n *network) greet(s *socket, own hello) (d dialled, err error) {
	d.connectedAt = time.Now()
	if n.config.Insecure {
		s.setStream(&s.raw)
	} else {
		secure := tls.Client(&s.raw, n.certificates.Client())
		if err := secure.Handshake(); err != nil {
			return d, fromTLS(err)
		}
		s.setStream(secure)
	}
	n.addClaim(&own, s)
	sentAt := time.Now()
	s.sendHello(own)
	if d.answer, err = s.frames.hello(); err != nil {
		return d, err
	}
	d.socket, d.roundTrip = s, time.Since(sentAt)
	d.handshake, err = n.identify(s, d.answer)
	return d, err
}
