package main

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	port = 7946
	// A packet takes from minLatency to twice that, plus what a fault adds.
	minLatency = 250 * time.Microsecond
	// Sizes on the wire, in bytes, with the IPv4 header.
	udpHeaderSize, tcpHeaderSize, icmpSize = 28, 52, 80
	hostsPerSubnet                         = 250
)

// hostID numbers the hosts from 0, in the order of their starts. Each runs one member.
type hostID int

// seed is the member that all others join.
const seed hostID = 0

// address returns an address in the range for benchmarks. No socket ever uses it.
func (id hostID) address() netip.AddrPort {
	ip := [4]byte{198, 18, byte(id / hostsPerSubnet), byte(id%hostsPerSubnet + 1)}
	return netip.AddrPortFrom(netip.AddrFrom4(ip), port)
}

func hostAt(address netip.AddrPort) hostID {
	ip := address.Addr().Unmap().As4()
	return hostID(ip[2])*hostsPerSubnet + hostID(ip[3]) - 1
}

type packetKind int

const (
	udpDatagram packetKind = iota
	icmpError
	tcpSYN
	tcpSegment
)

// packet is what a fault can see of a packet.
type packet struct {
	from, to hostID
	kind     packetKind
	size     int
}

func (p packet) isTCP() bool { return p.kind == tcpSYN || p.kind == tcpSegment }

// fate is what happens to a packet on its way.
type fate struct {
	delay  time.Duration
	isLost bool
}

// fault decides the fate of each packet. The network never calls it concurrently.
type fault func(packet) fate

func lose(matches func(packet) bool) fault {
	return func(p packet) fate { return fate{isLost: matches(p)} }
}

func chance(probability float64) bool { return rand.Float64() < probability }

// network connects hosts in memory. Its bandwidth has no limit.
type network struct {
	sentDatagrams atomic.Int64
	sentBytes     atomic.Int64 // of datagrams and of TCP segments with data

	mu    sync.Mutex
	hosts []*host
	fault fault
}

func (n *network) addHost() *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := newHost(n, hostID(len(n.hosts)))
	n.hosts = append(n.hosts, h)
	return h
}

func (n *network) host(id hostID) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[id]
}

// setFault replaces the fault. With nil, the network is sound.
func (n *network) setFault(f fault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fault = f
}

// route returns the fate of a packet that is sent now.
func (n *network) route(p packet) (f fate) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hosts[p.from].condition() == silent || n.hosts[p.to].condition() == silent {
		f.isLost = true
	} else if n.fault != nil {
		f = n.fault(p)
	}
	f.delay += minLatency + rand.N(minLatency)
	return f
}

// carry calls arrive when a packet reaches its receiver, if it does.
func (n *network) carry(p packet, arrive func()) {
	if f := n.route(p); !f.isLost {
		time.AfterFunc(f.delay, arrive)
	}
}
