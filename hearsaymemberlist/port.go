package hearsaymemberlist

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

const frameMark = "\xe7h" // no packet of the original begins so
const queueLength = 1024  // of the packets for the original, and of the frames for one address
const bindTries = 10      // the system chooses a free TCP port, whose UDP port may be in use

// NewPacketConn adapts the transport in conf to a udp.Config.Conn that can exchange datagrams with nodes started by
// [Create]. Use it in a program that has dropped memberlist but keeps a custom Transport. Deadlines are not supported.
// Close shuts the transport down.
func NewPacketConn(conf *memberlist.Config) (net.PacketConn, error) {
	p, err := openPort(conf)
	if err != nil {
		return nil, err
	}
	go drain(p.stopped, p.packets, func(*memberlist.Packet) {})                 // no original reads them
	go drain(p.stopped, p.StreamCh(), func(stream net.Conn) { stream.Close() }) // so that a Join of the original fails at once
	return &conn{p, p.self, func(netip.AddrPort, bool) (string, bool) { return "", true }, p.stop}, nil
}

// port shares one transport between the original, for which it is a transport, and hearsay, which uses a conn. On the default
// transport, hearsay's datagrams travel unchanged, and their cluster tag tells them apart. Another transport may not know a
// packet's sender. There, a frame has a mark and the sender before the datagram.
type port struct {
	memberlist.Transport
	label              string
	tag                [sha256.Size]byte
	self               netip.AddrPort
	packets, datagrams chan *memberlist.Packet // for the original, and for hearsay
	open               context.Context         // ends with hearsay's side
	close              context.CancelFunc
	stop               func() error // shuts the transport down, once
	stopped            chan struct{}

	mu      sync.Mutex
	waiting map[memberlist.Address][][]byte // frames; each entry has a goroutine
}

// openPort opens the transport of conf, and starts to read it. Like the original, it writes a chosen port into conf.
func openPort(conf *memberlist.Config) (*port, error) {
	p := &port{
		Transport: conf.Transport, label: conf.Label, tag: sha256.Sum256([]byte(clusterOf(conf.Label))), waiting: map[memberlist.Address][][]byte{},
		packets: make(chan *memberlist.Packet, queueLength), datagrams: make(chan *memberlist.Packet), stopped: make(chan struct{}),
	}
	for try := 1; p.Transport == nil; try++ {
		t, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{conf.BindAddr}, BindPort: conf.BindPort, Logger: loggerOf(conf), MetricLabels: conf.MetricLabels,
		})
		if err == nil {
			if p.Transport = t; conf.BindPort == 0 {
				conf.BindPort, conf.AdvertisePort = t.GetAutoBindPort(), t.GetAutoBindPort()
			}
		} else if conf.BindPort != 0 || try == bindTries {
			return nil, fmt.Errorf("could not set up network transport: %w", err)
		}
	}
	p.open, p.close = context.WithCancel(context.Background())
	p.stop = sync.OnceValue(func() error { p.close(); defer close(p.stopped); return p.Transport.Shutdown() })
	go drain(p.stopped, p.Transport.PacketCh(), p.split)
	ip, number, err := p.FinalAdvertiseAddr(conf.AdvertiseAddr, conf.AdvertisePort)
	if p.self = addressOf(&memberlist.Node{Addr: ip, Port: uint16(number)}); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to get final advertise address: %w", err), p.stop())
	}
	return p, nil
}

// split passes a packet to its protocol. If the original is slow, it loses packets, and hearsay does not.
func (p *port) split(packet *memberlist.Packet) {
	if datagram := p.datagramIn(packet); datagram != nil {
		select {
		case p.datagrams <- datagram:
		case <-p.open.Done():
		}
	} else if len(p.packets) < queueLength {
		p.packets <- packet
	}
}

// datagramIn returns the datagram of hearsay in a packet, from a *net.UDPAddr, or nil if the packet is something else.
func (p *port) datagramIn(packet *memberlist.Packet) *memberlist.Packet {
	if _, ok := packet.From.(*net.UDPAddr); ok && len(packet.Buf) > 0 && bytes.HasPrefix(packet.Buf[1:], p.tag[:4]) {
		return packet
	}
	frame, _, err := memberlist.RemoveLabelHeaderFromPacket(packet.Buf)
	frame, isMarked := bytes.CutPrefix(frame, []byte(frameMark))
	var from netip.AddrPort
	if sender, datagram, ok := cutField(frame); err == nil && isMarked && ok && from.UnmarshalBinary(sender) == nil && from.IsValid() {
		return &memberlist.Packet{Buf: datagram, From: net.UDPAddrFromAddrPort(from)}
	}
	return nil
}

func (p *port) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p *port) Shutdown() error                     { return p.stop() }

func (p *port) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if aware, ok := p.Transport.(memberlist.NodeAwareTransport); ok {
		return aware.WriteToAddress(b, to)
	}
	return p.WriteTo(b, to.Addr)
}

func (p *port) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if aware, ok := p.Transport.(memberlist.NodeAwareTransport); ok {
		return aware.DialAddressTimeout(to, timeout)
	}
	return p.DialTimeout(to.Addr, timeout)
}

// portState is what a connection attempt has shown.
type portState uint8

const (
	portSilent portState = iota
	portClosed
	portOpen
)

// knock tests the TCP port of a member. One that listens gets the label, or it would log an error.
func (p *port) knock(at member, timeout time.Duration) portState {
	stream, err := p.DialAddressTimeout(memberlist.Address{Addr: addressOf(at.Node).String(), Name: at.Name}, timeout)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return portClosed
	case err != nil:
		return portSilent
	}
	go func() { // the process may not read
		_ = errors.Join(stream.SetDeadline(time.Now().Add(timeout)), memberlist.AddLabelHeaderToStream(stream, p.label), stream.Close())
	}()
	return portOpen
}

// send sends a datagram of hearsay. A program's transport may dial within WriteTo, so each address has its own queue: a
// dead host must not delay the datagrams for others.
func (p *port) send(datagram []byte, to memberlist.Address) error {
	if _, isDefault := p.Transport.(*memberlist.NetTransport); isDefault {
		_, err := p.WriteToAddress(datagram, to)
		return err
	}
	sender, _ := p.self.MarshalBinary()
	frame, err := memberlist.AddLabelHeaderToPacket(append(appendField([]byte(frameMark), sender), datagram...), p.label)
	p.mu.Lock()
	defer p.mu.Unlock()
	if frames, hasWriter := p.waiting[to]; err == nil && len(frames) < queueLength {
		if p.waiting[to] = append(frames, frame); !hasWriter {
			go p.write(to)
		}
	}
	return err
}

// write writes the frames for an address until none waits. After a failure, it drops those that have grown old meanwhile.
func (p *port) write(to memberlist.Address) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for err := error(nil); err == nil && len(p.waiting[to]) > 0 && p.open.Err() == nil; p.mu.Lock() {
		frame := p.waiting[to][0]
		p.waiting[to] = p.waiting[to][1:]
		p.mu.Unlock()
		_, err = p.WriteToAddress(frame, to)
	}
	delete(p.waiting, to)
}

// conn is hearsay's side of a port.
type conn struct {
	port  *port
	local netip.AddrPort                                                  // with the unspecified address of IPv6, hearsay sends to both families
	admit func(peer netip.AddrPort, isSender bool) (name string, ok bool) // decides about each datagram
	close func() error
}

func (c *conn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		select {
		case datagram := <-c.port.datagrams:
			from := datagram.From.(*net.UDPAddr).AddrPort()
			if _, ok := c.admit(netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), true); ok {
				return copy(b, datagram.Buf), datagram.From, nil
			}
		case <-c.port.open.Done():
			return 0, nil, net.ErrClosed
		}
	}
}

func (c *conn) WriteTo(b []byte, to net.Addr) (int, error) {
	peer, err := netip.ParseAddrPort(to.String())
	if name, ok := c.admit(peer, false); ok && err == nil {
		err = c.port.send(b, memberlist.Address{Addr: to.String(), Name: name})
	}
	return len(b), err
}

func (c *conn) Close() error                   { return c.close() }
func (c *conn) LocalAddr() net.Addr            { return net.UDPAddrFromAddrPort(c.local) }
func (*conn) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (*conn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (*conn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// drain passes the values of a channel to f, until either channel is closed.
func drain[T any](end <-chan struct{}, values <-chan T, f func(T)) {
	for {
		select {
		case <-end:
			return
		case value, isOpen := <-values:
			if !isOpen {
				return
			}
			f(value)
		}
	}
}
