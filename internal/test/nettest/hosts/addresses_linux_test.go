package hosts

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// advertise returns the flag for the address at which other nodes reach an agent.
func (c *cluster) advertise(ip netip.Addr) string {
	return fmt.Sprintf(" -set advertise=%v ", netip.AddrPortFrom(ip, ports[c.transport]))
}

// Docker publishes the port of each agent at the address of its host. This address is all that
// the agents need to know.
func TestContainersAdvertiseTheirHosts(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 3, []nic{lan4}, func(c *cluster) {
		var all []*agent
		for _, h := range c.lab.hosts {
			all = append(all, c.start(h.container(ports[c.transport]), c.advertise(h.addresses[0]), c.join(c.lab.hosts...)))
		}
		agentsStayUp(c.t, all...)
		for _, a := range all {
			wantNoStatusSince(c.t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
		}
	})
}

// One agent runs in a container without a configured address. It finds the published one.
func TestContainerFindsItsAddress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 4, []nic{lan4}, func(c *cluster) {
		hosts := c.lab.hosts
		all := c.startAll(hosts[:3]...)
		all = append(all, c.start(hosts[3].container(ports[c.transport]), c.join(hosts[0])))
		agentsStayUp(c.t, all...)
		wantAddress(c.t, all[0], all...)
		wantNoSuspicion(c.t, all[:3])
	})
}

// All agents run in containers with the same private address, so each one takes the addresses of the
// others for its own.
func TestContainersWithOneAddress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 3, []nic{lan4}, func(c *cluster) {
		var all []*agent
		for _, h := range c.lab.hosts {
			all = append(all, c.start(h.container(ports[c.transport]), c.join(c.lab.hosts...)))
		}
		agentsStayUp(c.t, all...)
		for _, a := range all {
			wantAddress(c.t, a, all...)
		}
	})
}

// An agent advertises an address that no host has.
func TestWrongAdvertise(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		hosts := c.lab.hosts
		healthy := c.startAll(hosts[:4]...)
		wrong := c.start(hosts[4], c.advertise(netip.MustParseAddr("10.77.0.200")), c.join(hosts[0]))
		wrong.wantAdvice("10.77.0.200", hosts[4].addresses[0].String())
		wantOneDeath(c.t, wrong, healthy...)
	})
}

// The first host advertises its second address. The other host admits only one of the two.
func TestSecondAddressBehindAFilter(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const first, second = "10.77.0.1", "10.77.0.101"
	const unasked = " -m conntrack --ctstate NEW"
	for _, filter := range []struct{ name, transports, rule string }{
		{"drops first", "udp tcp", "-s " + first + " -j DROP"},
		{"rejects first", "udp tcp", "-s " + first + " -j REJECT"},
		{"denies first", "udp tcp", ""},
		{"drops second", "udp", "-s " + second + " -j DROP"}, // over TCP, nobody could connect to that address
		{"rejects second", "udp", "-s " + second + " -j REJECT"},
		{"drops second unasked", "udp tcp", "-s " + second + unasked + " -j DROP"},
		{"rejects second unasked", "udp tcp", "-s " + second + unasked + " -j REJECT"},
	} {
		for transport := range strings.FieldsSeq(filter.transports) {
			t.Run(filter.name+"/"+transport, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, transport, "lab", newLab(t, 2, lan4))
				multihomed, strict := c.lab.hosts[0], c.lab.hosts[1]
				multihomed.ip("addr add " + second + "/24 dev eth0")
				deny := ""
				if filter.rule == "" {
					deny = " -set " + transport + ".deny=" + first + "/32"
				} else {
					strict.iptables("-A INPUT " + filter.rule)
				}
				advertised := netip.MustParseAddr(second)
				all := []*agent{c.start(strict, c.join(strict), deny), c.start(multihomed, c.advertise(advertised), c.join(strict))}
				agentsStayUp(t, all...)
				agentsReachEachOther(t, all)
				wantNoSuspicion(t, all)
			})
		}
	}
}

// QUIC dials from the first address, which the seed does not admit.
func TestNodeThatCannotJoinNamesItsSource(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, "quic", "lab", newLab(t, 2, lan4))
	multihomed, strict := c.lab.hosts[0], c.lab.hosts[1]
	multihomed.ip("addr add 10.77.0.101/24 dev eth0")
	strict.iptables("-A INPUT -s 10.77.0.1 -j DROP")
	c.start(strict, c.join(strict))
	a := c.start(multihomed, c.advertise(netip.MustParseAddr("10.77.0.101")), c.join(strict))
	testenv.Eventually(t, "a finding names the source", func() bool {
		d, err := a.admin.Diagnose(t.Context())
		return err == nil && strings.Contains(fmt.Sprint(d.Findings), "it advertises 10.77.0.101, but its host sends from 10.77.0.1;")
	})
}

// A seed advertises a floating address, and the other host admits nothing else. The address leaves the host, and returns.
func TestFloatingAddress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, transport := range []string{"udp", "quic", "tcp"} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, transport, "lab", newLab(t, 2, lan6))
			seed, strict := c.lab.hosts[0], c.lab.hosts[1]
			const floating = "fd77::101/64 dev eth0 nodad preferred_lft 0" // the system does not choose a deprecated address
			seed.ip("addr add " + floating)
			advertised := netip.MustParseAddr("fd77::101")
			join := fmt.Sprintf(" -join %v", netip.AddrPortFrom(advertised, ports[transport]))
			all := []*agent{c.start(seed, c.advertise(advertised), join), c.start(strict, join, " -set "+transport+".deny=fd77::1/128")}
			agentsStayUp(t, all...)
			wantNoSuspicion(t, all)
			seed.ip("addr del fd77::101/64 dev eth0")
			all[1].await("n1 as dead", func() bool { return all[1].lastStatus("n1") == hearsay.StatusDead })
			seed.ip("addr add " + floating)
			agentsAgree(t, all...)
			agentsReachEachOther(t, all)
		})
	}
}

// Two hosts have the same address by mistake, and the packets to it reach the second one. The
// other members are not affected, and their logs name both hosts.
func TestTwoHostsWithOneAddress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		hosts := c.lab.hosts
		healthy := c.startAll(hosts[:3]...)
		first := c.start(hosts[3], c.join(hosts[0]))
		first.await("that it has joined", first.hasJoined)
		hosts[4].takeOver(hosts[3], func() *agent { return c.start(hosts[4], c.join(hosts[0])) })
		awaitAny(c.t, "the address of n4 and n5", healthy, func(a *agent) bool {
			return a.logCount("n4", "n5", hosts[3].addresses[0].String()) > 0
		})
		<-time.After(quiet)
		wantNoSuspicion(c.t, healthy)
	})
}

// The hosts have only link-local addresses, and their kernels prefer another interface. Only the seed's address has a zone.
func TestLinkLocalSeeds(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, transport := range []string{"udp", "quic", "tcp"} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, transport, "lab", newLab(t, 3, nic{}, nic{onLAN: true, addresses: []string{"fe80::%/64"}}))
			var all []*agent
			for _, h := range c.lab.hosts {
				h.ip("addr flush dev eth1", fmt.Sprintf("addr add %v/64 dev eth1 nodad", h.addresses[0]))
				h.ip("route add fe80::/64 dev eth0 metric 1")
				all = append(all, c.start(h, fmt.Sprintf(" -join [fe80::1%%eth1]:%d", ports[transport])))
			}
			agentsStayUp(t, all...)
			agentsReachEachOther(t, all)
			wantAddress(t, all[0], all...)
			wantNoSuspicion(t, all)
		})
	}
}

// agentsReachEachOther waits until each agent gets a report from all others. Agents that get no answers at all stay up too.
func agentsReachEachOther(t *testing.T, all []*agent) {
	t.Helper()
	for _, a := range all {
		testenv.Eventually(t, a.id+" examines all members", func() bool {
			d, err := a.admin.Diagnose(t.Context())
			return err == nil && len(d.Examined) == len(all)
		})
	}
}

// wantAdvice waits until the agent reports in its log, in "hearsay status" and in its metrics
// that others do not reach it at the advertised address, and see the observed one.
func (a *agent) wantAdvice(advertised, observed string) {
	a.t.Helper()
	a.await("the wrong address, the right one and what to set", func() bool { return a.logCount(advertised, observed, "advertise") > 0 })
	if status := a.host.run("hearsay status"); !strings.Contains(status, advertised) || !strings.Contains(status, observed) || !strings.Contains(status, "advertise") {
		a.t.Errorf("hearsay status does not say that members see %s at %s, and what to set:\n%s", a.id, observed, status)
	}
	if metrics := a.host.run("hearsay status -metrics"); !strings.Contains(metrics, "hearsay_address_unreachable 1") {
		a.t.Errorf("no metric says that members do not reach %s", a.id)
	}
}

// wantOneDeath waits until the healthy members see a defective one as dead. After that, it
// stays dead, and no healthy member is ever suspect.
func wantOneDeath(t *testing.T, defective *agent, healthy ...*agent) {
	t.Helper()
	for _, a := range healthy {
		a.await(defective.id+" as dead", func() bool { return a.lastStatus(defective.id) == hearsay.StatusDead })
	}
	<-time.After(3 * quiet)
	for _, a := range healthy {
		changes := slices.DeleteFunc(a.statusChanges(0, hearsay.StatusDead, hearsay.StatusUp), func(c change) bool { return c.Member.ID != defective.id })
		if first := slices.IndexFunc(changes, func(c change) bool { return c.Member.Status == hearsay.StatusDead }); first != len(changes)-1 {
			t.Errorf("%s has reported %v, want one death that lasts\n%s", a.id, changes, a.lastLines())
		}
	}
	wantNoSuspicion(t, healthy)
}

// wantNoSuspicion fails the test if one of these agents has reported another one as suspect or
// dead.
func wantNoSuspicion(t *testing.T, all []*agent) {
	t.Helper()
	for _, a := range all {
		for _, c := range a.doubts(0, hearsay.StatusDead, hearsay.StatusSuspect) {
			if slices.ContainsFunc(all, func(other *agent) bool { return other.id == c.Member.ID }) {
				t.Errorf("%s has reported %v", a.id, c)
			}
		}
	}
}
