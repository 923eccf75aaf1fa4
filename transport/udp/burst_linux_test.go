package udp

import (
	"net"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// control calls f with the file descriptor of conn. If f fails, the kernel lacks something.
func control(t *testing.T, conn net.PacketConn, f func(fd int) error) {
	t.Helper()
	raw, err := conn.(*net.UDPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if closed := raw.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		t.Fatal(closed)
	}
	if err != nil {
		testenv.Unavailable(t, "the kernel lacks a socket option: %v", err)
	}
}

// sendTogether makes the writer find all outbounds at once.
func sendTogether(t *testing.T, node transport.Transport, all []transport.Outbound) {
	t.Helper()
	queue := node.(*Transport).queue
	testenv.Eventually(t, "an idle writer", queue.claim)
	d, _ := queue.reserve(transport.ClassGossip)
	defer queue.release(d, true)
	for _, out := range all {
		if err := node.Send(out); err != nil {
			t.Fatal(err)
		}
	}
}

// pieces returns outbounds of one size, with the sequence numbers from first. first is at least 1.
func pieces(target netip.AddrPort, first, count uint32, bytes int) (all []transport.Outbound) {
	for i := range count {
		all = append(all, piece(target, first+i, bytes))
	}
	return all
}

func awaitPieces(t *testing.T, node transport.Transport, first, count uint32) {
	t.Helper()
	for want := first; want < first+count; want++ {
		if got := await(t, node); got.Envelope == nil || got.Envelope.Sequence != want {
			t.Fatalf("received %+v, want piece %d", got, want)
		}
	}
}

// The ICMP error of one train makes the next one fail, whatever its target. Each train is a batch,
// because the kernel discards the error of any message but the first.
func TestTrainToClosedPortGivesNoticeAndLosesNoOtherTrain(t *testing.T) {
	testenv.Kernel(t)
	const trains, each = 4, socket.WriteBatch
	node, open, closed := openLoopback(t, "a", nil), openLoopback(t, "b", nil), closedPort(t, false)
	var all []transport.Outbound
	for i := range uint32(trains) {
		all = append(all, pieces(closed, 1, each, 100)...)
		all = append(all, pieces(open.Info().LocalAddr, 1+i*each, each, 100)...)
	}
	sendTogether(t, node, all)
	awaitPieces(t, open, 1, trains*each)
	if got := await(t, node); got.Notice != transport.NoticeUnreachable || got.Source != closed {
		t.Errorf("received %+v, want a notice about %v", got, closed)
	}
	if lost := node.Info().Stats.Dropped[transport.DropSend]; lost != 0 {
		t.Errorf("%d datagrams lost", lost)
	}
}

// The train fails as a whole, but its last datagram fits the path.
func TestTrainTooLargeForPathLosesOnlyLargeDatagrams(t *testing.T) {
	testenv.Kernel(t)
	needIPv6(t)
	const large = 7
	configure := func(c *Config) { c.Listen, c.MaxDatagramBytes = loopback(true), bounds.MaxUDPDatagramBytes }
	node, peer := openLoopback(t, "a", configure), openLoopback(t, "b", configure)
	control(t, node.(*Transport).conn, func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_IPV6, unix.IPV6_MTU, 1280) })
	target := peer.Info().LocalAddr
	sendTogether(t, node, append(pieces(target, 1, large, 1300), piece(target, 100, 10)))
	awaitPieces(t, peer, 100, 1)
	info := node.Info()
	if got := info.Stats.Dropped[transport.DropSend]; got != large {
		t.Errorf("%d counted as DropSend, want %d", got, large)
	}
	if len(info.Problems) != 1 || info.Problems[0].Kind != transport.ProblemSize {
		t.Errorf("the problems are %+v, want one of size", info.Problems)
	}
}

// Sealed bursts arrive whole and in order while the receiver begins to coalesce. It does not
// change a socket that it was given.
func TestBurstMakesOnlyOwnSocketCoalesce(t *testing.T) {
	testenv.Kernel(t)
	const bursts, each = 4, 50 // fits the smallest receive buffer that systems grant
	keys := keyringOf(NewKey())
	for given, want := range map[net.PacketConn]int{nil: 1, listen(t): 0} {
		node := openLoopback(t, "a", func(c *Config) { c.Keys, c.Insecure = keys, false })
		peer := openLoopback(t, "b", func(c *Config) {
			if c.Keys, c.Insecure = keys, false; given != nil {
				c.Listen, c.Conn = netip.AddrPort{}, given
			}
		})
		for i := range uint32(bursts) {
			sendTogether(t, node, pieces(peer.Info().LocalAddr, 1+i*each, each, pieceBytes))
			awaitPieces(t, peer, 1+i*each, each)
		}
		var got int
		control(t, peer.(*Transport).conn, func(fd int) (err error) {
			got, err = unix.GetsockoptInt(fd, unix.SOL_UDP, unix.UDP_GRO)
			return err
		})
		if got != want {
			t.Errorf("with the Conn %v, UDP_GRO is %d, want %d", given, got, want)
		}
	}
}
