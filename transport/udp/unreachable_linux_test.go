package udp

import (
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// Datagrams go alternately to a closed and to an open port. The ICMP errors of the closed
// port must not lose datagrams to the open one.
func TestClosedPortGivesNoticeAndLosesNoOtherDatagram(t *testing.T) {
	testenv.Kernel(t)
	for _, test := range []struct {
		name, listen string
		v6           bool
	}{
		{"IPv4", "127.0.0.1:0", false},
		{"IPv6", "[::1]:0", true},
		{"dual stack to IPv4", "[::]:0", false},
		{"dual stack to IPv6", "[::]:0", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.name != "IPv4" {
				needIPv6(t)
			}
			node, err := Config{Listen: netip.MustParseAddrPort(test.listen), Insecure: true}.Open(transporttest.LocalNode("a"))
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			closed := closedPort(t, test.v6)
			open := openLoopback(t, "open", func(c *Config) { c.Listen = loopback(test.v6) })
			for range 50 {
				for _, target := range []netip.AddrPort{closed, open.Info().LocalAddr} {
					if err := node.Send(probe(target, 1)); err != nil {
						t.Fatal(err)
					}
				}
			}
			for range 50 {
				await(t, open)
			}
			got := await(t, node)
			if got.Notice != transport.NoticeUnreachable || got.Source != closed {
				t.Errorf("received %+v, want a notice about %v", got, closed)
			}
			if lost := node.Info().Stats.Dropped[transport.DropSend]; lost != 0 {
				t.Errorf("%d datagrams lost", lost)
			}
		})
	}
}
