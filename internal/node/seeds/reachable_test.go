package seeds

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport"
)

// fakeRoutes has the local addresses of routes, by target.
type fakeRoutes map[string]string

func (r fakeRoutes) Route(target netip.AddrPort) (netip.Addr, error) {
	if source, ok := r[target.Addr().String()]; ok {
		return netip.MustParseAddr(source), nil
	}
	return netip.Addr{}, errors.New("network is unreachable")
}

// A name often has addresses of both families, and the host or the socket only one.
func TestSeedsThatTheNodeCannotReachAreLeftOut(t *testing.T) {
	socket := func(address string, single bool) transport.Info {
		return transport.Info{Networks: []string{"udp"}, LocalAddr: netip.MustParseAddrPort(address), SingleFamily: single}
	}
	dual, only4, only6 := socket("[::]:7946", false), socket("0.0.0.0:7946", true), socket("[fd00::1]:7946", true)
	filtered := dual
	filtered.Filter.Allow = []netip.Prefix{netip.MustParsePrefix("10.0.0.1/32")}
	const self4, self6, other4, other6 = "10.0.0.1:1", "[fd00::1]:1", "10.0.0.2:1", "[fd00::2]:1"
	online4 := map[string]string{"127.0.0.1": "127.0.0.1", "127.0.1.1": "127.0.0.1", "10.0.0.1": "10.0.0.1", "10.0.0.2": "10.0.0.1"}
	online6 := map[string]string{"::1": "::1", "127.0.0.1": "127.0.0.1", "fd00::1": "fd00::1", "fd00::2": "fd00::1"}
	offline := map[string]string{"127.0.0.1": "127.0.0.1", "127.0.1.1": "127.0.0.1", "::1": "::1"}
	for _, test := range []struct {
		name          string
		info          transport.Info
		routes        map[string]string
		seeds         []string
		usable        []string
		leftOut       int
		problem       string // part of the error
		problemsSeeds int
	}{
		{"IPv4 socket", only4, online4, []string{self6, self4}, []string{self4}, 1, "", 0},
		{"IPv6 socket", only6, online6, []string{self6, self4}, []string{self6}, 1, "", 0},
		{"IPv4 socket, only IPv6 seeds", only4, online4, []string{other6, self6}, []string{other6, self6}, 0,
			"the node listens on 0.0.0.0:7946 and has only IPv4, but the seeds have only IPv6, such as [fd00::2]:1: set udp.listen to [::]:7946", 2},
		{"IPv6 socket, only IPv4 seeds", only6, online6, []string{other4}, []string{other4}, 0, "has only IPv6, but the seeds have only IPv4, such as 10.0.0.2:1: set udp.listen to [::]:7946", 1},
		{"loopback socket", socket("127.0.0.1:7946", true), offline, []string{"[::1]:1"}, []string{"[::1]:1"}, 0, "set udp.listen to [::1]:7946", 1},
		{"a filter excludes all seeds", filtered, online4, []string{other4, other6}, []string{other4, other6}, 0, "udp.allow and udp.deny exclude the seeds, such as", 2},
		{"a filter excludes one family", filtered, online4, []string{self6, self4}, []string{self4}, 1, "", 0},
		{"host with IPv4 only", dual, online4, []string{self6, self4, other6}, []string{self4}, 2, "", 0},
		{"host with IPv6 only", dual, online6, []string{self6, self4, other6}, []string{self6, other6}, 1, "", 0},
		{"localhost without IPv6", dual, online4, []string{"[::1]:1", "127.0.0.1:1"}, []string{"127.0.0.1:1"}, 1, "", 0},
		{"host before its network", dual, offline, []string{"127.0.1.1:1", other4, other6}, []string{"127.0.1.1:1", other4, other6}, 0,
			"this host has no route to 10.0.0.2:1, [fd00::2]:1: check its network", 2},
		{"IPv4 host before its network", only4, offline, []string{other4, other6}, []string{other4}, 1, "no route to 10.0.0.2:1", 1},
		{"one missing route", dual, online4, []string{other4, "192.168.0.1:1"}, []string{other4, "192.168.0.1:1"}, 0, "no route to 192.168.0.1:1", 1},
		{"all reachable", dual, online6, []string{self6, other6}, []string{self6, other6}, 0, "", 0},
		{"no seeds", dual, online4, nil, nil, 0, "", 0},
		{"no seeds for an IPv4 socket", only4, online4, nil, nil, 0, "", 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			var seeds []netip.AddrPort
			for _, seed := range test.seeds {
				seeds = append(seeds, netip.MustParseAddrPort(seed))
			}
			got := reachable(t.Context(), fakeRoutes(test.routes), test.info, seeds)
			if fmt.Sprint(got.usable) != fmt.Sprint(test.usable) || len(got.leftOut) != test.leftOut {
				t.Errorf("usable %v, left out %v; want %v and %d", got.usable, got.leftOut, test.usable, test.leftOut)
			}
			switch {
			case got.problem == nil && test.problem == "":
			case got.problem == nil || test.problem == "" || !strings.Contains(got.problem.err.Error(), test.problem) || len(got.problem.addresses) != test.problemsSeeds:
				t.Errorf("problem %+v, want %q with %d addresses", got.problem, test.problem, test.problemsSeeds)
			}
			if isFinal := test.problem == "" && (test.leftOut == 0 || test.info.SingleFamily || len(test.info.Filter.Allow) > 0); got.isFinal != isFinal {
				t.Errorf("isFinal is %v", got.isFinal)
			}
		})
	}
}
