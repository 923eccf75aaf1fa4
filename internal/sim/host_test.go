package sim

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A datagram goes to the node that has the target as its external address, unless the sender has the
// address itself.
func TestNetworkDeliversToExternalAddress(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 6, Seed: testenv.Seed(1)}, time.Second, nil)
	if err != nil {
		t.Fatal(err)
	}
	nodes := c.Nodes()
	private := netip.MustParseAddr("172.17.0.2")
	at := func(ip netip.Addr) netip.AddrPort { return netip.AddrPortFrom(ip, nodes[0].Address().Port()) }
	set := func(n *Node, h Host) {
		if err := n.SetHost(h); err != nil {
			t.Fatal(err)
		}
	}
	moved := nodes[1].NewIP()
	set(nodes[1], Host{Interfaces: []netip.Addr{moved}, External: at(moved)})
	translated := netip.MustParseAddrPort("198.51.100.7:4000")
	set(nodes[2], Host{Interfaces: []netip.Addr{private}, External: translated, AnswersOnly: true})
	set(nodes[3], Host{Interfaces: []netip.Addr{nodes[4].Address().Addr()}, External: nodes[4].Address()})
	set(nodes[5], Host{})

	for _, test := range []struct {
		name         string
		from         int
		target, want netip.AddrPort // the zero value: it is lost
	}{
		{"a usual node", 0, nodes[4].Address(), nodes[3].Address()},
		{"the new address", 0, at(moved), nodes[1].Address()},
		{"the old address", 0, nodes[1].Address(), netip.AddrPort{}},
		{"through the translation, unasked", 0, translated, netip.AddrPort{}},
		{"out of the translation", 2, nodes[0].Address(), nodes[0].Address()},
		{"through the translation, as an answer", 0, translated, nodes[2].Address()},
		{"the private address of another host", 0, at(private), at(private)},
		{"the own private address", 2, at(private), nodes[2].Address()},
		{"the own host, at another port", 2, netip.AddrPortFrom(private, 1), netip.AddrPort{}},
		{"the loopback address", 0, at(netip.MustParseAddr("127.0.1.1")), nodes[0].Address()},
		{"the shared address, from a host that has it", 4, nodes[4].Address(), nodes[4].Address()},
		{"without a network", 5, nodes[0].Address(), netip.AddrPort{}},
		{"to a host without a network", 0, nodes[5].Address(), netip.AddrPort{}},
	} {
		got, ok := c.network.locate(nodes[test.from], test.target)
		if !ok {
			got = netip.AddrPort{}
		}
		if got != test.want {
			t.Errorf("%s: the network delivers %v to %v, want %v", test.name, test.target, got, test.want)
		}
	}
	for n, want := range map[*Node]netip.AddrPort{nodes[0]: nodes[0].Address(), nodes[1]: at(moved), nodes[2]: translated, nodes[3]: nodes[4].Address()} {
		if got := c.network.hosts.sourceOf(n.Address()); got != want {
			t.Errorf("the source of datagrams of %s is %v, want %v", n.ID(), got, want)
		}
	}

	nodes[4].ClaimAddress()
	if got, _ := c.network.locate(nodes[0], nodes[4].Address()); got != nodes[4].Address() {
		t.Errorf("after the owner claimed the shared address, the network delivers to %v", got)
	}
	nodes[3].ClaimAddress()
	set(nodes[3], nodes[3].UsualHost())
	if got, _ := c.network.locate(nodes[0], nodes[4].Address()); got != nodes[4].Address() {
		t.Errorf("after the other host left the shared address, the network delivers to %v", got)
	}
	if err := c.Run(c.Now() + flowTimeout); err != nil {
		t.Fatal(err)
	}
	nodes[2].host.flows[nodes[0].Address()] = c.now
	if _, ok := c.network.locate(nodes[0], translated); ok {
		t.Error("a datagram passes the translation long after the last one")
	}
}

// A node behind an address translation with the right configuration is a member like any other.
func TestConfiguredNodeBehindTranslationIsUp(t *testing.T) {
	translated := netip.MustParseAddrPort("198.51.100.7:4000")
	o := Options{Nodes: 6, Seed: testenv.Seed(2), Prepare: func(n *Node) {
		if n.Index() == 3 {
			if err := n.SetHost(Host{Interfaces: []netip.Addr{netip.MustParseAddr("172.17.0.2")}, External: translated, Advertise: translated}); err != nil {
				t.Error(err)
			}
		}
	}}
	c, _, err := run(t, o, 2*time.Minute, nil)
	if err != nil {
		t.Fatal(err)
	}
	if m := c.Monitor(); !m.TablesAgree() || len(m.Deaths) > 0 {
		t.Errorf("deaths: %v, TablesAgree: %v", m.Deaths, m.TablesAgree())
	}
	if m, _ := c.Nodes()[0].View().Get("n3"); m.Endpoints[0].Address != translated {
		t.Errorf("the other nodes know n3 at %v", m.Endpoints)
	}
}

// While a host sleeps, its monotonic clock stands still. The others declare the node dead, and it
// returns. It takes none of them for dead, because it did not notice the time.
func TestClockStandsStillWhileHostSleeps(t *testing.T) {
	const asleep, sleep = 20 * time.Second, 30 * time.Second
	c, _, err := run(t, Options{Nodes: 5, Seed: testenv.Seed(3)}, asleep, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := c.Nodes()[2]
	clock, wall := n.Clock(), n.Wall()
	n.Sleep(sleep)
	if err := c.Run(asleep + sleep - 1); err != nil {
		t.Fatal(err)
	}
	if n.Clock() != clock || n.Wall().Sub(wall) != sleep-1 {
		t.Errorf("during the sleep, the monotonic clock advanced by %v and the wall clock by %v", n.Clock()-clock, n.Wall().Sub(wall))
	}
	if m, _ := c.Nodes()[0].View().Get(n.ID()); m.Status != membership.StatusDead {
		t.Errorf("the sleeping node is shown as %v", m.Status)
	}
	if err := c.Run(asleep + sleep + 2*time.Minute); err != nil {
		t.Fatal(err)
	}
	if want := clock + 2*time.Minute; n.Clock() != want {
		t.Errorf("two minutes after the sleep, the monotonic clock shows %v, want %v", n.Clock(), want)
	}
	if !c.Monitor().TablesAgree() {
		t.Error("the node has not returned")
	}
	hasSeenItself := false
	for _, death := range c.Monitor().Deaths {
		hasSeenItself = hasSeenItself || death.By == n.ID()
		if death.About != n.ID() {
			t.Errorf("%s showed %s as dead", death.By, death.About)
		}
	}
	if !hasSeenItself {
		t.Error("the node does not know that it was dead")
	}
}
