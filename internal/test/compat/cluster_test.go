//go:build unix

package compat

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// TestMixedClusters runs processes of each release in clusters with those of today.
func TestMixedClusters(t *testing.T) {
	testenv.Long(t)
	versions := make(map[release]version)
	for _, r := range releases(t) {
		versions[r] = r.build(t)
	}
	today := buildToday(t)
	// The clusters mostly wait, so all run at once. t.Parallel would run one for each core.
	var clusters sync.WaitGroup
	defer clusters.Wait()
	for r, released := range versions {
		start := func(name, network string, test func(c *cluster, released, today version)) {
			clusters.Go(func() {
				t.Run(string(r)+"/"+name+"/"+network, func(t *testing.T) { test(newCluster(t, r, released, network), released, today) })
			})
		}
		calls := testCallsOfFirstRelease
		if r != firstRelease {
			calls = testCalls
			// The cache of the first release has no package sharded, and loses its entries in an upgrade.
			start("cache", "udp", testCacheUpgrade)
			start("copies", "udp", testUpgradeWithCopies)
			for _, network := range networks {
				start("restarts", network, testRollingRestarts)
			}
		}
		start("kv", "udp", testKVUpgrade)
		start("dense", "udp", testDenseState)
		start("services", "udp", testChangedServices)
		for _, network := range networks {
			start("agents", network, testAgentUpgrade)
			start("calls", network, calls)
		}
	}
}

// nodeIDs are the nodes that have a certificate.
var nodeIDs = []string{"n1", "n2", "n3", "n4"}

// settingsOf returns the settings of a node. Failure detection is as patient as it can be with the
// usual interval, so that a machine that stalls causes no death.
func settingsOf(id string, more ...string) []string {
	return append([]string{"node_id=" + id, "probe_interval=1s", "pause_tolerance=100s"}, more...)
}

// cluster has the files of some nodes, and the running agents.
type cluster struct {
	t       *testing.T
	folder  string
	network string
	agents  map[string]*agent
	// flags are for the agents that start next.
	flags []string
}

// newCluster creates the files of a cluster with a released version.
func newCluster(t *testing.T, r release, released version, network string) *cluster {
	t.Helper()
	folder, err := os.MkdirTemp("", "hearsay") // the path of a socket must be short
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	c := &cluster{t, folder, network, make(map[string]*agent), nil}
	must(t, os.WriteFile(c.file(), readFile(t, r.path(filesFolder, network+".yaml")), 0o600))
	command, certs := released.program("hearsay"), filepath.Join(folder, "certs")
	run(t, command, "keygen", "-file", filepath.Join(folder, "keys"))
	run(t, command, "cert", "ca", "-cluster", clusterName, "-dir", certs)
	for _, id := range nodeIDs {
		run(t, command, "cert", "node", "-cluster", clusterName, "-dir", certs, "-id", id)
	}
	return c
}

// file returns the configuration file of all nodes.
func (c *cluster) file() string { return filepath.Join(c.folder, "node.yaml") }
