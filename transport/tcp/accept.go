package tcp

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/handshakes"
)

const (
	// acceptPause is the wait after a failed Accept, which would fail again at once.
	acceptPause = 100 * time.Millisecond
	// A refused peer may send for lingerTime, up to lingerBytes. Unread bytes would turn the close into a reset, which
	// hides the reason.
	lingerTime  = 500 * time.Millisecond
	lingerBytes = 64 << 10
)

var errTooManyHandshakes = errors.New("too many handshakes")

// accept accepts sockets until the listener is closed.
func (n *network) accept() error {
	for {
		conn, err := n.listener.Accept()
		switch {
		case err == nil:
			n.admit(newSocket(n.running, conn, &n.rawIO))
			continue
		case errors.Is(err, net.ErrClosed):
			return err
		case lacksFiles(err):
			n.mismatches.Report(noFiles, n.bound, err)
		default:
			n.mismatches.Report(acceptFailed, n.bound, err)
		}
		if !n.sleep(acceptPause) {
			return err
		}
	}
}

// admit gives a socket a place, and starts its handshake.
func (n *network) admit(s *socket) {
	if !n.config.Filter.Permits(s.remote.Addr()) {
		n.inbox.CountDrop(transport.DropFiltered)
		n.filtered.Note(s.remote.Addr(), time.Now())
		s.end(transport.ErrNotAllowed)
		return
	}
	host := netip.AddrPortFrom(s.remote.Addr(), 0)
	n.mu.Lock()
	isMember, _ := n.memberHosts.Has(host, time.Now())
	place, hasDisplaced := n.incoming.AddSocket(host.Addr(), isMember, func() { s.end(errTooManyHandshakes) })
	n.mu.Unlock()
	if hasDisplaced {
		n.inbox.CountDrop(transport.DropRateLimited)
	}
	n.Go(func() {
		err := n.welcome(s, place)
		if err != nil {
			n.refuse(s, err)
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		n.incoming.Remove(place)
		if err == nil {
			n.memberHosts.Add(host)
		}
	})
}

// welcome is the accepting node's part of a handshake.
func (n *network) welcome(s *socket, place *handshakes.Handshake) error {
	began := time.Now()
	defer time.AfterFunc(n.config.DialTimeout, func() { s.end(context.DeadlineExceeded) }).Stop()
	if n.config.Insecure {
		s.setStream(&s.raw)
	} else if err := n.acceptTLS(s, place); err != nil {
		return err
	}
	peer, err := s.frames.hello()
	if err != nil {
		return err
	}
	h, err := n.identify(s, peer)
	if err != nil {
		return err
	}
	if peer.Flags&flagDialBack != 0 {
		s.sendHello(n.newHello(0, 0))
		s.end(errGoodbye)
		return nil
	}
	if peer.Flags&flagBulk != 0 {
		return n.welcomeBulk(s, h.Identity, peer.Session)
	}
	h.Address, h.IsAnonymous, h.Claim = s.remote, true, n.readClaim(peer, s)
	c, answer := n.newConnection(s, h, peer, time.Since(began)), n.newHello(0, newSession())
	if n.Accept(c.inMesh) {
		answer.Flags = flagGranted
		n.dialBack(c)
	}
	n.addSession(answer.Session, c)
	s.sendHello(answer)
	return nil
}

func (n *network) acceptTLS(s *socket, place *handshakes.Handshake) error {
	var offered []string
	isSpoken := true
	secure := tls.Server(&s.raw, &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(client *tls.ClientHelloInfo) (*tls.Config, error) {
			offered = client.SupportedProtos
			config, err := n.certificates.Server(client, func(cause transport.DropCause) { isSpoken = cause != transport.DropVersion })
			if err == nil && !n.mayBegin(place) {
				n.inbox.CountDrop(transport.DropRateLimited)
				s.end(errTooManyHandshakes) // before the alert, which would look like a refusal
				return nil, net.ErrClosed
			}
			return config, err
		},
	})
	switch err := secure.Handshake(); {
	case err != nil && (slices.Contains(offered, "h2") || slices.Contains(offered, "http/1.1")):
		return &refusal{speaksHTTP, transport.DropMalformed, errors.New("it offers HTTPS")}
	case !isSpoken:
		return errVersion
	case err != nil:
		return fromTLS(err)
	}
	s.setStream(secure)
	return nil
}

func (n *network) mayBegin(place *handshakes.Handshake) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.incoming.Begin(place, time.Now())
}

func (n *network) welcomeBulk(s *socket, identity string, session uint64) error {
	n.mu.Lock()
	c := n.sessions[session]
	n.mu.Unlock()
	if c == nil || c.identity != identity {
		return errNoSession
	}
	c.addBulk(&c.bulk.accepted, s)
	s.sendHello(n.newHello(flagBulk|flagGranted, 0))
	return nil
}

// refuse ends a failed handshake. If the peer is set up wrongly, both sides learn how.
func (n *network) refuse(s *socket, err error) {
	defer s.end(err)
	r, isRefusal := errors.AsType[*refusal](n.explain(err, s.raw.opening))
	if !isRefusal {
		return
	}
	if r.message != certs.RefusedByPeer {
		n.inbox.CountDrop(r.drop)
	}
	n.ReportRefusal(netip.AddrPortFrom(s.remote.Addr(), 0), r) // each attempt has another port
	defer time.AfterFunc(lingerTime, func() { s.end(err) }).Stop()
	switch {
	case r.message == speaksHTTP:
		_, _ = io.WriteString(&s.raw, httpRefusal)
	case r.message == speaksPlaintext:
		_, _ = io.WriteString(&s.raw, tlsRefusal)
	case s.stream != nil:
		s.sendHello(n.newHello(0, 0))
	}
	_, _ = io.CopyN(io.Discard, s.raw.Conn, lingerBytes)
}
