//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/ipv4"
)

// nodeID is the ID of the real node.
const nodeID = "real"

func memberID(member int) string { return fmt.Sprintf("member-%08d", member) }

// stateBytes is the size of the state of each member.
const stateBytes = 100

// stateOf returns the state of a member: random letters.
func stateOf(member int) []byte {
	letters, random := make([]byte, stateBytes), rand.New(rand.NewPCG(uint64(member), 0))
	for i := range letters {
		letters[i] = byte('a' + random.IntN(26))
	}
	return letters
}

// network connects the members with the node. Member i has the address 127.1.0.0 + i. One socket for UDP and one for TCP
// serve all of them. Both are bound to the loopback interface, so they reach no other host and no other host reaches them.
type network struct {
	size      int
	roundTrip time.Duration
	port      uint16
	socket    *ipv4.PacketConn
	listener  net.Listener
	// node is the source of the first datagram.
	node atomic.Pointer[net.UDPAddr]
	// delayed has the datagrams that wait for their round trip, in order.
	delayed chan delayedDatagram
	closed  chan struct{}

	datagrams, sentBytes, receivedBytes atomic.Int64
}

type delayedDatagram struct {
	due    time.Time
	member int
	bytes  []byte
}

// traffic is what the node has sent and received. The bytes are the payload of UDP and TCP.
type traffic struct{ datagrams, sentBytes, receivedBytes int64 }

func listen(size int, roundTrip time.Duration) (*network, error) {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var refused error
		err := raw.Control(func(fd uintptr) { refused = syscall.BindToDevice(int(fd), "lo") })
		return errors.Join(err, refused)
	}}
	listener, err := config.Listen(context.Background(), "tcp4", ":0")
	if err != nil {
		return nil, fmt.Errorf("listen on the interface lo, which needs Linux 5.7 or root: %w", err)
	}
	conn, err := config.ListenPacket(context.Background(), "udp4", listener.Addr().String())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w; run the command again for another port", err), listener.Close())
	}
	n := &network{
		size: size, roundTrip: roundTrip, port: uint16(listener.Addr().(*net.TCPAddr).Port), socket: ipv4.NewPacketConn(conn),
		listener: listener, delayed: make(chan delayedDatagram, 1<<16), closed: make(chan struct{}),
	}
	// The socket stands for those of all members.
	if err := errors.Join(conn.(*net.UDPConn).SetReadBuffer(4<<20), n.socket.SetControlMessage(ipv4.FlagDst, true)); err != nil {
		n.close()
		return nil, err
	}
	go n.sendDelayed()
	return n, nil
}

func (n *network) close() {
	close(n.closed)
	_, _ = n.socket.Close(), n.listener.Close()
}

func (n *network) address(member int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 1, byte(member >> 8), byte(member)}), n.port)
}

// anyone returns a random member that never restarts.
func (n *network) anyone() int { return n.size/2 + rand.IntN(n.size/2) }

// takeTraffic returns the traffic since the last call.
func (n *network) takeTraffic() traffic {
	return traffic{n.datagrams.Swap(0), n.sentBytes.Swap(0), n.receivedBytes.Swap(0)}
}

// deliver passes the datagrams of the node to receive, until the network is closed.
func (n *network) deliver(receive func(member int, datagram []byte)) {
	buffer := make([]byte, 1<<16)
	for {
		size, control, from, err := n.socket.ReadFrom(buffer)
		if err != nil {
			return
		}
		to := control.Dst.To4()
		member := int(to[2])<<8 | int(to[3])
		if to[0] != 127 || to[1] != 1 || member >= n.size {
			continue
		}
		n.node.CompareAndSwap(nil, from.(*net.UDPAddr))
		n.datagrams.Add(1)
		n.sentBytes.Add(int64(size))
		receive(member, slices.Clone(buffer[:size]))
	}
}

// send sends a datagram from a member to the node, after the round trip.
func (n *network) send(member int, datagram []byte) {
	if n.roundTrip == 0 {
		n.write(member, datagram)
		return
	}
	select {
	case n.delayed <- delayedDatagram{time.Now().Add(n.roundTrip), member, datagram}:
	case <-n.closed:
	}
}

func (n *network) sendDelayed() {
	for {
		select {
		case d := <-n.delayed:
			time.Sleep(time.Until(d.due))
			n.write(d.member, d.bytes)
		case <-n.closed:
			return
		}
	}
}

func (n *network) write(member int, datagram []byte) {
	if node := n.node.Load(); node != nil {
		n.receivedBytes.Add(int64(len(datagram)))
		_, _ = n.socket.WriteTo(datagram, &ipv4.ControlMessage{Src: n.address(member).Addr().AsSlice()}, node) // a loss
	}
}

// accept passes the TCP connections of the node to serve, until the network is closed.
func (n *network) accept(serve func(net.Conn)) {
	for {
		conn, err := n.listener.Accept()
		if err != nil {
			return
		}
		time.Sleep(2 * n.roundTrip) // the handshake, and the request with its answer
		serve(countingConn{conn, n})
	}
}

type countingConn struct {
	net.Conn
	network *network
}

func (c countingConn) Read(b []byte) (int, error) {
	size, err := c.Conn.Read(b)
	c.network.sentBytes.Add(int64(size))
	return size, err
}

func (c countingConn) Write(b []byte) (int, error) {
	c.network.receivedBytes.Add(int64(len(b))) // before the node can report that it has them
	return c.Conn.Write(b)
}
