package nodetest_test

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// beyondTimers is longer than the ten minutes after which a node stops counting absent members for a majority.
const beyondTimers = 11 * time.Minute

// routedCluster is a cluster of web servers, with the latest roster of each process.
type routedCluster struct {
	*sim.Cluster
	rosters map[*sim.Node]*hearsay.RosterView[hearsay.Metadata]
}

// newRoutedCluster starts a cluster whose only seed is the first node. Only that node has a state file.
func newRoutedCluster(t *testing.T, members int, seed uint64) routedCluster {
	c := routedCluster{rosters: map[*sim.Node]*hearsay.RosterView[hearsay.Metadata]{}}
	var err error
	c.Cluster, err = sim.New(sim.Options{
		Nodes: members, SeedNodes: 1, Seed: seed,
		Config: func(i int) hearsay.Config {
			config := hearsay.Config{Roles: []string{"web"}}
			if i == 0 {
				config.StateFile = "state"
			}
			return config
		},
		Main: func(n *sim.Node) error {
			delete(c.rosters, n)
			return followRosters(n, func(roster *hearsay.RosterView[hearsay.Metadata]) { c.rosters[n] = roster })
		},
	})
	succeed(t, err)
	succeed(t, c.Run(15*time.Second))
	c.want(t, hearsay.FreshnessCurrent, members, c.Nodes()...)
	return c
}

// want checks the freshness of nodes, and the number of web servers in their rosters.
func (c routedCluster) want(t *testing.T, freshness hearsay.Freshness, servers int, nodes ...*sim.Node) {
	t.Helper()
	for _, n := range nodes {
		roster, got := c.rosters[n], 0
		for _, other := range c.Nodes() {
			if roster != nil && routesTo(roster, other.ID()) {
				got++
			}
		}
		if n.View().Freshness != freshness || got != servers || roster != nil && roster.Stale() != (freshness == hearsay.FreshnessStale) {
			t.Fatalf("at %v, %v is %v with %d servers, want %v with %d:\n%v", c.Now(), n, n.View().Freshness, got, freshness, servers, n.View())
		}
	}
}

func TestSimulatedLossOfGossipKeepsTheRoster(t *testing.T) {
	testenv.Long(t)
	for _, size := range []struct{ small, all int }{{1, 2}, {1, 4}, {2, 5}, {2, 12}, {3, 7}, {4, 20}} {
		t.Run(fmt.Sprint(size.small, " of ", size.all), func(t *testing.T) {
			sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
				c := newRoutedCluster(t, size.all, seed)
				large, small := c.Nodes()[:size.all-size.small], c.Nodes()[size.all-size.small:]
				keepsAll := size.small <= 2 // three members can declare a death before they suspect most others
				c.Always("the small side keeps the others", func() error {
					for _, other := range large {
						if keepsAll && !routesTo(c.rosters[small[0]], other.ID()) {
							return fmt.Errorf("%v has dropped %v", small[0], other)
						}
					}
					return nil
				})
				c.Split(small)
				succeed(t, c.Run(20*time.Second))
				keepsAll = true
				succeed(t, c.Run(beyondTimers))
				c.want(t, hearsay.FreshnessStale, size.all, small...)
				if len(large) > 1 {
					c.want(t, hearsay.FreshnessCurrent, len(large), large...)
				}
				c.Heal()
				succeed(t, c.Run(time.Minute))
				c.want(t, hearsay.FreshnessCurrent, size.all, c.Nodes()...)
			})
		})
	}
}

func TestSimulatedLossOfOneDirectionKeepsTheRoster(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 6, func(t *testing.T, seed uint64) {
		c := newRoutedCluster(t, 5, seed)
		n := c.Nodes()[seed%5]
		if seed%2 == 0 {
			c.Cut(n, nil)
		} else {
			c.Cut(nil, n)
		}
		succeed(t, c.Run(15*time.Second))
		for range 300 {
			succeed(t, c.Run(time.Second))
			for _, other := range c.Nodes() {
				if roster := c.rosters[n]; !(roster.Stale() && routesTo(roster, other.ID())) {
					t.Fatalf("at %v, the roster has %d members, with the %v %v", c.Now(), roster.Len(), n.View().Freshness, n.View())
				}
			}
		}
		for _, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthHealthy} {
			succeed(t, n.SetHealth(health))
			succeed(t, c.Run(time.Second))
			if self, _ := c.rosters[n].Get(n.ID()); self.Health != health {
				t.Fatalf("its own roster has %+v, want %v", self, health)
			}
		}
	})
}

func TestSimulatedPairWithOneDirectionIsStaleOnBothSides(t *testing.T) {
	c := newRoutedCluster(t, 2, testenv.Seed(1))
	c.Cut(c.Nodes()[1], c.Nodes()[0])
	succeed(t, c.Run(20*time.Second))
	c.want(t, hearsay.FreshnessStale, 2, c.Nodes()...)
	c.Heal()
	succeed(t, c.Run(10*time.Second))
	c.want(t, hearsay.FreshnessCurrent, 2, c.Nodes()...)
}

func TestSimulatedStaleRosterFollowsWhatTheNodeStillLearns(t *testing.T) {
	c := newRoutedCluster(t, 7, testenv.Seed(1))
	n := c.Nodes()
	succeed(t, n[0].SetHealth(hearsay.HealthUnhealthy))
	succeed(t, c.Run(time.Second))
	c.Split(n[4:])
	succeed(t, c.Run(time.Minute))
	c.want(t, hearsay.FreshnessStale, 6, n[4:]...)
	n[6].Leave()
	succeed(t, n[5].SetHealth(hearsay.HealthUnhealthy))
	succeed(t, c.Run(5*time.Second))
	c.want(t, hearsay.FreshnessStale, 4, n[4])

	delete(c.rosters, n[4])
	succeed(t, followRosters(n[4], func(late *hearsay.RosterView[hearsay.Metadata]) { c.rosters[n[4]] = late }))
	succeed(t, c.Run(time.Second))
	c.want(t, hearsay.FreshnessStale, 4, n[4])
}

func TestSimulatedCrashesOneByOneDoNotAddUp(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		c := newRoutedCluster(t, 9, seed)
		for left := 8; left >= 2; left-- {
			c.Nodes()[left].Crash()
			succeed(t, c.Run(20*time.Second))
			c.want(t, hearsay.FreshnessCurrent, left, c.Nodes()[:left]...)
		}
	})
}

func TestSimulatedPauseLeavesTheViewStaleUntilItHasCaughtUp(t *testing.T) {
	sim.Seeds(t, 5, func(t *testing.T, seed uint64) {
		c := newRoutedCluster(t, 5, seed)
		paused, changed := c.Nodes()[3], c.Nodes()[4]
		paused.Pause(30 * time.Second)
		succeed(t, c.Run(20*time.Second))
		succeed(t, changed.SetHealth(hearsay.HealthUnhealthy))
		succeed(t, c.Run(10*time.Second+time.Millisecond))
		succeed(t, c.Until(func() bool { return !c.rosters[paused].Stale() }, 15*time.Second))
		if routesTo(c.rosters[paused], changed.ID()) {
			t.Errorf("at %v, the roster is current without the change", c.Now())
		}
	})
}

func TestSimulatedSeedWaitsForTheMembersInItsFile(t *testing.T) {
	testenv.Slow(t)
	c := newRoutedCluster(t, 5, testenv.Seed(1))
	apart := c.Nodes()[:2] // the second one has no file, and learns from the first that members are lacking
	c.Split(apart)
	for range 2 {
		apart[0].Restart()
		apart[1].Restart()
		succeed(t, c.Run(beyondTimers))
		c.want(t, hearsay.FreshnessPending, 0, apart...)
	}
	for i, want := range []string{"because it lacks n2, n3, n4", "because n0 lacks"} {
		if f := whyNotCurrent(t, apart[i].Findings); !strings.Contains(f.Problem, want) {
			t.Errorf("the finding is %q, want %q", f, want)
		}
	}
	c.Heal()
	succeed(t, c.Run(15*time.Second))
	c.want(t, hearsay.FreshnessCurrent, 5, c.Nodes()...)
}

func TestSimulatedSeedAnswersOnlyWhenReturnedMembersHaveJoined(t *testing.T) {
	sim.Seeds(t, 5, func(t *testing.T, seed uint64) {
		c := newRoutedCluster(t, 3, seed)
		for _, n := range c.Nodes() {
			n.Crash()
		}
		first := c.Nodes()[0]
		first.Start()
		succeed(t, c.Run(time.Minute))
		c.Nodes()[1].Start()
		c.At(c.Now()+time.Second, c.Nodes()[2].Start)
		succeed(t, c.Until(func() bool { return c.rosters[first] != nil }, 5*time.Second))
		c.want(t, hearsay.FreshnessCurrent, 3, first)
	})
}

func TestSimulatedSeedExpectsNoMembersThatHaveLeft(t *testing.T) {
	c := newRoutedCluster(t, 4, testenv.Seed(1))
	for _, n := range c.Nodes()[1:] {
		n.Leave()
	}
	succeed(t, c.Run(3*time.Second))
	c.Nodes()[0].Restart()
	succeed(t, c.Run(10*time.Second))
	c.want(t, hearsay.FreshnessCurrent, 1, c.Nodes()[0])
}

func TestSimulatedJoinOfARunningClusterIsCurrentAtOnce(t *testing.T) {
	c := newRoutedCluster(t, 5, testenv.Seed(1))
	n := c.Add("new")
	succeed(t, c.Until(n.Joined, time.Second))
	c.want(t, hearsay.FreshnessCurrent, 6, n)
}

func whyNotCurrent(t *testing.T, findings func() ([]hearsay.Finding, error)) hearsay.Finding {
	t.Helper()
	all, err := findings()
	i := slices.IndexFunc(all, func(f hearsay.Finding) bool { return f.Kind == diagnosis.ViewNotCurrent })
	if i < 0 {
		t.Fatalf("the findings are %v, %v", all, err)
	}
	return all[i]
}

// hosts starts nodes with the default timing, each on an address of its own. The first one is the seed of the others.
type hosts struct {
	t    *testing.T
	open func(id string, at netip.AddrPort) transport.Opener
}

func hostAddress(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + i)}), 7946)
}

func newHosts(t *testing.T, network string) hosts {
	issue := newAuthority(t, cluster)
	return hosts{t, func(id string, at netip.AddrPort) transport.Opener {
		if network == "tcp" {
			return tcpAt(t, at, issue(id))
		}
		socket, err := testnode.Network(t).ListenPacket(at)
		succeed(t, err)
		if network == udp.NetworkName {
			return udp.Config{Conn: socket, Insecure: true}
		}
		config := issue(id)
		config.Conn = socket
		return config
	}}
}

func (h hosts) start(i int, config hearsay.Config) *hearsay.Node {
	config.NodeID, config.Cluster = fmt.Sprint("n", i), cluster
	config.Transport = h.open(config.NodeID, hostAddress(i))
	if i > 0 {
		config.Seeds = []string{hostAddress(0).String()}
	}
	return start(h.t, config)
}

func wantFreshness(t *testing.T, n *hearsay.Node, freshness hearsay.Freshness, members int) {
	t.Helper()
	if view := n.View(); view.Freshness != freshness || view.LastGood().Len() != members {
		t.Fatalf("want %v with %d members, got the %v %v", freshness, members, view.Freshness, view.LastGood())
	}
}

// The absences cover all phases of a dial of QUIC and of its backoff. A placement takes shards after 3 s.
func TestRestartedFirstHostIsFoundInTime(t *testing.T) {
	testenv.Slow(t)
	for _, network := range []string{"udp", "quic", "tcp"} {
		t.Run(network, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				h := newHosts(t, network)
				first := h.start(0, hearsay.Config{})
				h.start(1, hearsay.Config{})
				for away := time.Minute; away < 70*time.Second; away += 430 * time.Millisecond {
					after(15 * time.Second)
					succeed(t, first.Leave(t.Context()))
					after(away)
					first = h.start(0, hearsay.Config{})
					after(2500 * time.Millisecond)
					if first.View().Len() != 2 {
						t.Fatalf("after an absence of %v, the node has not been found", away)
					}
					after(2 * time.Second)
					wantFreshness(t, first, hearsay.FreshnessCurrent, 2)
				}
			})
		})
	}
}

func TestSingleNodeIsCurrentAtOnceOnlyOnLoopback(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		wantFreshness(t, startAll(t, openUDP(t), "local")[0], hearsay.FreshnessCurrent, 1)
		n := newHosts(t, "udp").start(0, hearsay.Config{})
		after(3900 * time.Millisecond)
		wantFreshness(t, n, hearsay.FreshnessPending, 1)
		after(200 * time.Millisecond)
		wantFreshness(t, n, hearsay.FreshnessCurrent, 1)
	})
}

func TestLastSurvivorGetsOut(t *testing.T) {
	testenv.Slow(t)
	followFinding := func(t *testing.T, n *hearsay.Node) {
		_, address, _ := strings.Cut(whyNotCurrent(t, n.Findings).Remedy, "hearsay join ")
		succeed(t, n.Join(t.Context(), address))
	}
	forget := func(t *testing.T, n *hearsay.Node) {
		succeed(t, n.Forget("n1"))
		succeed(t, n.Forget("n2"))
	}
	for name, test := range map[string]struct {
		restarts        bool
		startAloneAfter time.Duration
		getOut          func(*testing.T, *hearsay.Node)
	}{
		"join":                   {getOut: followFinding},
		"join after a restart":   {restarts: true, getOut: followFinding},
		"forget":                 {getOut: forget},
		"forget after a restart": {restarts: true, getOut: forget},
		"StartAloneAfter":        {true, beyondTimers + time.Second, func(*testing.T, *hearsay.Node) {}},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				h := newHosts(t, "udp")
				config := hearsay.Config{StateFile: filepath.Join(t.TempDir(), "state"), StartAloneAfter: test.startAloneAfter}
				n, second, third := h.start(0, config), h.start(1, hearsay.Config{}), h.start(2, hearsay.Config{})
				after(15 * time.Second)
				_, _ = second.Close(), third.Close()
				after(beyondTimers)
				wantFreshness(t, n, hearsay.FreshnessStale, 3)
				if test.restarts {
					_ = n.Close()
					n = h.start(0, config)
					after(beyondTimers)
					wantFreshness(t, n, hearsay.FreshnessPending, 1)
				}
				test.getOut(t, n)
				after(3 * time.Second)
				wantFreshness(t, n, hearsay.FreshnessCurrent, 1)
				_, err := n.WaitConverged(testenv.Context(t))
				succeed(t, err)

				_ = n.Close()
				n = h.start(0, config)
				after(10 * time.Second)
				wantFreshness(t, n, hearsay.FreshnessCurrent, 1)
			})
		})
	}
}

func TestLastSurvivorGetsOutWhileItDelaysItsReturn(t *testing.T) {
	withPatients(t, 3, func(p *patients) {
		n := p.nodes[0]
		p.split(1)
		after(12 * time.Second)
		p.network.Heal()
		await(p, n, "its death", hasStatus(n.ID(), hearsay.StatusDead))
		after(2 * time.Second)
		_, _ = p.nodes[1].Close(), p.nodes[2].Close()
		after(time.Minute)
		succeed(p.T, n.Join(p.Context(), n.LocalAddr().String()))
		after(8 * time.Second)
		wantFreshness(p.T, n, hearsay.FreshnessCurrent, 1)
	})
}
