package hosts

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// The cluster changes its transport in three rolling restarts, as docs/operate/networks.md describes.
// No member becomes suspect, and the replicated state is kept.
func TestClusterMovesFromUDPToQUIC(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, "udp", "lab", newLab(t, 4, lan4))
	all := c.startAll(c.lab.hosts...)
	for _, step := range []struct {
		transport     string
		additional    []string
		seedTransport string
	}{
		{"udp", []string{"quic"}, "udp"},
		{"quic", []string{"udp"}, "udp"},
		{"quic", nil, "quic"},
	} {
		c.transport, c.additional, c.seedTransport = step.transport, step.additional, step.seedTransport
		c.restartEach(all)
		// A joining node contacts its seeds with both transports in turn. A datagram of
		// the other transport is malformed, so that cause is not checked.
		wantNoDrops(t, all, transport.DropUnauthenticated, transport.DropReplayed, transport.DropWrongCluster)
	}
}

// A plaintext cluster begins to encrypt in three rolling restarts, as docs/operate/networks.md
// describes.
func TestClusterMovesFromPlaintextToEncryptedUDP(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, "udp", "lab", newLab(t, 4, lan4))
	c.udpKeys = "insecure: true"
	all := c.startAll(c.lab.hosts...)
	for _, step := range []string{"key_file: keys\n  plaintext: send", "key_file: keys\n  plaintext: accept", "key_file: keys"} {
		c.udpKeys = step
		c.restartEach(all)
		wantNoDrops(t, all, transport.DropUnauthenticated, transport.DropReplayed, transport.DropWrongCluster)
	}
}

// restartEach restarts one node after the other with the current configuration. It fails
// the test if a node becomes suspect or if state is lost.
func (c *cluster) restartEach(all []*agent) {
	c.t.Helper()
	for i, a := range all {
		a.leave()
		all[i] = c.start(c.lab.hosts[i])
		all[i].await("that it has joined", all[i].hasJoined)
	}
	agentsAgree(c.t, all...)
	for _, a := range all {
		wantNoStatusSince(c.t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
		a.awaitNames(all)
	}
}

// The nodes prefer QUIC, but a firewall drops its packets at one host. All members stay up
// by UDP, and every node logs a warning.
func TestClosedPortOfPreferredTransport(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, "quic", "lab", newLab(t, 4, lan4))
	c.additional, c.seedTransport = []string{"udp"}, "udp"
	c.lab.hosts[3].closePort(ports["quic"])
	all := c.startAll(c.lab.hosts...)
	wantNoStatusFor(t, all, 4*pauseTolerance, hearsay.StatusDead, hearsay.StatusSuspect)
	agentsAgree(t, all...)
	for _, a := range all {
		a.await("the closed port in its log", func() bool {
			return a.logCount("preferred network") > 0
		})
		a.awaitNames(all)
	}
	all[3].leave()
	for _, a := range all[:3] {
		a.await("n4 as removed", func() bool { return a.lastStatus("n4") == hearsay.StatusRemoved })
	}
}

// awaitNames waits until the agent has the replicated state of all members.
func (a *agent) awaitNames(all []*agent) {
	a.t.Helper()
	a.awaitMetadata("the state of all members", func(published []admin.Metadata) bool {
		return !slices.ContainsFunc(all, func(other *agent) bool {
			return !slices.ContainsFunc(published, func(m admin.Metadata) bool { return m.ID == other.id && m.Labels["name"] == other.id })
		})
	})
}

// awaitMetadata waits until condition reports true for the metadata that the agent has. No
// event reports a change of it, so awaitMetadata asks for it repeatedly.
func (a *agent) awaitMetadata(description string, condition func([]admin.Metadata) bool) {
	a.t.Helper()
	deadline, retry := time.After(testenv.Hung), time.NewTicker(20*time.Millisecond)
	defer retry.Stop()
	for {
		all, err := a.admin.Metadata(a.t.Context())
		if err != nil {
			a.t.Fatalf("%s: %v\n%s", a.id, err, a.lastLines())
		}
		if condition(all) {
			return
		}
		select {
		case <-retry.C:
		case <-deadline:
			a.t.Fatalf("%s does not have %s\n%s", a.id, description, a.lastLines())
		}
	}
}
