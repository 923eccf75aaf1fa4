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

const (
	frameMark   = "\xe7h" // no packet of the original begins so
	queueLength = 1024    // of the packets for the original, and of the frames for one address
)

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

// openPort opens the transport of conf, and starts to read it.
func openPort(conf *memberlist.Config) (*port, error) {
	t, err := transportOf(conf)
	if err != nil {
		return nil, fmt.Errorf("could not set up network transport: %w", err)
	}
	p := &port{
		Transport: t,
		label:     conf.Label,
		tag:       sha256.Sum256([]byte(clusterOf(conf.Label))),
		packets:   make(chan *memberlist.Packet, queueLength),
		datagrams: make(chan *memberlist.Packet),
		stopped:   make(chan struct{}),
		waiting:   map[memberlist.Address][][]byte{},
	}
	p.open, p.close = context.WithCancel(context.Background())
	p.stop = sync.OnceValue(func() error {
		p.close()
		defer close(p.stopped) // last, because the transport may wait for its reader
		return t.Shutdown()
	})
	go drain(p.stopped, t.PacketCh(), p.split)
	ip, number, err := p.FinalAdvertiseAddr(conf.AdvertiseAddr, conf.AdvertisePort)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to get final advertise address: %w", err), p.stop())
	}
	p.self = addressOf(&memberlist.Node{Addr: ip, Port: uint16(number)})
	return p, nil
}

// transportOf returns the program's transport, or opens the default one.
func transportOf(conf *memberlist.Config) (memberlist.Transport, error) {
	if conf.Transport != nil {
		return conf.Transport, nil
	}
	return openSockets(conf)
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

// datagramIn returns the datagram or hail in a packet, from a *net.UDPAddr, or nil if the packet is something else.
func (p *port) datagramIn(packet *memberlist.Packet) *memberlist.Packet {
	if _, isUDP := packet.From.(*net.UDPAddr); isUDP && p.isForHearsay(packet.Buf) {
		return packet
	}
	frame, _, err := memberlist.RemoveLabelHeaderFromPacket(packet.Buf)
	if err != nil || !bytes.HasPrefix(frame, []byte(frameMark)) {
		return nil
	}
	sender, datagram, ok := cutField(frame[len(frameMark):])
	if !ok {
		return nil
	}
	var from netip.AddrPort
	err = from.UnmarshalBinary(sender)
	if err != nil || !from.IsValid() {
		return nil
	}
	return &memberlist.Packet{Buf: datagram, From: net.UDPAddrFromAddrPort(from)}
}

// isForHearsay reports whether a packet is an introduction, or a datagram or hail with the tag of the cluster.
func (p *port) isForHearsay(packet []byte) bool {
	if _, _, ok := cutIntroduction(packet); ok {
		return true
	}
	_, datagram, _ := cutHail(packet)
	return len(datagram) > 0 && bytes.HasPrefix(datagram[1:], p.tag[:4])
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

// isDefault reports whether the transport is the default one of the bridge or the original, whose packets are those of UDP.
func (p *port) isDefault() bool {
	switch p.Transport.(type) {
	case *sockets, *memberlist.NetTransport:
		return true
	}
	return false
}

// send sends a datagram of hearsay. A program's transport may dial within WriteTo, so each address has its own queue: a
// dead host must not delay the datagrams for others.
func (p *port) send(datagram []byte, to memberlist.Address) error {
	if p.isDefault() {
		_, err := p.WriteToAddress(datagram, to)
		return err
	}
	sender, _ := p.self.MarshalBinary()
	frame, err := memberlist.AddLabelHeaderToPacket(append(appendField([]byte(frameMark), sender), datagram...), p.label)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	frames, hasWriter := p.waiting[to]
	if len(frames) < queueLength {
		p.waiting[to] = append(frames, frame)
	}
	if !hasWriter {
		go p.write(to)
	}
	return nil
}

// write writes the frames for an address until none waits.
func (p *port) write(to memberlist.Address) {
	var err error
	for {
		frame := p.nextFrame(to, err)
		if frame == nil {
			return
		}
		_, err = p.WriteToAddress(frame, to)
	}
}

// nextFrame takes a frame from the queue of an address, or ends the queue and returns nil. If the last write has failed,
// it drops the frames that have grown old meanwhile.
func (p *port) nextFrame(to memberlist.Address, lastWrite error) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	frames := p.waiting[to]
	if lastWrite != nil || len(frames) == 0 || p.open.Err() != nil {
		delete(p.waiting, to)
		return nil
	}
	p.waiting[to] = frames[1:]
	return frames[0]
}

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
