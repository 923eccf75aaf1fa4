package hearsaymemberlist

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	frameMark   = "\xe7h" // begins a frame: no packet of the original begins so
	queueLength = 1024    // of packets for the original, and of frames for one address
	bindTries   = 10      // the system chooses a free TCP port, whose UDP port may be in use
)

// port shares one transport between the original, for which it is a transport, and hearsay, for which it is a conn.
//
// On the original's default transport, hearsay's datagrams travel unchanged, and their cluster tag tells them apart.
// Another transport may not know a packet's sender. There, a frame has the mark and the sender before the datagram.
type port struct {
	memberlist.Transport
	label string
	tag   [sha256.Size]byte
	self  netip.AddrPort
	// admit reports whether hearsay may exchange a datagram with an address, and returns the name there if it is known.
	admit func(netip.AddrPort) (name string, ok bool)

	packets     chan *memberlist.Packet // for the original
	datagrams   chan *memberlist.Packet // for hearsay
	closed      chan struct{}           // hearsay has ended
	closeConn   func() error
	stopped     chan struct{} // the transport has ended
	stop        func() error
	waitingLock sync.Mutex
	waiting     map[memberlist.Address][][]byte // frames; each address that has an entry has a goroutine
}

// openPort opens the transport of conf, and starts to read it. Like the original, it writes a chosen port into conf.
func openPort(conf *memberlist.Config, logger *log.Logger) (*port, error) {
	p := &port{
		Transport: conf.Transport, label: conf.Label, tag: sha256.Sum256([]byte(clusterOf(conf.Label))),
		packets: make(chan *memberlist.Packet, queueLength), datagrams: make(chan *memberlist.Packet),
		closed: make(chan struct{}), stopped: make(chan struct{}), waiting: map[memberlist.Address][][]byte{},
	}
	for try := 1; p.Transport == nil; try++ {
		t, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{conf.BindAddr}, BindPort: conf.BindPort, Logger: logger, MetricLabels: conf.MetricLabels,
		})
		if err != nil && (conf.BindPort != 0 || try == bindTries) {
			return nil, fmt.Errorf("could not set up network transport: %w", err)
		} else if err != nil {
			continue
		}
		if p.Transport = t; conf.BindPort == 0 {
			conf.BindPort, conf.AdvertisePort = t.GetAutoBindPort(), t.GetAutoBindPort()
		}
	}
	p.closeConn = sync.OnceValue(func() error { close(p.closed); return nil })
	p.stop = sync.OnceValue(func() error { defer close(p.stopped); return errors.Join(p.closeConn(), p.Transport.Shutdown()) })
	go p.split()
	ip, number, err := p.FinalAdvertiseAddr(conf.AdvertiseAddr, conf.AdvertisePort)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to get final advertise address: %w", err), p.stop())
	}
	p.self = addressOf(&memberlist.Node{Addr: ip, Port: uint16(number)})
	return p, nil
}

// split passes each packet to its protocol. If the original is slow, it loses packets and hearsay does not.
func (p *port) split() {
	for incoming := p.Transport.PacketCh(); ; {
		select {
		case <-p.stopped:
			return
		case packet, isOpen := <-incoming:
			if !isOpen {
				return
			} else if datagram := p.datagramIn(packet); datagram != nil {
				select {
				case p.datagrams <- datagram:
				case <-p.closed:
				}
			} else if len(p.packets) < queueLength {
				p.packets <- packet
			}
		}
	}
}

// datagramIn returns the datagram of hearsay in a packet, from a *net.UDPAddr, or nil if the packet is something else.
func (p *port) datagramIn(packet *memberlist.Packet) *memberlist.Packet {
	if _, ok := packet.From.(*net.UDPAddr); ok && len(packet.Buf) > 0 && bytes.HasPrefix(packet.Buf[1:], p.tag[:4]) {
		return packet
	}
	frame, _, err := memberlist.RemoveLabelHeaderFromPacket(packet.Buf)
	frame, isMarked := bytes.CutPrefix(frame, []byte(frameMark))
	sender, datagram, ok := cutField(frame)
	var from netip.AddrPort
	if err != nil || !isMarked || !ok || from.UnmarshalBinary(sender) != nil || !from.IsValid() {
		return nil
	}
	return &memberlist.Packet{Buf: datagram, From: net.UDPAddrFromAddrPort(from)}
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

// send sends a datagram of hearsay without waiting. A program's transport may dial within WriteTo, and a dead host must
// not delay the datagrams for others.
func (p *port) send(datagram []byte, to memberlist.Address) error {
	if _, isDefault := p.Transport.(*memberlist.NetTransport); isDefault {
		_, err := p.WriteToAddress(datagram, to)
		return err
	}
	sender, _ := p.self.MarshalBinary()
	frame, err := memberlist.AddLabelHeaderToPacket(slices.Concat(appendField([]byte(frameMark), sender), datagram), p.label)
	p.waitingLock.Lock()
	defer p.waitingLock.Unlock()
	frames, hasWriter := p.waiting[to]
	if err != nil || len(frames) == queueLength {
		return errors.Join(err, errors.New("the transport takes no more packets"))
	}
	if p.waiting[to] = append(frames, frame); !hasWriter {
		go p.write(to)
	}
	return nil
}

// write writes the frames for an address until none waits. After a failure, it drops those that have grown old meanwhile.
func (p *port) write(to memberlist.Address) {
	p.waitingLock.Lock()
	defer p.waitingLock.Unlock()
	for err := error(nil); err == nil && len(p.waiting[to]) > 0 && !isClosed(p.closed); p.waitingLock.Lock() {
		frame := p.waiting[to][0]
		p.waiting[to] = p.waiting[to][1:]
		p.waitingLock.Unlock()
		_, err = p.WriteToAddress(frame, to)
	}
	delete(p.waiting, to)
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
