package quic_test

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// openStalled opens a node that sends nothing for some time.
func (l *lab) openStalled(id string, stall time.Duration) *node {
	until := time.Now().Add(stall)
	return l.open(id, func(c *quic.Config) {
		c.Listen, c.Conn = netip.AddrPort{}, memnet.SlowConn{PacketConn: l.socket(), Delay: func(int, net.Addr) time.Duration { return time.Until(until) }}
	})
}

func (n *node) join(sequence uint32) *hearsayv1.Envelope {
	e := n.envelope(sequence)
	e.Join = &hearsayv1.Join{ID: n.id}
	return e
}

func TestLastJoinsWaitForASlowHandshake(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, seed := l.open("a", nil), l.openStalled("seed", 3*quic.DefaultQueueExpiry)
		for i := range uint32(3) {
			a.send(seed.addr(), "", a.join(1+i))
		}
		a.send(seed.addr(), "", a.envelope(4))
		time.Sleep(quic.DefaultDialTimeout)
		if got := seed.drain(); len(got) != 2 || got[0].envelope.Sequence != 2 || got[1].envelope.Sequence != 3 {
			t.Errorf("received %+v, want the last two Joins", got)
		}
		if got := a.dropCount(transport.DropSend); got != 2 {
			t.Errorf("%d envelopes dropped, want 2", got)
		}
	})
}

func TestJoinEndsWithItsDial(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, failed, forgotten := l.open("a", nil), l.silentAddress(), l.silentAddress()
		a.send(failed, "", a.join(1))
		a.send(forgotten, "", a.join(2))
		time.Sleep(2 * quic.DefaultQueueExpiry)
		a.Forget(forgotten)
		if r := a.nextNotice(); r.Notice != transport.NoticeExpired || r.Source != failed {
			t.Errorf("notice %v about %v, want expired about %v", r.Notice, r.Source, failed)
		}
		if got := a.dropCount(transport.DropSend); got != 2 {
			t.Errorf("%d envelopes dropped, want 2", got)
		}
	})
}

func TestAnswersToAnAbandonedDialAreNotMalformed(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b, conn := l.open("b", nil), l.socket()
		// A server acknowledges in a short Initial packet, or asks for a proof with a Retry (RFC 9000 §17.2).
		for _, kind := range []byte{0xc0, 0xf0} {
			packet := make([]byte, 60)
			copy(packet, []byte{kind, 0, 0, 0, 1, 8})
			packet[14], packet[24] = 8, 30
			if _, err := conn.WriteToUDPAddrPort(packet, b.addr()); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if got := b.dropCount(transport.DropMalformed); got != 0 {
			t.Errorf("%d packets counted as malformed", got)
		}
	})
}

func TestStreamThatEndsWithItsConnectionIsNotMalformed(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", nil)
		conn := dialHostile(t, l, b)
		rawStream(t, conn, make([]byte, 10_000), false)
		time.Sleep(time.Second)
		_ = conn.CloseWithError(0, "")
		time.Sleep(quic.DefaultStreamTimeout)
		if got := b.dropCount(transport.DropMalformed); got != 0 {
			t.Errorf("%d envelopes counted as malformed", got)
		}
	})
}

// sharedAddress is the socket of a node that sees two hosts at one address. Its packets reach the present one.
type sharedAddress struct {
	net.PacketConn
	address net.Addr
	present atomic.Pointer[net.UDPAddr]
}

func (s *sharedAddress) WriteTo(packet []byte, _ net.Addr) (int, error) {
	return s.PacketConn.WriteTo(packet, s.present.Load())
}

func (s *sharedAddress) ReadFrom(buffer []byte) (int, net.Addr, error) {
	n, _, err := s.PacketConn.ReadFrom(buffer)
	return n, s.address, err
}

func TestTwoNodesAtOneAddressAreDialledWithBackoff(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		hosts := []*node{l.open("b", nil), l.open("c", nil)}
		at := hosts[0].addr()
		conn := &sharedAddress{PacketConn: l.socket(), address: net.UDPAddrFromAddrPort(at)}
		a := l.open("a", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, conn })
		for i := range uint32(100) {
			host := hosts[i%2]
			conn.present.Store(net.UDPAddrFromAddrPort(host.addr()))
			_ = a.Send(transport.Outbound{Target: at, ExpectedID: host.id, Envelope: a.envelope(i)}) // mostly ErrBackoff
			time.Sleep(100 * time.Millisecond)
		}
		// The back-off doubles five times until BackoffMax. A silent connection is replaced after two seconds.
		if got := a.Info().Stats.Handshakes; got > 2+5+10/2 {
			t.Errorf("%d handshakes in ten seconds", got)
		}
	})
}

func TestSlowPeerIsNotDialledAgain(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		var until atomic.Int64
		stalling := memnet.SlowConn{PacketConn: l.socket(), Delay: func(int, net.Addr) time.Duration { return time.Until(time.Unix(0, until.Load())) }}
		a, b := l.open("a", nil), l.open("b", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, stalling })
		exchange(t, a, b, 1)
		send := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second / 4) {
				a.send(b.addr(), "b", a.envelope(2))
			}
		}
		// The load of b rises. Between its stalls, it answers at once.
		for _, stall := range []time.Duration{1400 * time.Millisecond, 4 * time.Second} {
			send(3 * time.Second)
			until.Store(time.Now().Add(stall).UnixNano())
			send(stall)
		}
		send(time.Second)
		if stats := a.Info().Stats; stats.Handshakes+stats.HandshakesFailed != 1 {
			t.Errorf("%d handshakes, and %d that have failed", stats.Handshakes, stats.HandshakesFailed)
		}
	})
}
