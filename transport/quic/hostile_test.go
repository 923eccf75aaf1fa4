package quic_test

import (
	"crypto/tls"
	"errors"
	"sync"
	"testing"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

// dialHostile connects to n with a valid certificate, but without this package.
func dialHostile(tb testing.TB, l *lab, n *node) *quicgo.Conn {
	tb.Helper()
	pair, err := l.ca.Issue("hostile", devca.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	conn, err := rawDial(tb, l.socket(), n.addr(), rawTLSConfig(l.ca, pair, l.ca.Cluster))
	if err != nil {
		tb.Fatal(err)
	}
	return conn
}

func TestUnfinishedStreamsTimeOut(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", func(c *quic.Config) { c.StreamTimeout = time.Second })
		conn := dialHostile(t, l, b)
		for range 8 {
			rawStream(t, conn, make([]byte, 10_000), false)
		}
		waitForStats(t, b, "eight streams dropped", func(s transport.Stats) bool { return s.Dropped[transport.DropMalformed] == 8 })
		testenv.Eventually(t, "free stream memory", func() bool { return quic.FreeStreamMemory(b.Transport) == quic.DefaultStreamBytes })
		a := l.open("a", nil)
		a.send(b.addr(), "b", a.sized(1, 100_000))
		if r := b.nextEnvelope(); r.Identity != "a" {
			t.Errorf("received from %q", r.Identity)
		}
	})
}

func TestStreamMemoryIsBounded(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", func(c *quic.Config) {
			c.MaxEnvelopeBytes, c.StreamBytes = 64<<10, 64<<10
			c.StreamTimeout = 30 * time.Second
		})
		conn := dialHostile(t, l, b)
		for range 16 {
			rawStream(t, conn, make([]byte, 8000), false)
		}
		waitForStats(t, b, "the streams above StreamBytes dropped", func(s transport.Stats) bool { return s.Dropped[transport.DropInboxFull] >= 8 })
		if free := quic.FreeStreamMemory(b.Transport); free < 0 {
			t.Errorf("%d bytes above StreamBytes", -free)
		}
		if err := conn.CloseWithError(0, ""); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "free stream memory", func() bool { return quic.FreeStreamMemory(b.Transport) == 64<<10 })
	})
}

func TestBidirectionalStreamsAreRefused(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		conn := dialHostile(t, l, l.open("b", nil))
		if _, err := conn.OpenStream(); err == nil {
			t.Error("opened a bidirectional stream")
		}
	})
}

func TestMalformedDatagramsAreCounted(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", nil)
		conn := dialHostile(t, l, b)
		for i := range 100 {
			payload := make([]byte, i+1)
			for j := range payload {
				payload[j] = byte(i*7 + j*13 + 5)
			}
			if err := conn.SendDatagram(payload); err != nil {
				t.Fatal(err)
			}
		}
		waitForStats(t, b, "a hundred envelopes dropped", func(s transport.Stats) bool {
			return s.Dropped[transport.DropMalformed]+s.Dropped[transport.DropUnauthenticated] == 100
		})
		exchange(t, l.open("a", nil), b, 1)
	})
}

func TestHandshakesAboveRateSucceedWithAddressValidation(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", func(c *quic.Config) { c.HandshakeRate = 1 })
		for i := range uint32(5) {
			a := l.open("a", nil)
			exchange(t, a, b, i)
		}
	})
}

func TestClientWithoutCertificateIsRefused(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", nil)
		pair, err := l.ca.Issue("client", devca.Options{})
		if err != nil {
			t.Fatal(err)
		}
		config := rawTLSConfig(l.ca, pair, "prod")
		config.Certificates = []tls.Certificate{}
		if conn, err := rawDial(t, l.socket(), b.addr(), config); err == nil {
			<-conn.Context().Done() // the peer rejects the certificate after this side's handshake
		}
		waitForStats(t, b, "one unauthenticated drop", func(s transport.Stats) bool {
			return s.Dropped[transport.DropUnauthenticated] == 1 && s.Received == 0
		})
		if got := quic.Connections(b.Transport); got != 0 {
			t.Errorf("%d connections", got)
		}
	})
}

func TestStalledHandshakeReleasesItsSlot(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", func(c *quic.Config) { c.DialTimeout = 500 * time.Millisecond })
		pair, err := l.ca.Issue("slow", devca.Options{})
		if err != nil {
			t.Fatal(err)
		}
		config := rawTLSConfig(l.ca, pair, "prod")
		begun, over := make(chan struct{}), make(chan struct{})
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			close(begun)
			<-over
			return nil, errors.New("never meant to")
		}
		var dialling sync.WaitGroup
		dialling.Go(func() {
			if _, err := rawDial(t, l.socket(), b.addr(), config); err == nil {
				t.Error("a stalled handshake succeeded")
			}
		})
		<-begun
		if got := quic.PendingHandshakes(b.Transport); got != 1 {
			t.Errorf("%d handshakes in progress, want 1", got)
		}
		testenv.Eventually(t, "the slot to be released", func() bool { return quic.PendingHandshakes(b.Transport) == 0 })
		close(over)
		dialling.Wait()
		exchange(t, l.open("a", nil), b, 1)
		// A late packet of the client may have started another handshake.
		testenv.Eventually(t, "all slots to be released", func() bool { return quic.PendingHandshakes(b.Transport) == 0 })
	})
}

// A healthy peer sends such packets when the connection has just ended at this node.
func TestLatePacketsAreNotUnauthenticated(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", nil)
		conn := l.socket()
		short := make([]byte, 20) // too small for a stateless reset as an answer
		short[0] = 0x40
		handshake := make([]byte, 200) // a long header (RFC 9000 §17.2.4) with connection IDs of 8 bytes
		copy(handshake, []byte{0xe0, 0, 0, 0, 1, 8})
		handshake[14], handshake[24] = 8, 100
		for _, packet := range [][]byte{short, handshake, {0x00, 1, 2, 3}} {
			if _, err := conn.WriteToUDPAddrPort(packet, b.addr()); err != nil {
				t.Fatal(err)
			}
		}
		exchange(t, l.open("a", nil), b, 1) // b has handled the packets before
		if got := b.dropCount(transport.DropUnauthenticated); got != 0 {
			t.Errorf("%d late packets counted as unauthenticated", got)
		}
		if got := b.dropCount(transport.DropMalformed); got != 1 {
			t.Errorf("%d packets counted as malformed, want only the one that is not QUIC", got)
		}
	})
}

func TestPacketsWithoutConnectionAreCountedByCause(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", nil)
		conn := l.socket()
		long := func(version byte, size int) []byte {
			// A long header with connection IDs of 8 bytes (RFC 9000 §17.2).
			packet := append([]byte{0xc0, 0, 0, 0, version, 8}, make([]byte, size)...)
			packet[14] = 8
			return packet
		}
		for _, packet := range [][]byte{
			{0x00, 1, 2, 3},  // not QUIC
			{0x40, 1},        // too short for a connection ID
			long(0x7f, 200),  // unknown version, too small for an answer
			long(0x01, 1200), // first packet with an invalid encryption
		} {
			if _, err := conn.WriteToUDPAddrPort(packet, b.addr()); err != nil {
				t.Fatal(err)
			}
		}
		waitForStats(t, b, "each packet counted", func(s transport.Stats) bool {
			return s.Dropped[transport.DropMalformed] == 3
		})
		if got := quic.Connections(b.Transport); got != 0 {
			t.Errorf("%d connections", got)
		}
		exchange(t, l.open("a", nil), b, 1)
	})
}
