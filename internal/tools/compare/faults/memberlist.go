package main

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime/debug"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	joinAttempts      = 6
	leaveTimeout      = 10 * time.Second
	reconnectInterval = 30 * time.Second // serf's default
)

// memberlistLibrary is memberlist with its settings. Zero values are its defaults for a LAN.
type memberlistLibrary struct {
	suspicionMult int
}

func (memberlistLibrary) name() string { return "memberlist" }

func (l memberlistLibrary) start(c *cluster, h *host) (member, error) {
	m := &memberlistMember{cluster: c, host: h}
	transport := memberlistTransport{h, make(chan *memberlist.Packet)}

	config := memberlist.DefaultLANConfig()
	config.Name = c.nameOf(h.id)
	config.Transport = transport
	config.Events = m
	config.Logger = log.New(io.Discard, "", 0)
	config.EnableCompression = c.sizesMatter
	config.SuspicionMult = cmp.Or(l.suspicionMult, config.SuspicionMult)

	var err error
	if m.list, err = memberlist.Create(config); err != nil {
		return nil, err
	}
	go transport.read()
	go func() {
		m.joinSeed()
		m.reconnect()
	}()
	return m, nil
}

type memberlistMember struct {
	cluster *cluster
	host    *host
	list    *memberlist.Memberlist
}

func (m *memberlistMember) join(peer hostID) bool {
	_, err := m.list.Join([]string{peer.address().String()})
	return err == nil
}

func (m *memberlistMember) joinSeed() {
	for range joinAttempts {
		if m.host.id == seed || m.join(seed) {
			return
		}
	}
}

// reconnect contacts a dead member now and then, as serf does. memberlist alone heals no partition.
func (m *memberlistMember) reconnect() {
	for {
		select {
		case <-m.host.closed:
			return
		case <-time.After(reconnectInterval):
		}
		dead := m.cluster.live.droppedBy(m.host.id)
		if rand.N(m.list.NumMembers()+1) < len(dead) {
			m.join(dead[rand.N(len(dead))])
		}
	}
}

func (m *memberlistMember) leave() { _ = m.list.Leave(leaveTimeout) }
func (m *memberlistMember) stop()  { _ = m.list.Shutdown() }

func (m *memberlistMember) NotifyJoin(n *memberlist.Node)  { m.record(n, true) }
func (m *memberlistMember) NotifyLeave(n *memberlist.Node) { m.record(n, false) }
func (m *memberlistMember) NotifyUpdate(*memberlist.Node)  {}

// record counts every live member as available, because memberlist knows no difference.
func (m *memberlistMember) record(n *memberlist.Node, isLive bool) {
	m.cluster.record(m.host.id, n.Name, isLive, isLive)
}

// memberlistTransport is a memberlist.Transport on the sockets of a host.
type memberlistTransport struct {
	host    *host
	packets chan *memberlist.Packet
}

func (t memberlistTransport) read() {
	for d, ok := t.host.receive(); ok; d, ok = t.host.receive() {
		p := &memberlist.Packet{Buf: d.data, From: net.UDPAddrFromAddrPort(d.from.address()), Timestamp: time.Now()}
		select {
		case t.packets <- p:
		case <-t.host.closed:
		}
	}
}

func (t memberlistTransport) WriteTo(data []byte, address string) (time.Time, error) {
	// A paused process begins no probe, but memberlist's timers cannot be stopped from outside. So the probe's
	// first write fails, and memberlist drops the probe without blaming its target.
	if t.host.isPaused() && bytes.Contains(debug.Stack(), []byte("probeNode")) {
		t.host.awaitRunning()
		return time.Now(), errors.New("paused")
	}
	t.host.send(hostAt(netip.MustParseAddrPort(address)), data)
	return time.Now(), nil
}

func (t memberlistTransport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return t.host.dial(hostAt(netip.MustParseAddrPort(address)), timeout)
}

func (t memberlistTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.host.id.address().Addr().AsSlice(), port, nil
}

func (t memberlistTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }
func (t memberlistTransport) StreamCh() <-chan net.Conn           { return t.host.accepted }

func (t memberlistTransport) Shutdown() error {
	t.host.closeSockets()
	return nil
}
