package tcp

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// Dial implements mesh.Network.
func (n *network) Dial(ctx context.Context, address netip.AddrPort) (*mesh.Connection, error) {
	session := newSession()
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
	c := n.newConnection(d.socket, h, d.answer, d.roundTrip)
	n.addSession(session, c)
	return c.inMesh, nil
}

// dialled is an outgoing socket whose handshake is complete.
type dialled struct {
	socket    *socket
	handshake mesh.Handshake
	answer    hello
	roundTrip time.Duration
}

func (n *network) dialSocket(ctx context.Context, address netip.AddrPort, own hello) (dialled, error) {
	conn, err := n.connect(ctx, address)
	if err != nil {
		if lacksFiles(err) {
			n.mismatches.Report(noFiles, n.bound, err)
		}
		return dialled{}, err
	}
	s := newSocket(n.running, conn)
	keep := context.AfterFunc(ctx, func() { s.end(context.Cause(ctx)) })
	own.target = address
	d, err := n.greet(s, own)
	if !keep() {
		err = context.Cause(ctx)
	}
	if err != nil {
		s.end(err)
		return dialled{}, n.explain(err, s.raw.opening)
	}
	return d, nil
}

// connectAttempt is the time for two SYN packets. The kernel would send further ones at growing intervals.
const connectAttempt = 2 * time.Second

// connect makes a TCP connection. A longer DialTimeout is for long links, and prolongs the attempts too.
func (n *network) connect(ctx context.Context, address netip.AddrPort) (net.Conn, error) {
	for {
		end := time.Now().Add(max(connectAttempt, n.config.DialTimeout/3))
		attempt, cancel := context.WithDeadline(ctx, end)
		conn, err := n.connectOnce(attempt, address)
		if cancel(); err == nil || ctx.Err() != nil || time.Now().Before(end) {
			return conn, err
		}
	}
}

// connectOnce is one attempt. It comes from the address at which the node listens, as filters expect. A node behind a
// sidecar listens on loopback, and cannot reach other hosts from there.
func (n *network) connectOnce(ctx context.Context, address netip.AddrPort) (net.Conn, error) {
	if n.config.Dial != nil {
		return n.config.Dial(ctx, "tcp", address.String())
	}
	dialer := net.Dialer{KeepAlive: -1}
	if ip := n.bound.Addr(); !ip.IsUnspecified() && ip.IsLoopback() == address.Addr().IsLoopback() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))
	}
	return dialer.DialContext(ctx, "tcp", address.String())
}

// greet is the dialling node's part of a handshake.
func (n *network) greet(s *socket, own hello) (d dialled, err error) {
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
