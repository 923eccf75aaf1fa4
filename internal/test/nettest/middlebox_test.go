package nettest

import (
	"bytes"
	"net/netip"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
)

// tamper replaces a datagram that passes a middlebox by any number of datagrams.
type tamper func(datagram []byte) [][]byte

// middlebox forwards datagrams to a node and back, like a router with address translation.
// The other nodes send to the address of the box. To the node, each of them has another port
// of the box. The box records all datagrams to the node.
type middlebox struct {
	t       *lab
	outside *memnet.PacketConn

	mu       sync.Mutex
	node     netip.AddrPort
	inside   map[netip.AddrPort]*memnet.PacketConn // by the address of the other node
	record   [][]byte
	tamper   tamper
	isClosed bool
	readers  sync.WaitGroup
}

// maxRecorded is the largest number of datagrams that a middlebox records.
const maxRecorded = 5000

func newMiddlebox(t *lab) *middlebox {
	t.Helper()
	b := &middlebox{t: t, outside: listen(t), inside: make(map[netip.AddrPort]*memnet.PacketConn)}
	b.readers.Go(b.forwardToNode)
	t.Cleanup(b.close)
	return b
}

// address returns the address at which other nodes reach the node.
func (b *middlebox) address() netip.AddrPort { return b.outside.AddrPort() }

// setNode sets the node behind the box.
func (b *middlebox) setNode(node netip.AddrPort) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.node = node
}

// setTamper sets a function that changes the datagrams to the node. nil changes nothing.
func (b *middlebox) setTamper(m tamper) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tamper = m
}

// recorded returns the datagrams that were sent to the node.
func (b *middlebox) recorded() [][]byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([][]byte(nil), b.record...)
}

// forwardToNode forwards datagrams to the node until the box is closed.
func (b *middlebox) forwardToNode() {
	buffer := make([]byte, 2048)
	for {
		n, source, err := b.outside.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		datagram := bytes.Clone(buffer[:n])
		inside, node, forwarded := b.pass(source, datagram)
		if inside == nil {
			continue
		}
		for _, d := range forwarded {
			_, _ = inside.WriteToUDPAddrPort(d, node) // a lost datagram is no error
		}
	}
}

// pass records a datagram. It returns the socket that represents its source, the address of
// the node, and the datagrams to forward.
func (b *middlebox) pass(source netip.AddrPort, datagram []byte) (*memnet.PacketConn, netip.AddrPort, [][]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isClosed || !b.node.IsValid() {
		return nil, b.node, nil
	}
	if len(b.record) < maxRecorded {
		b.record = append(b.record, datagram)
	}
	inside, known := b.inside[source]
	if !known {
		var err error
		if inside, err = b.t.network.ListenPacket(loopback); err != nil {
			return nil, b.node, nil
		}
		b.inside[source] = inside
		b.readers.Go(func() { b.forwardFromNode(inside, source) })
	}
	if b.tamper == nil {
		return inside, b.node, [][]byte{datagram}
	}
	return inside, b.node, b.tamper(datagram)
}

// forwardFromNode forwards the node's datagrams to one of the other nodes.
func (b *middlebox) forwardFromNode(inside *memnet.PacketConn, to netip.AddrPort) {
	buffer := make([]byte, 2048)
	for {
		n, _, err := inside.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		_, _ = b.outside.WriteToUDPAddrPort(buffer[:n], to)
	}
}

func (b *middlebox) close() {
	b.outside.Close()
	b.mu.Lock()
	b.isClosed = true
	for _, conn := range b.inside {
		conn.Close()
	}
	b.mu.Unlock()
	b.readers.Wait()
}
