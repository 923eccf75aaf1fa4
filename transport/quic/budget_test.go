package quic_test

import (
	"bytes"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

// With smallBudget, a member's share lets one window double once, and the node has room for eight such windows.
const (
	smallWindow       = 256 << 10
	smallStreamBytes  = 2 * smallWindow
	smallGrownWindows = 8
)

func smallBudget(c *quic.Config) { c.MaxEnvelopeBytes, c.StreamBytes = 32<<10, smallStreamBytes }

const longRoundTrip = 20 * time.Millisecond

// farSocket delivers its packets after longRoundTrip. It keeps their order, so that QUIC sees no loss and sends at full speed.
type farSocket struct {
	net.PacketConn
	mu sync.Mutex
	// flying has the packets that have not arrived, oldest first. All of them go to the same address.
	flying [][]byte
}

func (s *farSocket) WriteTo(packet []byte, to net.Addr) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flying = append(s.flying, bytes.Clone(packet))
	time.AfterFunc(longRoundTrip, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		_, _ = s.PacketConn.WriteTo(s.flying[0], to) // it fails after Close
		s.flying = s.flying[1:]
	})
	return len(packet), nil
}

// dialFromAfar connects a member to n over a long link, with quic-go alone.
func dialFromAfar(t *testing.T, l *lab, id string, n *node) *quicgo.Conn {
	t.Helper()
	pair, err := l.ca.Issue(id, devca.Options{})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := rawDial(t, &farSocket{PacketConn: l.socket()}, n.addr(), rawTLSConfig(l.ca, pair, l.ca.Cluster))
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// grownWindow sends as fast as it can for a while. Then it returns how many bytes the peer lets it send before the peer has
// read any of them. That is at least two thirds of the window, and never more than the window.
func grownWindow(t *testing.T, conn *quicgo.Conn) (granted int) {
	t.Helper()
	content := make([]byte, 16<<10)
	for range 48 {
		rawStream(t, conn, content, true)
	}
	time.Sleep(5 * longRoundTrip)
	for {
		stream, err := conn.OpenUniStream()
		if err != nil {
			t.Fatalf("after %d bytes: %v", granted, err)
		}
		isGranted := stream.TryWriteAll(content) == nil
		_ = stream.Close()
		if !isGranted {
			time.Sleep(5 * longRoundTrip) // these bytes too can make the window grow
			return granted
		}
		granted += len(content)
	}
}

func TestWindowsOfAllMembersAreBounded(t *testing.T) {
	testenv.Slow(t)
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", smallBudget)
		var conns []*quicgo.Conn
		for i := range smallGrownWindows + 2 {
			conns = append(conns, dialFromAfar(t, l, fmt.Sprint("n", i), b))
			limit := smallWindow
			if i < smallGrownWindows {
				limit *= 2
			}
			if got := grownWindow(t, conns[i]); got <= limit/2 || got > limit {
				t.Errorf("member %d may send %d bytes, want a window of %d", i, got, limit)
			}
		}
		if err := conns[0].CloseWithError(0, ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * longRoundTrip)
		if got := grownWindow(t, conns[smallGrownWindows]); got <= smallWindow {
			t.Errorf("a member may send only %d bytes after a grown connection has ended", got)
		}
	})
}

func TestConnectionsOfOneMemberShareTheirGrowth(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", smallBudget)
		for i, test := range []struct {
			member  string
			isGrown bool
		}{{"greedy", true}, {"greedy", false}, {"other", true}} {
			if got := grownWindow(t, dialFromAfar(t, l, test.member, b)); (got > smallWindow) != test.isGrown {
				t.Errorf("connection %d, of %s, may send %d bytes, and its first window had %d", i, test.member, got, smallWindow)
			}
		}
	})
}

func TestStalledStreamsOfOneMemberLeaveRoomForOthers(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", smallBudget)
		for range 3 {
			conn := dialHostile(t, l, b)
			for range 16 {
				rawStream(t, conn, make([]byte, 10_000), false)
			}
		}
		time.Sleep(time.Second)
		if free := quic.FreeStreamMemory(b.Transport); free < smallStreamBytes/2 || b.dropCount(transport.DropInboxFull) == 0 {
			t.Fatalf("one member leaves %d of %d bytes, want half, and its further streams dropped", free, smallStreamBytes)
		}
		a := l.open("a", nil)
		a.send(b.addr(), "b", a.sized(1, 30_000))
		if r := b.nextEnvelope(); r.Identity != "a" {
			t.Errorf("received from %q", r.Identity)
		}
	})
}
