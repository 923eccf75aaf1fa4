package address

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
)

// fakeHost has interfaces, and routes as local addresses by target.
type fakeHost struct {
	routes     map[string]string
	interfaces []string
}

func (h *fakeHost) Route(target netip.AddrPort) (netip.Addr, error) {
	if source, ok := h.routes[target.Addr().String()]; ok {
		return netip.MustParseAddr(source), nil
	}
	return netip.Addr{}, errors.New("network is unreachable")
}

func (h *fakeHost) Addresses() (all []netip.Addr) {
	for _, text := range h.interfaces {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

func (h *fakeHost) Has(ip netip.Addr) bool { return slices.Contains(h.Addresses(), ip) }

func parse(texts ...string) (all []netip.AddrPort) {
	for _, text := range texts {
		all = append(all, netip.MustParseAddrPort(text))
	}
	return all
}

func TestFirstAddress(t *testing.T) {
	routes := map[string]string{
		"10.0.0.9": "10.0.0.1", "fd00::9": "fd00::1", "8.8.8.8": "100.64.0.7",
		"127.0.0.1": "127.0.0.1", "127.0.1.1": "127.0.0.1", "::1": "::1",
	}
	lo := []string{"127.0.0.1", "::1"}
	for _, test := range []struct {
		name              string
		interfaces        []string
		configured, bound string
		seeds             []string
		want              string
	}{
		{"the configured address", nil, "203.0.113.5:9000", "0.0.0.0:7000", []string{"10.0.0.9:7"}, "203.0.113.5:9000"},
		{"the configured address with the bound port", nil, "203.0.113.5:0", "10.0.0.1:7000", nil, "203.0.113.5:7000"},
		{"a bound address", nil, "", "10.0.0.1:7000", []string{"8.8.8.8:7"}, "10.0.0.1:7000"},
		{"a bound loopback address", nil, "", "127.0.0.1:7000", nil, "127.0.0.1:7000"},
		{"a link-local address without its zone", nil, "", "[fe80::1%eth0]:7000", nil, "[fe80::1]:7000"},
		{"the route to a seed", []string{"192.168.0.1"}, "", "0.0.0.0:7000", []string{"10.0.0.9:7"}, "10.0.0.1:7000"},
		{"the address of a carrier-grade NAT", []string{"100.64.0.7"}, "", "0.0.0.0:7000", []string{"8.8.8.8:7"}, "100.64.0.7:7000"},
		{"the first seed with a route", nil, "", "0.0.0.0:7000", []string{"1.1.1.1:7", "10.0.0.9:7"}, "10.0.0.1:7000"},
		{"a seed that the socket cannot reach", nil, "", "0.0.0.0:7000", []string{"[fd00::9]:7", "10.0.0.9:7"}, "10.0.0.1:7000"},
		{"a socket for both families", nil, "", "[::]:7000", []string{"[fd00::9]:7", "10.0.0.9:7"}, "10.0.0.1:7000"},
		{"IPv4 beside a route by IPv6", []string{"fd00::1", "192.168.0.1"}, "", "[::]:7000", []string{"[fd00::9]:7"}, "192.168.0.1:7000"},
		{"IPv6 only", []string{"fd00::1"}, "", "[::]:7000", []string{"[fd00::9]:7"}, "[fd00::1]:7000"},
		{"IPv6 beside a link-local IPv4 address", []string{"169.254.3.4", "fd00::1"}, "", "[::]:7000", []string{"[fd00::9]:7"}, "[fd00::1]:7000"},
		{"the own name among the seeds", []string{"192.168.0.1"}, "", "0.0.0.0:7000", []string{"127.0.1.1:7000", "10.0.0.9:7"}, "10.0.0.1:7000"},
		{"the own name as the only seed", []string{"192.168.0.1"}, "", "0.0.0.0:7000", []string{"127.0.1.1:7000"}, "192.168.0.1:7000"},
		{"the own name with the address of localhost", []string{"192.168.0.1"}, "", "0.0.0.0:7000", []string{"127.0.0.1:7000", "10.0.0.9:7"}, "10.0.0.1:7000"},
		{"nodes on one host", []string{"192.168.0.1"}, "", "0.0.0.0:7000", []string{"127.0.0.1:7001"}, "127.0.0.1:7000"},
		{"nodes on one host, with IPv6", []string{"192.168.0.1"}, "", "[::]:7000", []string{"[::1]:7001"}, "[::1]:7000"},
		{"no seeds", []string{"192.168.0.1"}, "", "0.0.0.0:7000", nil, "192.168.0.1:7000"},
		{"only IPv6, on an interface", []string{"fe80::1", "fd00::1"}, "", "[::]:7000", nil, "[fd00::1]:7000"},
		{"only a link-local address", []string{"fe80::1"}, "", "[::]:7000", nil, "[fe80::1]:7000"},
		{"only IPv6, which the socket does not accept", []string{"fd00::1"}, "", "0.0.0.0:7000", nil, "127.0.0.1:7000"},
		{"only loopback", nil, "", "0.0.0.0:7000", nil, "127.0.0.1:7000"},
	} {
		network := Network{Name: "udp", Bound: netip.MustParseAddrPort(test.bound)}
		if test.configured != "" {
			network.Configured = netip.MustParseAddrPort(test.configured)
		}
		c := New(&fakeHost{routes, slices.Concat(lo, test.interfaces)}, []Network{network}, parse(test.seeds...))
		if got := c.Endpoints()[0]; got.Address.String() != test.want || got.Network != "udp" {
			t.Errorf("%s: %v, want %s", test.name, got, test.want)
		}
	}
}

// lab is a node whose host has an address at which members reach the node, or none.
type lab struct {
	t *testing.T
	*fakeHost
	*Chooser
	now     membership.Instant
	reach   membership.Reach
	changes int
}

func newLab(t *testing.T, h *fakeHost, n Network, seeds ...string) *lab {
	return &lab{t: t, fakeHost: h, Chooser: New(h, []Network{n}, parse(seeds...))}
}

// expect lets the node run until nothing changes, as the protocol would: it is reached at one address,
// and knows after a while that it is not reached at another.
func (l *lab) expect(reachable, want string, wantStuck bool) {
	l.t.Helper()
	for range 30 {
		l.now = l.now.Add(time.Second)
		if l.Step(l.now, l.reach) {
			l.changes++
			l.reach.Reached, l.reach.Unreached = false, false
			continue
		}
		l.reach.Reached = l.Endpoints()[0].Address.String() == reachable
		l.reach.Unreached = !l.reach.Reached && l.reach.Peer.IsValid()
	}
	if got := l.Endpoints()[0].Address.String(); got != want || l.Stuck() != wantStuck {
		l.t.Errorf("advertises %s, stuck %v, want %s, %v", got, l.Stuck(), want, wantStuck)
	}
}

var everywhere = Network{Name: "udp", Bound: netip.MustParseAddrPort("0.0.0.0:7000")}

func at(text string) netip.AddrPort { return netip.MustParseAddrPort(text) }

// The first interface has the same private address on each host, and the members use another one.
func TestFirstNodeLearnsItsNetworkFromTheFirstMember(t *testing.T) {
	l := newLab(t, &fakeHost{map[string]string{"192.168.56.2": "192.168.56.1"}, []string{"10.0.2.15", "192.168.56.1"}}, everywhere)
	l.expect("192.168.56.1:7000", "10.0.2.15:7000", false)
	l.reach.Peer = at("192.168.56.2:7000")
	if !l.Step(l.now+1, l.reach) || l.Endpoints()[0].Address != at("192.168.56.1:7000") {
		t.Errorf("the first member has not changed %v at once", l.Endpoints())
	}
	l.expect("192.168.56.1:7000", "192.168.56.1:7000", false)
}

func twoNetworks() *fakeHost {
	return &fakeHost{map[string]string{"198.51.100.9": "198.51.100.1", "10.7.0.9": "10.7.0.1"}, []string{"198.51.100.1", "10.7.0.1"}}
}

// The other members still send to the public address of the node's last process.
func TestSeedsOutrankThePeerThatWasHeard(t *testing.T) {
	l := newLab(t, twoNetworks(), everywhere, "10.7.0.9:7")
	l.reach.Peer = at("198.51.100.9:7")
	if l.expect("10.7.0.1:7000", "10.7.0.1:7000", false); l.changes > 0 {
		t.Errorf("%d changes", l.changes)
	}
	l.expect("198.51.100.1:7000", "198.51.100.1:7000", false) // nobody reaches the private one any more
}

// A restarted node does not wait for names, and begins with the routes to its saved members.
func TestNodeFollowsSeedsThatResolveToAnotherNetwork(t *testing.T) {
	l := newLab(t, twoNetworks(), everywhere, "198.51.100.9:7")
	l.reach.Peer = at("198.51.100.9:7")
	l.expect("198.51.100.1:7000", "198.51.100.1:7000", false)
	l.SetSeeds(parse("10.7.0.9:7", "198.51.100.9:7"))
	if l.Step(l.now+1, l.reach) {
		t.Error("the address has changed, although a seed is on its network")
	}
	l = newLab(t, twoNetworks(), everywhere, "198.51.100.9:7")
	l.reach = membership.Reach{Peer: at("198.51.100.9:7"), Reached: true}
	l.SetSeeds(parse("10.7.0.9:7"))
	if !l.Step(l.now+1, l.reach) || l.Endpoints()[0].Address != at("10.7.0.1:7000") {
		t.Errorf("the node advertises %v", l.Endpoints())
	}
}

func TestNewAddressOfTheHostIsAdvertised(t *testing.T) {
	l := newLab(t, &fakeHost{map[string]string{"10.0.0.9": "10.0.0.1"}, []string{"10.0.0.1"}}, everywhere, "10.0.0.9:7")
	l.reach.Peer = at("10.0.0.9:7")
	l.expect("10.0.0.1:7000", "10.0.0.1:7000", false)
	l.fakeHost.interfaces, l.fakeHost.routes = nil, nil
	l.expect("", "127.0.0.1:7000", true)
	l.fakeHost.interfaces, l.fakeHost.routes = []string{"10.0.0.2"}, map[string]string{"10.0.0.9": "10.0.0.2"}
	l.expect("10.0.0.2:7000", "10.0.0.2:7000", false)
	// Another interface is no reason to change an address at which members reach the node.
	l.fakeHost.interfaces, l.fakeHost.routes = []string{"10.1.0.1", "10.0.0.2"}, map[string]string{"10.0.0.9": "10.1.0.1"}
	l.changes = 0
	if l.expect("10.0.0.2:7000", "10.0.0.2:7000", false); l.changes > 0 {
		t.Errorf("%d changes", l.changes)
	}
}

// The host has no address when the node starts.
func TestNodeThatStartsBeforeTheNetwork(t *testing.T) {
	l := newLab(t, &fakeHost{nil, []string{"127.0.0.1"}}, everywhere, "10.0.0.9:7")
	l.expect("", "127.0.0.1:7000", false)
	l.fakeHost.interfaces = []string{"127.0.0.1", "10.0.0.1"}
	l.expect("10.0.0.1:7000", "10.0.0.1:7000", false)
}

// Nodes on one host use its loopback address until another host takes part.
func TestLoopbackAddressIsReplacedWhenAnotherHostTakesPart(t *testing.T) {
	l := newLab(t, &fakeHost{map[string]string{"127.0.0.1": "127.0.0.1", "10.0.0.9": "10.0.0.1"}, []string{"127.0.0.1", "10.0.0.1"}},
		everywhere, "127.0.0.1:7")
	l.reach.Peer = at("127.0.0.1:7")
	l.expect("127.0.0.1:7000", "127.0.0.1:7000", false)
	l.reach.Peer = at("10.0.0.9:7")
	l.expect("10.0.0.1:7000", "10.0.0.1:7000", false)
	l.reach.Peer = at("127.0.0.1:7")
	l.expect("10.0.0.1:7000", "10.0.0.1:7000", false)
}

// A container has a published port. The members see the address of its host.
func TestAddressOfATranslation(t *testing.T) {
	for _, test := range []struct {
		name, observed, reachable, want string
		isStuck                         bool
	}{
		{"the translation keeps the port", "203.0.113.5:7000", "203.0.113.5:7000", "203.0.113.5:7000", false},
		{"it maps another port", "203.0.113.5:33000", "203.0.113.5:33000", "203.0.113.5:33000", false},
		{"it changes the port of outgoing packets only", "203.0.113.5:33000", "203.0.113.5:7000", "203.0.113.5:7000", false},
		{"no address works", "203.0.113.5:33000", "203.0.113.5:9000", "172.17.0.2:7000", true},
	} {
		l := newLab(t, &fakeHost{map[string]string{"203.0.113.9": "172.17.0.2"}, []string{"127.0.0.1", "172.17.0.2"}}, everywhere, "203.0.113.9:7")
		l.reach = membership.Reach{Peer: at("203.0.113.9:7"), Observed: membership.Endpoint{Network: "udp", Address: at(test.observed)}}
		t.Log(test.name)
		l.expect(test.reachable, test.want, test.isStuck)
	}
}

func TestConfiguredAndBoundAddressesStay(t *testing.T) {
	for _, n := range []Network{
		{Name: "udp", Bound: at("0.0.0.0:7000"), Configured: at("203.0.113.5:7000")},
		{Name: "udp", Bound: at("203.0.113.5:7000")},
	} {
		l := newLab(t, &fakeHost{map[string]string{"10.0.0.9": "10.0.0.1"}, []string{"10.0.0.1"}}, n)
		l.reach.Peer = at("10.0.0.9:7")
		l.expect("10.0.0.1:7000", "203.0.113.5:7000", true)
		l.expect("203.0.113.5:7000", "203.0.113.5:7000", false)
	}
}

func TestSystemHost(t *testing.T) {
	h := System{}
	if source, err := h.Route(at("127.0.0.1:9")); err != nil || !source.IsLoopback() {
		t.Errorf("the local address of the route to 127.0.0.1 is %v, %v", source, err)
	}
	if !slices.ContainsFunc(h.Addresses(), netip.Addr.IsLoopback) {
		t.Errorf("no loopback address among %v", h.Addresses())
	}
	for _, ip := range h.Addresses() {
		if !ip.IsLinkLocalUnicast() && !h.Has(ip) {
			t.Errorf("the host does not have its address %v", ip)
		}
	}
	if h.Has(netip.MustParseAddr("192.0.2.1")) {
		t.Error("the host has an address for documentation")
	}
}

func TestOtherSource(t *testing.T) {
	host := &fakeHost{routes: map[string]string{"10.0.0.9": "10.0.0.1", "127.0.0.1": "127.0.0.1"}}
	seeds := parse("127.0.0.1:7", "192.0.2.1:7", "10.0.0.9:7")
	for _, test := range []struct{ bound, configured, want string }{
		{"0.0.0.0:7", "10.0.0.101:7", "10.0.0.1"},
		{"0.0.0.0:7", "10.0.0.1:7", "invalid IP"},
		{"10.0.0.101:7", "10.0.0.101:7", "invalid IP"},
		{"10.0.0.5:7", "10.0.0.101:7", "10.0.0.5"},
	} {
		c := New(host, []Network{{Name: "udp", Bound: parse(test.bound)[0], Configured: parse(test.configured)[0]}}, nil)
		if got := c.OtherSource(seeds).String(); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}
