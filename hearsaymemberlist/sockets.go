package hearsaymemberlist

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist"
)

const (
	bindTries          = 10 // the system chooses a free TCP port, whose UDP port may be in use
	largestPacketBytes = 1 << 16
	receiveBufferBytes = 2 << 20

	// After an error of a socket, such as a lack of file descriptors, its reader pauses for longer each time.
	shortestPause = 5 * time.Millisecond
	longestPause  = time.Second
)

// sockets is the default transport: packets over UDP and streams over TCP, on one port. It behaves like
// memberlist.NetTransport, but does not allocate 64 KiB for each received packet. hearsay sends many small datagrams when
// members are in trouble, and a cluster that lacks CPU does not recover if each costs that much.
//
// Its errors begin like those of the original, since programs look for these words.
type sockets struct {
	udp      *net.UDPConn
	tcp      *net.TCPListener
	bindAddr string
	packets  chan *memberlist.Packet
	streams  chan net.Conn
	log      *log.Logger

	open    context.Context
	close   context.CancelFunc
	readers sync.WaitGroup
}

// openSockets binds the address of conf. Like the original, it writes a chosen port into conf.
func openSockets(conf *memberlist.Config) (*sockets, error) {
	s := &sockets{bindAddr: conf.BindAddr, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), log: loggerOf(conf)}
	isAnyPort := conf.BindPort == 0
	err := s.bind(conf.BindPort)
	for try := 1; err != nil && isAnyPort && try < bindTries; try++ {
		err = s.bind(0)
	}
	if err != nil {
		return nil, err
	}
	if isAnyPort {
		conf.BindPort = s.bound().Port
		conf.AdvertisePort = conf.BindPort
	}
	for size := receiveBufferBytes; size >= largestPacketBytes; size /= 2 {
		if s.udp.SetReadBuffer(size) == nil { // some systems refuse a large size, where Linux reduces it
			break
		}
	}

	s.open, s.close = context.WithCancel(context.Background())
	buffer, count := make([]byte, largestPacketBytes), receivedBytesCounter(conf.MetricLabels)
	s.readers.Go(func() { s.repeat(func() error { return s.readPacket(buffer, count) }) })
	s.readers.Go(func() { s.repeat(s.acceptStream) })
	return s, nil
}

// bind opens both sockets, or neither.
func (s *sockets) bind(port int) (err error) {
	ip := net.ParseIP(s.bindAddr)
	s.tcp, err = net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: port})
	if err != nil {
		return fmt.Errorf("failed to start TCP listener on %q port %d: %w", s.bindAddr, port, err)
	}
	s.udp, err = net.ListenUDP("udp", &net.UDPAddr{IP: ip, Port: s.bound().Port})
	if err != nil {
		return errors.Join(fmt.Errorf("failed to start UDP listener on %q port %d: %w", s.bindAddr, s.bound().Port, err), s.tcp.Close())
	}
	return nil
}

func (s *sockets) bound() *net.TCPAddr { return s.tcp.Addr().(*net.TCPAddr) }

// repeat calls read until Shutdown.
func (s *sockets) repeat(read func() error) {
	var pause time.Duration
	for {
		err := read()
		if s.open.Err() != nil {
			return
		}
		if err == nil {
			pause = 0
			continue
		}
		s.log.Printf("[ERR] memberlist: hearsay: %v", err)
		pause = clamp(2*pause, shortestPause, longestPause)
		select {
		case <-time.After(pause):
		case <-s.open.Done():
		}
	}
}

// readPacket passes on the next packet, unless it is empty.
func (s *sockets) readPacket(buffer []byte, count func(size int)) error {
	size, from, err := s.udp.ReadFromUDP(buffer)
	if err != nil || size == 0 {
		return err
	}
	packet := &memberlist.Packet{Timestamp: time.Now(), From: from, Buf: bytes.Clone(buffer[:size])}
	count(size)
	select {
	case s.packets <- packet:
	case <-s.open.Done():
	}
	return nil
}

func (s *sockets) acceptStream() error {
	stream, err := s.tcp.Accept()
	if err != nil {
		return err
	}
	select {
	case s.streams <- stream:
		return nil
	case <-s.open.Done():
		return stream.Close()
	}
}

// FinalAdvertiseAddr returns the given address if there is one, and otherwise the bound one. For 0.0.0.0, that is a
// private address of the host.
func (s *sockets) FinalAdvertiseAddr(address string, port int) (net.IP, int, error) {
	switch {
	case address != "":
		ip := net.ParseIP(address)
		if ip == nil {
			return nil, 0, fmt.Errorf("failed to parse advertise address %q: set AdvertiseAddr to an IP address without a port", address)
		}
		if short := ip.To4(); short != nil {
			ip = short
		}
		return ip, port, nil
	case s.bindAddr != "0.0.0.0":
		return s.bound().IP, s.bound().Port, nil
	}
	private, err := sockaddr.GetPrivateIP()
	if err != nil {
		return nil, 0, fmt.Errorf("the addresses of this host are unknown, so set AdvertiseAddr: %w", err)
	}
	if private == "" {
		return nil, 0, errors.New("no private IP address found, and explicit IP not provided: set AdvertiseAddr to an address of this host")
	}
	return net.ParseIP(private), s.bound().Port, nil
}

func (s *sockets) WriteTo(packet []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return time.Time{}, err
	}
	_, err = s.udp.WriteToUDP(packet, to)
	return time.Now(), err
}

func (*sockets) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", address, timeout)
}

func (s *sockets) PacketCh() <-chan *memberlist.Packet { return s.packets }
func (s *sockets) StreamCh() <-chan net.Conn           { return s.streams }

func (s *sockets) Shutdown() error {
	s.close()
	defer s.readers.Wait()
	return errors.Join(s.tcp.Close(), s.udp.Close())
}
