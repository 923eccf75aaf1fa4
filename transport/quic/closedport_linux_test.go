package quic_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// The ICMP error arrives long before the dial timeout, and must not affect other
// connections.
func TestClosedPortCausesUnreachableNotice(t *testing.T) {
	testenv.Kernel(t)
	for name, listen := range map[string]netip.Addr{"IPv4": loopback, "IPv6": loopback6, "dual stack": netip.IPv6Unspecified()} {
		t.Run(name, func(t *testing.T) {
			if listen.Is6() {
				needIPv6(t)
			}
			l := onKernel(t)
			open := func(id string) *node {
				return l.open(id, func(c *quic.Config) {
					c.Listen = netip.AddrPortFrom(listen, 0)
					c.BackoffMin, c.BackoffMax = time.Millisecond, time.Millisecond
				})
			}
			a, b := open("a"), open("b")
			at := b.addr()
			if listen.IsUnspecified() {
				at = netip.AddrPortFrom(loopback, at.Port())
			}
			target, want := closedPort(t, at.Addr()), transport.NoticeUnreachable
			for i := range uint32(50) {
				err := a.Send(transport.Outbound{Target: target, Envelope: a.envelope(i)})
				if err != nil && !errors.Is(err, transport.ErrBackoff) {
					t.Fatal(err)
				}
				a.send(at, "b", a.envelope(i))
				if r := b.nextEnvelope(); r.envelope.Sequence != i {
					t.Fatalf("received %d, want %d", r.envelope.Sequence, i)
				}
			}
			if r := a.nextNotice(); r.Notice != want || r.Source != target {
				t.Fatalf("notice %v about %v, want %v about %v", r.Notice, r.Source, want, target)
			}
			if got := quic.OutgoingConnections(a.Transport); got != 1 {
				t.Errorf("%d outgoing connections, want 1", got)
			}
		})
	}
}

// The ICMP error does not close the connection, because an attacker can forge it.
func TestCrashedPeerCausesUnreachableNotice(t *testing.T) {
	testenv.Kernel(t)
	l := onKernel(t)
	a, b := l.open("a", nil), l.open("b", nil)
	exchange(t, a, b, 1)
	at := b.addr()
	if err := quic.Crash(b.Transport); err != nil {
		t.Fatal(err)
	}
	a.send(at, "b", a.envelope(2))
	if r := a.nextNotice(); r.Notice != transport.NoticeUnreachable || r.Source != at {
		t.Fatalf("notice %v about %v, want unreachable", r.Notice, r.Source)
	}
	if got := quic.Connections(a.Transport); got != 1 {
		t.Errorf("%d connections, want 1", got)
	}
}

// Each datagram to a closed port makes a later read fail. No packet arrives between the errors.
func TestManyClosedPortsDoNotEndReading(t *testing.T) {
	testenv.Kernel(t)
	l := onKernel(t)
	a, b := l.open("a", nil), l.open("b", nil)
	for i := range uint32(50) {
		a.send(closedPort(t, loopback), "", a.envelope(i))
		if r := a.nextNotice(); r.Notice != transport.NoticeUnreachable {
			t.Fatalf("notice %v about %v, want unreachable", r.Notice, r.Source)
		}
	}
	exchange(t, b, a, 1)
	exchange(t, a, b, 2)
}
