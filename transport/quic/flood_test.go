package quic_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"
	"testing"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

// places is the number of places for handshakes of unknown clients in these tests.
const places = 32

// longHandshakes configures a node whose half-open handshakes outlast a test.
func longHandshakes(c *quic.Config) { c.DialTimeout = bounds.MaxDialTimeout }

// stallHandshakes starts handshakes with n from several addresses and never completes
// them, until all places are taken and n refuses one. The attacker has no certificate.
func stallHandshakes(t *testing.T, l *lab, n *node, addresses int) {
	t.Helper()
	quic.LimitHandshakes(n.Transport, places)
	ctx, cancel := context.WithCancel(t.Context())
	over := make(chan struct{})
	var dialling sync.WaitGroup
	var engines []*quicgo.Transport
	t.Cleanup(func() {
		close(over)
		cancel()
		dialling.Wait()
		for _, engine := range engines {
			_ = errors.Join(engine.Close(), engine.Conn.Close())
		}
	})
	results := make(chan bool)
	report := func(isHalfOpen bool) {
		select {
		case results <- isHalfOpen:
		case <-over:
		}
	}
	config := rawTLSConfig(l.ca, devca.Pair{Certificate: l.ca.Pair.Certificate}, "prod")
	config.Certificates = nil
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		report(true)
		<-over
		return nil, errors.New("never meant to")
	}
	for i := range addresses {
		conn := l.socketAt(netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, byte(1 + i)}), 0))
		engines = append(engines, &quicgo.Transport{Conn: conn})
	}
	quicConfig := rawQUICConfig()
	quicConfig.HandshakeIdleTimeout = bounds.MaxDialTimeout
	for i := 0; ; i++ {
		engine := engines[i%addresses]
		dialling.Go(func() {
			if _, err := engine.Dial(ctx, net.UDPAddrFromAddrPort(n.addr()), config, quicConfig); err != nil {
				report(false)
			}
		})
		if !<-results {
			return
		}
	}
}

func TestHalfOpenHandshakesDoNotDelayJoiningNode(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", longHandshakes)
		stallHandshakes(t, l, b, places*3/4)
		sendUntilReceived(t, l.open("a", nil), b)
	})
}

// An attacker with more addresses than places can keep new nodes out, but not a member.
func TestMembersHaveReservedPlaces(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", longHandshakes)
		a := l.open("a", nil)
		exchange(t, a, b, 1)
		at := a.addr()
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		waitForConnections(t, b, 0)
		b.Forget(at)
		stallHandshakes(t, l, b, places+8)
		sendUntilReceived(t, l.open("a", func(c *quic.Config) { c.Listen = at }), b)
	})
}
