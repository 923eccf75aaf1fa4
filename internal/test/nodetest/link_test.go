package nodetest_test

import (
	"bytes"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// link describes the way out of each node.
type link struct {
	roundTrip time.Duration
	// bitsPerSecond is 0 for no limit. Otherwise a queue of one round trip is in front of the link.
	bitsPerSecond int64
	loss          float64
}

// headerBytes is the size of the headers of IPv4 and UDP.
const headerBytes = 28

const ethernetMTU = 1500

// links has the sockets of one test.
type links struct {
	mu sync.Mutex
	link
	random *rand.Rand
	// cuts has the pairs of addresses between which nothing arrives, in each direction.
	cuts map[[2]netip.AddrPort]bool
	// lossFrom and lossTo have the shares of the datagrams from and to single nodes that are lost.
	lossFrom, lossTo map[netip.AddrPort]float64
	// sent counts all datagrams, and overflows those that a full queue has dropped.
	sent, overflows int
	// jumbo counts the datagrams above ethernetMTU, and losesJumbo makes them vanish.
	jumbo      int
	losesJumbo bool
}

// update changes or reads the links.
func (l *links) update(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *links) setCut(a, b netip.AddrPort, isCut bool) {
	l.update(func() { l.cuts[[2]netip.AddrPort{a, b}], l.cuts[[2]netip.AddrPort{b, a}] = isCut, isCut })
}

// impair makes a node lose shares of the datagrams that it receives and sends.
func (l *links) impair(node netip.AddrPort, in, out float64) {
	l.update(func() { l.lossTo[node], l.lossFrom[node] = in, out })
}

func (l *links) loses(from, to netip.AddrPort) bool {
	return l.cuts[[2]netip.AddrPort{from, to}] || l.random.Float64() < max(l.loss, l.lossFrom[from], l.lossTo[to])
}

// linkedSocket is a socket whose datagrams pass a link.
type linkedSocket struct {
	*memnet.PacketConn
	links  *links
	freeAt time.Time
	flying chan flight
}

type flight struct {
	payload   []byte
	to        net.Addr
	arrivesAt time.Time
}

func (l *links) socket(tb testing.TB) *linkedSocket {
	s := &linkedSocket{PacketConn: testnode.Socket(tb), links: l, flying: make(chan flight, 1<<13)}
	done, hasEnded := make(chan struct{}), make(chan struct{})
	tb.Cleanup(func() { close(done); <-hasEnded })
	go func() {
		defer close(hasEnded)
		for {
			select {
			case f := <-s.flying:
				time.Sleep(time.Until(f.arrivesAt))
				_, _ = s.PacketConn.WriteTo(f.payload, f.to) // it fails after Close
			case <-done:
				return
			}
		}
	}()
	return s
}

// WriteTo implements net.PacketConn.
func (s *linkedSocket) WriteTo(payload []byte, to net.Addr) (int, error) {
	l, now := s.links, time.Now()
	l.update(func() {
		if l.sent++; l.loses(s.AddrPort(), to.(*net.UDPAddr).AddrPort()) {
			return
		}
		if len(payload)+headerBytes > ethernetMTU {
			l.jumbo++
			if l.losesJumbo {
				return
			}
		}
		if s.freeAt.Before(now) {
			s.freeAt = now
		}
		if s.freeAt.Sub(now) > l.roundTrip || len(s.flying) == cap(s.flying) {
			l.overflows++
			return
		}
		if l.bitsPerSecond > 0 {
			s.freeAt = s.freeAt.Add(time.Duration(int64(len(payload)+headerBytes) * 8 * int64(time.Second) / l.bitsPerSecond))
		}
		s.flying <- flight{bytes.Clone(payload), to, s.freeAt.Add(l.roundTrip / 2)}
	})
	return len(payload), nil
}

// onLinks runs a test in virtual time, over UDP, QUIC and TCP.
func onLinks(t *testing.T, first link, run func(t *testing.T, l *links, open func(string) transport.Opener)) {
	onLinksOf(t, []string{"udp", "quic", "tcp"}, first, run)
}

// onDatagramLinks is onLinks for tests of rates and of heavy loss. Over TCP these depend on the kernel.
func onDatagramLinks(t *testing.T, first link, run func(t *testing.T, l *links, open func(string) transport.Opener)) {
	onLinksOf(t, []string{"udp", "quic"}, first, run)
}

func onLinksOf(t *testing.T, networks []string, first link, run func(t *testing.T, l *links, open func(string) transport.Opener)) {
	for _, name := range networks {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				seed := testnode.Seed(t)
				l := &links{link: first, random: rand.New(rand.NewPCG(seed[0], seed[1])), cuts: map[[2]netip.AddrPort]bool{}}
				l.lossFrom, l.lossTo = map[netip.AddrPort]float64{}, map[netip.AddrPort]float64{}
				issue := newAuthority(t, cluster)
				run(t, l, func(id string) transport.Opener {
					if name == "udp" {
						return udp.Config{Conn: l.socket(t), Insecure: true}
					}
					cfg := issue(id)
					if name == "tcp" {
						return l.streams(t, tcpAt(t, loopback, cfg))
					}
					cfg.Conn = l.socket(t)
					return cfg
				})
			})
		})
	}
}
