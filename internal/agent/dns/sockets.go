package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/hearsay-gossip/hearsay"
)

const (
	// maxConnections limits the TCP connections. A further one replaces the one that has had no query for the longest time.
	maxConnections = 128
	// queryTimeout is the time that a TCP client has to send its next query and to receive the answer.
	queryTimeout = 10 * time.Second
	// errorPause is the time after which a socket is used again that has failed, as it does without free file descriptors.
	errorPause = 20 * time.Millisecond
	// portAttempts is how often Listen lets the system choose a port, which may be free for only one protocol.
	portAttempts = 16
)

// Network opens sockets, as a net.ListenConfig does.
type Network struct {
	ListenPacket func(ctx context.Context, network, address string) (net.PacketConn, error)
	Listen       func(ctx context.Context, network, address string) (net.Listener, error)
}

// Sockets are a UDP socket and a TCP listener with the same address.
type Sockets struct {
	// IsAllowed reports whether a client that is not on loopback gets records over UDP. By default, none does. It is called
	// for each datagram, from one goroutine. Set it before Serve.
	IsAllowed func(client netip.Addr) bool

	udp net.PacketConn
	tcp net.Listener

	mu sync.Mutex
	// connections are sorted by the time of their last query.
	connections []net.Conn
}

// Listen opens the sockets. With port 0, the system chooses the port. The caller closes them.
func Listen(ctx context.Context, n Network, address netip.AddrPort) (*Sockets, error) {
	family := ""
	if address.Addr().Is4() {
		family = "4" // otherwise 0.0.0.0 would include IPv6
	}
	for attempt := 1; ; attempt++ {
		udp, err := n.ListenPacket(ctx, "udp"+family, address.String())
		if err != nil {
			return nil, err
		}
		tcp, err := n.Listen(ctx, "tcp"+family, udp.LocalAddr().String())
		if err == nil {
			askForDestinations(udp)
			return &Sockets{IsAllowed: func(netip.Addr) bool { return false }, udp: udp, tcp: tcp}, nil
		}
		_ = udp.Close()
		if address.Port() != 0 || attempt == portAttempts {
			return nil, err
		}
	}
}

// askForDestinations makes a socket tell to which address of the host each datagram was sent, where the system can.
func askForDestinations(udp net.PacketConn) {
	if conn, ok := udp.(*net.UDPConn); ok {
		_ = ipv4.NewPacketConn(conn).SetControlMessage(ipv4.FlagDst, true)
		_ = ipv6.NewPacketConn(conn).SetControlMessage(ipv6.FlagDst, true)
	}
}

// Addr returns the bound address.
func (s *Sockets) Addr() net.Addr { return s.udp.LocalAddr() }

// Close closes the sockets.
func (s *Sockets) Close() error { return errors.Join(s.udp.Close(), s.tcp.Close()) }

// Serve answers the queries for a domain with the members of a node until ctx is done. It then closes the sockets.
func (s *Sockets) Serve(ctx context.Context, node hearsay.AnyNode, domain string) {
	z := newZone(domain, node.ID())
	z.isDue = func() bool { return node.View().Freshness != hearsay.FreshnessPending }
	var following sync.WaitGroup
	following.Go(func() { z.follow(ctx, node) })
	s.serve(ctx, z)
	following.Wait()
}

func (s *Sockets) serve(ctx context.Context, z *zone) {
	var running sync.WaitGroup
	packet := make([]byte, maxQueryBytes)
	running.Go(func() { repeat(ctx, func() error { return s.serveDatagram(z, packet) }) })
	running.Go(func() {
		repeat(ctx, func() error {
			conn, err := s.tcp.Accept()
			if err == nil {
				s.admit(conn)
				running.Go(func() { s.serveConnection(ctx, z, conn) })
			}
			return err
		})
	})
	<-ctx.Done()
	_ = s.Close()
	running.Wait()
}

// repeat calls step until ctx is done.
func repeat(ctx context.Context, step func() error) {
	for ctx.Err() == nil {
		if step() != nil {
			select {
			case <-ctx.Done():
			case <-time.After(errorPause):
			}
		}
	}
}

// serveDatagram answers one query, from the address to which it was sent: a client ignores answers from any other.
func (s *Sockets) serveDatagram(z *zone, packet []byte) error {
	if conn, ok := s.udp.(*net.UDPConn); ok {
		n, session, err := dns.ReadFromSessionUDP(conn, packet)
		if err != nil {
			return err
		}
		if answer := z.respond(packet[:n], s.routeFrom(session.RemoteAddr())); answer != nil {
			_, _ = dns.WriteToSessionUDP(conn, answer, session) // the client asks again
		}
		return nil
	}
	n, client, err := s.udp.ReadFrom(packet)
	if err != nil {
		return err
	}
	if answer := z.respond(packet[:n], s.routeFrom(client)); answer != nil {
		_, _ = s.udp.WriteTo(answer, client)
	}
	return nil
}

func (s *Sockets) routeFrom(client net.Addr) route {
	udp, _ := client.(*net.UDPAddr)
	ip := udp.AddrPort().Addr().Unmap().WithZone("") // a prefix contains neither a mapped address nor one with a zone
	if ip.IsLoopback() || s.IsAllowed(ip) {
		return overAllowedUDP
	}
	return overUDP
}

// serveConnection answers the queries of a connection in their order.
func (s *Sockets) serveConnection(ctx context.Context, z *zone, conn net.Conn) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer conn.Close()
	defer s.move(conn, false)
	packet := make([]byte, maxQueryBytes)
	for conn.SetDeadline(time.Now().Add(queryTimeout)) == nil {
		if _, err := io.ReadFull(conn, packet[:2]); err != nil {
			return
		}
		length := int(binary.BigEndian.Uint16(packet))
		if length > len(packet) {
			return
		}
		if _, err := io.ReadFull(conn, packet[:length]); err != nil {
			return
		}
		s.move(conn, true)
		answer := z.respond(packet[:length], overTCP)
		if answer == nil {
			return
		}
		if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...)); err != nil {
			return
		}
	}
}

// admit adds a connection, and closes another one if there are too many.
func (s *Sockets) admit(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.connections) == maxConnections {
		_ = s.connections[0].Close()
		s.connections = slices.Delete(s.connections, 0, 1)
	}
	s.connections = append(s.connections, conn)
}

// move moves a connection to the end of the list, or with isOpen false removes it.
func (s *Sockets) move(conn net.Conn, isOpen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.connections, conn); i >= 0 {
		s.connections = slices.Delete(s.connections, i, i+1)
		if isOpen {
			s.connections = append(s.connections, conn)
		}
	}
}
