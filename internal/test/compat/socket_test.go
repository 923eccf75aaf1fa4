package compat

import (
	"net/netip"
	"testing"
	"testing/synctest"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// anyPort lets the system choose a port.
const anyPort = "127.0.0.1:0"

// listen returns a socket in memory.
func listen(t *testing.T, network *memnet.Network, address string) *memnet.PacketConn {
	t.Helper()
	socket, err := network.ListenPacket(netip.MustParseAddrPort(address))
	must(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// listenTCP returns a listener in memory.
func listenTCP(t *testing.T, network *memnet.Network, address string) *memnet.Listener {
	t.Helper()
	listener, err := network.Listen(netip.MustParseAddrPort(address))
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// link is a transport in a bubble, with a plain socket that sends to it and receives from it.
type link struct {
	t         *testing.T
	transport transport.Transport
	socket    *memnet.PacketConn
}

// openUDP opens a transport for each format of datagrams, with the key of the release.
func (r release) openUDP(t *testing.T, id string) (plain, sealed *link) {
	t.Helper()
	network := new(memnet.Network)
	open := func(config udp.Config) *link {
		config.Conn = listen(t, network, anyPort)
		opened, err := config.Open(transport.LocalNode{NodeID: id, Cluster: clusterName}.WithDefaults())
		must(t, err)
		t.Cleanup(func() { _ = opened.Close() })
		return &link{t, opened, listen(t, network, anyPort)}
	}
	return open(udp.Config{Insecure: true}), open(udp.Config{KeyFile: r.path(filesFolder, "keys")})
}

// deliver sends a datagram to the transport, and returns the envelope that arrives.
func (l *link) deliver(datagram []byte) *hearsayv1.Envelope {
	l.t.Helper()
	_, err := l.socket.WriteToUDPAddrPort(datagram, l.transport.Info().LocalAddr)
	must(l.t, err)
	synctest.Wait()
	var in [1]transport.Inbound
	if count, err := l.transport.Poll(in[:]); count != 1 || in[0].Envelope == nil {
		l.t.Fatalf("%x was not received: %v, %+v", datagram, err, l.transport.Info().Stats)
	}
	return in[0].Envelope
}

// capture returns the datagram with which the transport sends an envelope.
func (l *link) capture(e *hearsayv1.Envelope) []byte {
	l.t.Helper()
	must(l.t, l.transport.Send(transport.Outbound{Target: l.socket.AddrPort(), Envelope: e}))
	must(l.t, l.socket.SetReadDeadline(testenv.Deadline()))
	datagram := make([]byte, 64<<10)
	size, _, err := l.socket.ReadFromUDPAddrPort(datagram)
	must(l.t, err)
	return datagram[:size]
}
