//go:build unix

package compat

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// isFull reports whether "make compat" runs the tests. Other runs have only the agents' files and a few clusters.
func isFull() bool { return os.Getenv("COMPAT_FULL") != "" }

// TestMixedClusters runs processes of the previous release in clusters with those of today.
func TestMixedClusters(t *testing.T) {
	testenv.Long(t)
	released, today := buildPrevious(t), build(t, "today", "../../..")
	// The clusters mostly wait, so many run at once. t.Parallel would run one for each core.
	var clusters sync.WaitGroup
	defer clusters.Wait()
	slots := make(chan struct{}, slotsPerCore*runtime.GOMAXPROCS(0))
	for _, s := range scenarios(t) {
		for _, network := range s.networks {
			for range s.slots() {
				slots <- struct{}{}
			}
			clusters.Go(func() {
				t.Run(s.name+"/"+network, func(t *testing.T) { s.test(newCluster(t, released, network), released, today) })
				for range s.slots() {
					<-slots
				}
			})
		}
	}
}

// slotsPerCore limits the clusters of "make compat" that run at once. All together would starve each other, and lose their leases.
const slotsPerCore = 10

// slots returns the part of the machine that a cluster gets to itself. Those whose shards are on a quorum compute most.
func (s scenario) slots() int {
	switch kind, _, _ := strings.Cut(s.name, "-"); {
	case !isFull():
		return 0
	case kind == "app":
		return 4
	case kind == "map" || kind == "notes":
		return 2
	}
	return 1
}

type clusterTest func(c *cluster, released, today version)

// scenario is a test that runs in one cluster for each network.
type scenario struct {
	name     string
	networks []string
	test     clusterTest
}

func scenarios(t *testing.T) (list []scenario) {
	udp := []string{"udp"}
	for _, r := range releasesWith(t, agentFolder) {
		list = append(list, scenario{"files-" + string(r), udp, testAgentFiles(r)})
	}
	if !isFull() {
		return append(list,
			scenario{"agents", udp, testAgentUpgrade},
			scenario{"locks-topics", []string{"tcp"}, testLocksAndTopics},
			scenario{"map", udp, testMapUpgrade},
			scenario{"app", []string{"quic"}, testServiceUpgrade})
	}
	return append(list,
		scenario{"app", networks, testServiceUpgrade},
		scenario{"app-at-once", udp, testServiceAtOnce},
		scenario{"app-new-hosts", udp, testServiceOnNewHosts},
		scenario{"app-jobs", udp, testJobsOfToday},
		scenario{"map", udp, testMapUpgrade},
		scenario{"map-of-today", udp, testMapOfToday},
		scenario{"map-at-once", udp, testMapAtOnce},
		scenario{"map-beside", udp, testMapBesideRelease},
		scenario{"notes-switch-in-steps", udp, switchInSteps("-disk")},
		scenario{"notes-switch-in-memory", udp, switchInSteps()},
		scenario{"notes-switch-after-stop", udp, switchAtOnce((*cacheCluster).stopAll)},
		scenario{"notes-switch-after-crash", udp, switchAtOnce((*cacheCluster).killAll)},
		scenario{"notes-early-none", udp, testUpgradeWithoutQuorum},
		scenario{"notes-early-gossip", udp, earlyUpgrade("gossip")},
		scenario{"notes-early-both", udp, earlyUpgrade("both")},
		scenario{"notes-early-paused", udp, testEarlyUpgradeBesidePausedMember},
		scenario{"notes-cache", udp, testCacheUpgrade},
		scenario{"notes-copies", udp, upgradeWithCrashes("-copies", "2")},
		scenario{"notes-copies-unset", udp, upgradeWithCrashes()},
		scenario{"notes-copies-unset-on-disk", udp, upgradeWithCrashes("-disk")},
		scenario{"notes-http", []string{"udp", "tcp"}, testForwardingUpgrade},
		scenario{"notes-https", udp, testUpgradeFromHTTPS},
		scenario{"notes-gateway", udp, testGatewayUpgrade},
		scenario{"agents-owners", udp, testOwnersUpgrade},
		scenario{"agents-switch", udp, testSwitchOfAgents},
		scenario{"agents", networks, testAgentUpgrade},
		scenario{"services", udp, testChangedServices},
		scenario{"kv", networks, testStateUpgrade},
		scenario{"kv-mixed", udp, testMixedState},
		scenario{"locks-topics", networks, testLocksAndTopics},
		scenario{"calls", networks, testCalls},
		scenario{"restarts", networks, testRollingRestarts},
		scenario{"bridge-both", udp, bridgeUpgrade("both")},
		scenario{"bridge-alone", udp, bridgeUpgrade("alone")})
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
func newCluster(t *testing.T, released version, network string) *cluster {
	t.Helper()
	folder, err := os.MkdirTemp("", "hearsay") // the path of a socket must be short
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	c := &cluster{t: t, folder: folder, network: network, agents: make(map[string]*agent)}
	must(t, os.WriteFile(c.file(), readFile(t, previous.path(filesFolder, network+".yaml")), 0o600))
	command, certs := released.program("hearsay"), filepath.Join(folder, "certs")
	run(t, command, "keygen", "-file", filepath.Join(folder, "keys"))
	run(t, command, "cert", "ca", "-cluster", clusterName, "-dir", certs)
	for _, id := range append(slices.Clone(nodeIDs), "n5") { // n5 runs in the process of a test
		run(t, command, "cert", "node", "-cluster", clusterName, "-dir", certs, "-id", id)
	}
	return c
}

// file returns the configuration file of all nodes.
func (c *cluster) file() string { return filepath.Join(c.folder, "node.yaml") }
