package quic_test

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// lateSocket delivers its packets after a delay, without waiting for that.
type lateSocket struct {
	net.PacketConn
	delay func(to net.Addr) time.Duration
}

func (s lateSocket) WriteTo(packet []byte, to net.Addr) (int, error) {
	packet = bytes.Clone(packet)
	time.AfterFunc(s.delay(to), func() { _, _ = s.PacketConn.WriteTo(packet, to) })
	return len(packet), nil
}

func TestOnlyBusyPeersAreDialledOneAtATime(t *testing.T) {
	const peers, roundTrip = 20, 400 * time.Millisecond
	for _, name := range []string{"distant", "busy"} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				var all []*node
				for i := range peers {
					all = append(all, l.open(fmt.Sprint("n", i), nil))
				}
				isConnected := func(to net.Addr) bool {
					for _, peer := range all {
						if peer.addr() == to.(*net.UDPAddr).AddrPort() {
							return quic.Connections(peer.Transport) > 0
						}
					}
					return false
				}
				socket := lateSocket{l.socket(), func(to net.Addr) time.Duration {
					if name == "busy" && isConnected(to) { // only handshakes are expensive
						return roundTrip / 10
					}
					return roundTrip
				}}
				a := l.open("a", func(c *quic.Config) { c.Listen, c.Conn = netip.AddrPort{}, socket })
				began := time.Now()
				for ; quic.Connections(a.Transport) < peers; time.Sleep(roundTrip / 8) {
					for _, peer := range all {
						// It is refused while the dial would have to wait.
						_ = a.Send(transport.Outbound{Target: peer.addr(), Envelope: a.envelope(1)})
						peer.drain()
					}
				}
				took, inTurn := time.Since(began), (peers-1)*roundTrip // the first two dials run together
				if isInTurn := took >= inTurn; isInTurn != (name == "busy") {
					t.Errorf("the dials take %v, and would take %v one at a time", took, inTurn)
				}
			})
		})
	}
}
