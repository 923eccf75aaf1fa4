package hosts

import (
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

func TestLeaveIsSeenByAllMembers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		all[4].leave()
		for _, a := range all[:4] {
			a.await("n5 as removed", func() bool { return a.lastStatus("n5") == hearsay.StatusRemoved })
		}
		agentsAgree(c.t, all[:4]...)
		wantNoDrops(c.t, all[:4], transport.DropUnauthenticated, transport.DropReplayed, transport.DropMalformed, transport.DropWrongCluster, transport.DropRateLimited)
	})
}

// A firewall drops all packets except those to one UDP port.
func TestNodeNeedsOneSocketAndOnePort(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		if c.transport == "tcp" {
			return // it has a socket for each connection: see TestClusterWithoutUDP
		}
		c.lab.allowOnly(ports[c.transport])
		all := c.startAll(c.lab.hosts...)
		for _, a := range all {
			if got := a.socketCount(); got != 1 {
				c.t.Errorf("%s has %d sockets, want 1", a.id, got)
			}
		}
		all[1].kill()
		agentsAgree(c.t, without(all, 1)...)
		all[4].leave()
		agentsAgree(c.t, all[0], all[2], all[3])
	})
}

func TestCrashIsDetected(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		all[2].kill()
		agentsAgree(c.t, without(all, 2)...)
		// The node restarts with the same ID.
		all[2] = c.start(c.lab.hosts[2])
		agentsAgree(c.t, all...)
	})
}

// One host is unplugged, and the interface of another one is down. Both notice it themselves.
func TestDisconnectedHostsAreDetectedAndReturn(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		c.lab.hosts[3].unplug()
		c.lab.hosts[4].setLink("down")
		agentsAgree(c.t, all[:3]...)
		for _, a := range all[3:] {
			a.await("that it is isolated", func() bool { return a.logCount("node isolated") > 0 })
		}
		c.lab.hosts[3].plug()
		c.lab.hosts[4].setLink("up")
		agentsAgree(c.t, all...)
	})
}

// The pause lasts until all others suspect the member, and then for longer than the default
// tolerance. The configured one is the longest possible, so that a late end of the pause is within it.
func TestPauseWithinToleranceIsNotReported(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		c.pauseTolerance = membership.MaxPauseIntervals * probeInterval
		all := c.startAll(c.lab.hosts...)
		stopped := all[1]
		stopped.signal(syscall.SIGSTOP)
		for _, a := range without(all, 1) {
			a.await("n2 as suspect", func() bool { return a.lastStatus("n2") == hearsay.StatusSuspect })
		}
		<-time.After(pauseTolerance)
		stopped.signal(syscall.SIGCONT)
		agentsAgree(c.t, all...)
		for _, a := range all {
			wantNoStatusSince(c.t, a, 0, hearsay.StatusDead)
		}
	})
}

func TestNodeReturnsAfterLongPause(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		all[4].signal(syscall.SIGSTOP)
		agentsAgree(c.t, all[:4]...)
		all[4].signal(syscall.SIGCONT)
		agentsAgree(c.t, all...)
		all[4].await("its own log has the death and its cause", func() bool {
			return all[4].logCount("other members declared this node dead while it did not run") > 0
		})
	})
}

func TestCrashIsDetectedDespitePacketLoss(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		c.lab.loseRandomly(15)
		all := c.startAll(c.lab.hosts...)
		all[3].kill()
		agentsAgree(c.t, without(all, 3)...)
	})
}

// One node cannot reach another one. Indirect probes show that both are alive.
func TestOneWayLossBetweenTwoNodesIsTolerated(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		c.lab.hosts[2].blockTo(c.lab.hosts[3])
		wantNoStatusFor(c.t, all, 4*pauseTolerance, hearsay.StatusDead)
		c.lab.hosts[2].unblockTo(c.lab.hosts[3])
		agentsAgree(c.t, all...)
	})
}

func TestClusterMergesAfterSplit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 5, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		c.lab.split(c.lab.hosts[0], c.lab.hosts[4])
		agentsAgree(c.t, all[0], all[4])
		agentsAgree(c.t, all[1:4]...)
		c.lab.heal()
		agentsAgree(c.t, all...)
	})
}

func TestNodeRestartsAtAnotherAddress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 4, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		moving := c.lab.hosts[3]
		all[3].kill()
		moving.move(netip.MustParseAddr("10.77.0.99"))
		all[3] = c.start(moving)
		agentsAgree(c.t, all...)
	})
}

func TestIPv6IsEnough(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 4, []nic{lan6}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		all[3].kill()
		agentsAgree(c.t, all[:3]...)
	})
}

// Each node of one cluster has a seed in the other cluster.
func TestTwoClustersOnOneNetworkStaySeparate(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 6, []nic{lan4}, func(c *cluster) {
		hosts := c.lab.hosts
		other := newCluster(c.t, c.transport, "other", c.lab)
		if c.transport == "udp" {
			other.dir = c.dir // The keys are the same. Only the cluster name differs.
		}
		var first, second []*agent
		for i := range 3 {
			first = append(first, c.start(hosts[i], c.join(hosts[0], hosts[3])))
			second = append(second, other.start(hosts[3+i], c.join(hosts[3], hosts[0])))
		}
		agentsAgree(c.t, first...)
		agentsAgree(c.t, second...)
		wantNoStatusFor(c.t, append(first, second...), 2*time.Second, hearsay.StatusDead, hearsay.StatusSuspect)
		agentsAgree(c.t, first...)
		agentsAgree(c.t, second...)
		if c.transport == "udp" {
			testenv.Eventually(c.t, "a counted datagram of the other cluster", func() bool { return first[0].dropped(transport.DropWrongCluster) > 0 })
		}
	})
}

func TestRollingRestartReportsNoDeath(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 4, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		for i, a := range all {
			a.leave()
			agentsAgree(c.t, without(all, i)...)
			all[i] = c.start(c.lab.hosts[i])
			agentsAgree(c.t, all...)
		}
		for _, a := range all[1:] {
			wantNoStatusSince(c.t, a, 0, hearsay.StatusDead)
		}
	})
}
