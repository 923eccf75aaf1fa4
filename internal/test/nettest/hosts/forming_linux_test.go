package hosts

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Three agents form a cluster, whatever their hosts look like. Each one advertises an address
// at which the others reach it.
func TestClusterForms(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	secondJoinsFirst := func(c *cluster, n int) string { return []string{"", c.join(c.lab.hosts[0]), c.join(c.lab.hosts[0])}[n] }
	allSeeds := func(c *cluster, _ int) string { return c.joinByName(c.lab.hosts...) }
	for _, situation := range []struct {
		name       string
		interfaces []nic
		// seeds returns the flags for the seeds of a host.
		seeds func(c *cluster, n int) string
		// prepare changes the hosts before the agents start. It may be nil.
		prepare func(*lab)
		// The others may see the first node as dead once, until it has found its address.
		firstMayDie bool
	}{
		{name: "own name is 127.0.1.1", interfaces: []nic{lan4}, seeds: allSeeds},
		{name: "own name has both families", interfaces: []nic{lanBoth}, seeds: allSeeds, prepare: func(l *lab) {
			for _, h := range l.hosts {
				h.ownNames = h.addresses
			}
		}},
		{name: "first interface has the same address on all hosts", interfaces: []nic{virtualBoxNAT, lan4}, seeds: secondJoinsFirst, firstMayDie: true},
		{name: "path with a small MTU", interfaces: []nic{lan4}, seeds: secondJoinsFirst, prepare: func(l *lab) { l.hosts[1].limitPath(1280) }},
		{name: "firewall accepts only answers", interfaces: []nic{lan4}, seeds: secondJoinsFirst, prepare: func(l *lab) { l.hosts[2].allowOnlyAnswers() }},
	} {
		t.Run(situation.name, func(t *testing.T) {
			t.Parallel()
			onEachTransport(t, 3, situation.interfaces, func(c *cluster) {
				if situation.prepare != nil {
					situation.prepare(c.lab)
				}
				var all []*agent
				for n, h := range c.lab.hosts {
					all = append(all, c.start(h, situation.seeds(c, n)))
				}
				agentsStayUp(c.t, all...)
				for _, a := range all {
					wantAddress(c.t, a, all...)
					deaths := a.doubts(0, hearsay.StatusDead)
					if len(deaths) > 1 || len(deaths) == 1 && !situation.firstMayDie {
						c.t.Errorf("%s has reported %v", a.id, deaths)
					}
				}
			})
		})
	}
}

// An agent starts before its interface has an address.
func TestAddressComesLate(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 3, []nic{lanLater}, func(c *cluster) {
		hosts := c.lab.hosts
		all := []*agent{c.start(hosts[0], "")}
		all[0].await("that it has joined", all[0].hasJoined)
		for n, h := range hosts {
			h.move(netip.AddrFrom4([4]byte{10, 77, 0, byte(n + 1)}))
		}
		all = append(all, c.start(hosts[1], c.join(hosts[0])), c.start(hosts[2], c.join(hosts[0])))
		agentsStayUp(c.t, all...)
		wantAddress(c.t, all[0], all...)
	})
}

// The address of a running agent changes.
func TestAddressChanges(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 4, []nic{lan4}, func(c *cluster) {
		all := c.startAll(c.lab.hosts...)
		c.lab.hosts[3].move(netip.MustParseAddr("10.77.0.99"))
		all[0].await("the new address of n4", func() bool { return advertises(all[0], all[3]) })
		agentsStayUp(c.t, all...)
		wantAddress(c.t, all[3], all...)
	})
}

// quiet is a time in which a member with a wrong address changes its status several times.
const quiet = 20 * probeInterval

// agentsStayUp waits until all agents have seen each other as up for some time, without a
// change.
func agentsStayUp(t *testing.T, all ...*agent) {
	t.Helper()
	deadline := testenv.Deadline()
	for {
		agentsAgree(t, all...)
		var before []int
		for _, a := range all {
			before = append(before, a.changeCount())
		}
		<-time.After(quiet)
		isQuiet := true
		for i, a := range all {
			isQuiet = isQuiet && a.changeCount() == before[i]
		}
		if isQuiet {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("members change their status again and again: %s", all[0].lastLines())
		}
	}
}

// advertises reports whether a sees an address of the LAN as that of other. Call it within
// await.
func advertises(a, other *agent) bool {
	m, ok := a.view.Get(other.id)
	if !ok || len(m.Endpoints) == 0 {
		return false
	}
	for _, endpoint := range m.Endpoints {
		for _, address := range other.host.addresses {
			if endpoint.Address.Addr() == address {
				return true
			}
		}
	}
	return false
}

// wantAddress fails the test if an agent sees a wrong address of a member.
func wantAddress(t *testing.T, a *agent, members ...*agent) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, other := range members {
		if m, _ := a.view.Get(other.id); !advertises(a, other) {
			t.Errorf("%s has %v as the address of %s, want %v", a.id, m.Endpoints, other.id, other.host.addresses)
		}
	}
}

// The interface of a host sends only 1 Mbit/s and loses packets that exceed it, like that of a
// pod with a limited bandwidth. Replicated state of 200 KB, which needs several seconds, arrives, and
// no member dies. Over QUIC, the host sends it to both members, and little of it twice.
func TestLimitedRate(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	onEachTransport(t, 3, []nic{lan4}, func(c *cluster) {
		c.lab.hosts[0].limitRate("1mbit")
		all := c.startAll(c.lab.hosts...)
		const parts, size = 4, 50_000
		text := strings.Repeat("x", size)
		for i := range parts {
			c.must(all[0].admin.SetMetadata(c.t.Context(), admin.MetadataChange{Labels: map[string]*string{fmt.Sprint("part", i): &text}}))
		}
		for _, a := range all {
			a.awaitMetadata("the text of n1", func(all []admin.Metadata) bool {
				return slices.ContainsFunc(all, func(m admin.Metadata) bool {
					return m.ID == "n1" && m.Labels["part0"] == text && m.Labels[fmt.Sprint("part", parts-1)] == text
				})
			})
		}
		agentsStayUp(c.t, all...)
		for _, a := range all {
			wantNoStatusSince(c.t, a, 0, hearsay.StatusDead)
		}
		if c.transport == "udp" {
			return // without flow control, the interface loses much of what the host sends
		}
		sent, content := *all[0].transportStats().SentBytes, uint64(2*parts*size)
		c.t.Logf("%d KB sent for %d KB", sent/1000, content/1000)
		if sent > 2*content {
			c.t.Errorf("n1 has sent %d bytes for %d", sent, content)
		}
	})
}
