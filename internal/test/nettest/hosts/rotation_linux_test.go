package hosts

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// churnUntil starts and stops a node on h repeatedly, so that the other nodes exchange
// updates. It returns when condition reports true for every agent.
func (c *cluster) churnUntil(h *host, all []*agent, condition func(int, *agent) bool) {
	c.t.Helper()
	deadline := testenv.Deadline()
	for isPending := true; isPending; {
		a := c.start(h)
		a.await("that it has joined", a.hasJoined)
		a.leave()
		isPending = false
		for i, member := range all {
			isPending = isPending || !member.holds(func() bool { return condition(i, member) })
		}
		if isPending && time.Now().After(deadline) {
			c.t.Fatalf("not all nodes have reloaded their files\n%s", all[0].lastLines())
		}
	}
}

// The key changes twice while a node joins and leaves repeatedly. No member becomes
// suspect, and no datagram of a member is dropped.
func TestKeyRotationUnderLoad(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, "udp", "lab", newLab(t, 5, lan4))
	hosts := c.lab.hosts
	all := c.startAll(hosts[:4]...)
	keys, err := udp.ReadKeyFile(c.keyFile())
	c.must(err)
	reloads := 0
	reload := func(next ...udp.Key) {
		t.Helper()
		c.must(udp.WriteKeyFile(c.keyFile(), next...))
		reloads++
		c.churnUntil(hosts[4], all, func(_ int, a *agent) bool { return a.logCount("keys reloaded") == reloads })
	}
	older := keys[0]
	for range 2 {
		newer := udp.NewKey()
		reload(older, newer)
		reload(newer, older)
		reload(newer)
		older = newer
	}
	agentsAgree(t, all...)
	for _, a := range all {
		wantNoStatusSince(t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
	}
	wantNoDrops(t, all, transport.DropUnauthenticated, transport.DropReplayed, transport.DropMalformed)
}

// The certificates and their authority are replaced while a node joins and leaves
// repeatedly.
func TestCertificateRotationUnderLoad(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, "quic", "lab", newLab(t, 5, lan4))
	hosts := c.lab.hosts
	all := c.startAll(hosts[:4]...)
	oldCA, newCA := c.ca, c.newAuthority()
	const reloaded = "files reloaded"
	step := func(next func()) {
		t.Helper()
		var before []int
		for _, a := range all {
			before = append(before, a.logged(reloaded))
		}
		next()
		c.churnUntil(hosts[4], all, func(i int, a *agent) bool { return a.logCount(reloaded) > before[i] })
	}
	step(func() { c.trust(oldCA, newCA) })
	step(func() {
		c.ca = newCA
		for _, a := range all {
			c.issue(a.id, newCA)
		}
	})
	step(func() { c.trust(newCA) })
	agentsAgree(t, all...)
	for _, a := range all {
		wantNoStatusSince(t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
	}
	// A node with a certificate of the old authority cannot join.
	c.ca = oldCA
	old := c.start(hosts[4])
	wantNoStatusFor(t, append(all, old), pauseTolerance, hearsay.StatusDead, hearsay.StatusSuspect)
	for _, a := range []*agent{old, all[0]} {
		if a.holds(func() bool { return a.sees("n1", "n2", "n3", "n4", "n5") }) {
			t.Errorf("%s sees a node with a certificate of the old authority as a member", a.id)
		}
	}
}
