//go:build unix

package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/admin"
)

// releasedVariable and todayVariable are the environment variables with the command hearsay of
// the released version and of today. "make compat" sets them.
const (
	releasedVariable = "COMPAT_RELEASED"
	todayVariable    = "COMPAT_TODAY"
)

// anyPort lets the system choose a port.
const anyPort = "127.0.0.1:0"

// nodeIDs are the members of each cluster.
var nodeIDs = []string{"n1", "n2", "n3", "n4"}

// versions returns both versions, or skips the test.
func versions(t *testing.T) (released, today version) {
	t.Helper()
	released, today = version{"released", os.Getenv(releasedVariable)}, version{"today", os.Getenv(todayVariable)}
	if released.path == "" || today.path == "" {
		t.Skip("make compat runs this test, because it needs the released version")
	}
	return released, today
}

// TestUpgradeAndDowngrade starts a cluster of the released version, replaces one agent after
// the other by today's version, and then goes back. After each step, all members must have the
// same view and show the same state. The commands that check an agent are of the other version.
func TestUpgradeAndDowngrade(t *testing.T) {
	released, today := versions(t)
	for _, network := range []string{"udp", "quic"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, network, released)
			for _, id := range nodeIDs {
				c.start(id, released, today, anyPort)
			}
			c.check()
			for _, id := range nodeIDs {
				c.replace(id, today, released)
			}
			for _, id := range nodeIDs {
				c.replace(id, released, today)
			}
		})
	}
}

// cluster has the running agents and their files.
type cluster struct {
	t       *testing.T
	folder  string
	network string
	agents  map[string]*agent
}

// newCluster creates the files of a cluster with the released version.
func newCluster(t *testing.T, network string, released version) *cluster {
	t.Helper()
	folder, err := os.MkdirTemp("", "hearsay") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	settings, err := os.ReadFile("testdata/files/" + network + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(folder, "node.yaml"), settings, 0o600); err != nil {
		t.Fatal(err)
	}
	released.run(t, "keygen", "-file", filepath.Join(folder, "keys"))
	certs := filepath.Join(folder, "certs")
	released.run(t, "cert", "ca", "-cluster", clusterName, "-dir", certs)
	for _, id := range nodeIDs {
		released.run(t, "cert", "node", "-cluster", clusterName, "-dir", certs, "-id", id)
	}
	return &cluster{t, folder, network, make(map[string]*agent)}
}

// start starts an agent, waits until it has joined, and publishes its version as state.
func (c *cluster) start(id string, own, other version, listen string) {
	c.t.Helper()
	var seeds []string
	for _, a := range c.agents {
		seeds = append(seeds, a.bound(c.network))
	}
	settings := []string{"seeds=" + strings.Join(seeds, ","), c.network + ".listen=" + listen}
	a := startAgent(c.t, c.folder, id, own, other, settings)
	join := []string{"wait", "-members", fmt.Sprint(len(c.agents) + 1)}
	if _, err := a.try(join...); err != nil && a.hasLostPort() {
		c.start(id, own, other, anyPort)
		return
	}
	a.command(join...)
	c.agents[id] = a
	a.command("state", "set", "version="+own.name)
	go a.watch()
}

// replace replaces an agent by one of another version at the same address.
func (c *cluster) replace(id string, own, other version) {
	c.t.Helper()
	listen := c.agents[id].bound(c.network)
	c.agents[id].leave()
	delete(c.agents, id)
	c.start(id, own, other, listen)
	c.check()
}

// check compares the views and the state of all agents.
func (c *cluster) check() {
	c.t.Helper()
	for _, a := range c.agents {
		a.command("wait", "-members", fmt.Sprint(len(c.agents)))
		var members []admin.Metadata
		if err := json.Unmarshal(a.command("state", "get", "-json"), &members); err != nil {
			c.t.Fatal(err)
		}
		for id, member := range c.agents {
			if !slices.ContainsFunc(members, func(m admin.Metadata) bool { return m.ID == id && m.Version == member.own.name }) {
				c.t.Errorf("%v does not show the state of %v: %+v", a, member, members)
			}
		}
		if dead := a.dead.Load(); dead != nil {
			c.t.Errorf("%v has declared members dead that were running: %v", a, *dead)
		}
		a.checkDrops(c.network)
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
}
