package hearsaymemberlist

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// network connects transports in memory, for tests in virtual time.
type network struct {
	mu    sync.Mutex
	hosts map[string]*host
	// loses reports whether a packet is lost. For a stream, packet is nil.
	loses func(from, to string, packet []byte) bool
	// latency is the time that a packet takes.
	latency time.Duration
	// dialTime is how long a write to an address without a host blocks, as in a transport over TCP.
	dialTime time.Duration
	// refuses: a stream to an address without a host is refused, as after the end of a process. Otherwise the machine has gone.
	refuses bool
}

func (n *network) setLoss(loses func(from, to string, packet []byte) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loses = loses
}

// route returns the host that gets a packet or a stream, or nil.
func (n *network) route(from, to string, packet []byte) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.loses != nil && n.loses(from, to, packet) {
		return nil
	}
	return n.hosts[to]
}

func (n *network) listen(address string) *host {
	h := &host{network: n, address: address, packets: make(chan *memberlist.Packet, 4096), streams: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hosts == nil {
		n.hosts = map[string]*host{}
	}
	n.hosts[address] = h
	return h
}

// host is a memberlist.Transport.
type host struct {
	network *network
	address string
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
}

func (h *host) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	a := netip.MustParseAddrPort(h.address)
	return a.Addr().AsSlice(), int(a.Port()), nil
}

// WriteTo delivers from a port at which nobody listens, as transports over TCP or HTTP do.
func (h *host) WriteTo(b []byte, to string) (time.Time, error) {
	if isClosed(h.closed) {
		return time.Time{}, net.ErrClosed
	}
	peer := h.network.route(h.address, to, b)
	if peer == nil {
		select {
		case <-time.After(h.network.dialTime):
		case <-h.closed:
		}
		return time.Now(), nil
	}
	from := netip.AddrPortFrom(netip.MustParseAddrPort(h.address).Addr(), 40000)
	packet := &memberlist.Packet{Buf: slices.Clone(b), From: net.TCPAddrFromAddrPort(from)}
	if h.network.latency > 0 {
		time.AfterFunc(h.network.latency, func() { peer.receive(packet) })
	} else {
		peer.receive(packet)
	}
	return time.Now(), nil
}

func (h *host) receive(packet *memberlist.Packet) {
	packet.Timestamp = time.Now()
	select {
	case h.packets <- packet:
	default:
	}
}

func (h *host) DialTimeout(to string, _ time.Duration) (net.Conn, error) {
	if peer := h.network.route(h.address, to, nil); peer != nil && !isClosed(h.closed) {
		near, far := net.Pipe()
		select {
		case peer.streams <- stream{far, h.address}:
			return stream{near, to}, nil
		case <-peer.closed:
		}
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.network.refuses && h.network.hosts[to] == nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.EHOSTUNREACH}
}

func (h *host) PacketCh() <-chan *memberlist.Packet { return h.packets }
func (h *host) StreamCh() <-chan net.Conn           { return h.streams }

// Shutdown panics if it is called twice.
func (h *host) Shutdown() error {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	close(h.closed)
	delete(h.network.hosts, h.address)
	return nil
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

type stream struct {
	net.Conn
	peer string
}

func (s stream) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(s.peer))
}
