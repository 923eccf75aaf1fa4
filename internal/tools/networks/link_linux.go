package main

import (
	"log"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// The second byte of an address. A host binds 10.1.x.y, and is reached through the link at 10.2.x.y.
const (
	boundNet  = 1
	linkedNet = 2
	// absentNet has members that never answer.
	absentNet = 3
)

func addressOf(network byte, host int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, network, byte(host >> 8), byte(host)}), 7946)
}

// queueTime is the length of the queue of a link with a rate.
const queueTime = 50 * time.Millisecond

// conditions are those of a link. Hosts have the numbers 1 to 255, and 0 is none.
type conditions struct {
	roundTrip time.Duration
	// megabits is the rate in each direction, or 0.
	megabits    int
	lossPercent int
	// unplugged loses all packets, and withoutUDP its datagrams.
	unplugged, withoutUDP byte
}

// link connects all hosts through a TUN device, because many kernels lack netem.
type link struct {
	mu sync.Mutex
	conditions
	// flows are the TCP connections that the firewall knows, for each direction.
	flows  map[flow]bool
	lanes  [2]lane
	random *rand.Rand
}

// lane is one direction of the link.
type lane struct {
	queue  chan delayedPacket
	freeAt time.Time
}

type delayedPacket struct {
	packet
	dueAt time.Time
}

// packet is one of IPv4 without options.
type packet []byte

// flow has the addresses and ports of a packet.
type flow struct {
	from, to byte
	ports    [4]byte
}

func (p packet) isForLink() bool  { return p[0] == 0x45 && p[17] == linkedNet }
func (p packet) protocol() byte   { return p[9] }
func (p packet) isSYN() bool      { return p[33]&2 != 0 }
func (p packet) flow() flow       { return flow{p[15], p[19], [4]byte(p[20:])} }
func (f flow) has(host byte) bool { return f.from == host || f.to == host }

// translate swaps the networks of source and destination, which keeps the checksums.
func (p packet) translate() { p[13], p[17] = linkedNet, boundNet }

func openLink(seed uint64) *link {
	if slices.ContainsFunc(must(net.Interfaces()), func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 }) {
		log.Fatal("a trial needs an empty network namespace: leave out -child")
	}
	fd, request := must(unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)), must(unix.NewIfreq("link0"))
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	check(unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	check(exec.Command("sh", "-ec", `ip link set lo up; ip addr add 10.1.0.1/16 dev lo
		ip link set link0 up txqueuelen 10000; ip route add 10.2.0.0/15 dev link0 congctl cubic`).Run())
	l, device := &link{flows: make(map[flow]bool), random: rand.New(rand.NewPCG(seed, 0))}, os.NewFile(uintptr(fd), "link0")
	for i := range l.lanes {
		l.lanes[i].queue = make(chan delayedPacket, 20_000)
		go func() {
			for p := range l.lanes[i].queue {
				time.Sleep(time.Until(p.dueAt))
				must(device.Write(p.packet))
			}
		}()
	}
	go func() {
		for buffer := make([]byte, 2000); ; {
			l.carry(slices.Clone(buffer[:must(device.Read(buffer))]))
		}
	}()
	return l
}

func (l *link) set(c conditions) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conditions = c
}

// forgetFlows silently drops all further packets of the present connections of a host.
func (l *link) forgetFlows(host byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for f := range l.flows {
		if f.has(host) {
			delete(l.flows, f)
		}
	}
}

func (l *link) passes(p packet) bool {
	f := p.flow()
	if !p.isForLink() || f.has(l.unplugged) || l.random.IntN(100) < l.lossPercent {
		return false
	}
	if p.protocol() != unix.IPPROTO_TCP {
		return !f.has(l.withoutUDP)
	}
	if p.isSYN() {
		l.flows[f] = true
	}
	return l.flows[f]
}

func (l *link) carry(p packet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.passes(p) {
		return
	}
	way, sentAt := &l.lanes[0], time.Now()
	if f := p.flow(); f.from < f.to {
		way = &l.lanes[1]
	}
	if l.megabits > 0 {
		wait := max(0, way.freeAt.Sub(sentAt))
		if wait > queueTime {
			return
		}
		sentAt = sentAt.Add(wait + time.Duration(8*len(p))*time.Microsecond/time.Duration(l.megabits))
		way.freeAt = sentAt
	}
	p.translate()
	way.queue <- delayedPacket{p, sentAt.Add(l.roundTrip / 2)}
}
