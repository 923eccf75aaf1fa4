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

// isFull reports whether "make compat" runs the tests. Other runs leave out the bridge, most clusters under load,
// and most scenarios of the releases since 0.4.
func isFull() bool { return os.Getenv(releasesVariable) != "" }

// TestMixedClusters runs processes of each release in clusters with those of today.
func TestMixedClusters(t *testing.T) {
	testenv.Long(t)
	versions := make(map[release]version)
	for _, r := range releases(t) {
		versions[r] = r.build(t)
	}
	today := buildToday(t)
	// The clusters mostly wait, so many run at once. t.Parallel would run one for each core.
	var clusters sync.WaitGroup
	defer clusters.Wait()
	slots := make(chan struct{}, slotsPerCore*runtime.GOMAXPROCS(0))
	for r, released := range versions {
		for _, s := range r.scenarios() {
			for _, network := range s.networks {
				for range s.slots() {
					slots <- struct{}{}
				}
				clusters.Go(func() {
					t.Run(string(r)+"/"+s.name+"/"+network, func(t *testing.T) { s.test(newCluster(t, r, released, network), released, today) })
					for range s.slots() {
						<-slots
					}
				})
			}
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
	case kind == "map" || kind == "disks":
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

// scenarios returns the tests for the features of a release.
func (r release) scenarios() []scenario {
	networks, udp := r.networks(), []string{"udp"}
	if r.hasQuorum() && !isFull() {
		return r.shortScenarios()
	}
	list := []scenario{{"agents", networks, testAgentUpgrade}, {"services", udp, testChangedServices}, {"outline", udp, testOutline}}
	list = append(list, scenario{"beside-tcp", udp, testReleaseBesideTCP}, scenario{"unfinished-leave", udp, testUnfinishedLeave})
	if r.isEarly() {
		list = append(list, scenario{"kv", udp, testKVUpgrade}, scenario{"dense", udp, testDenseState})
	} else {
		list = append(list, scenario{"kv", networks, testStateUpgrade}, scenario{"files", udp, testAgentFiles}, scenario{"kv-mixed", udp, testMixedState})
	}
	if r == firstRelease { // its cache has no package sharded, and loses its entries in an upgrade
		return append(list, scenario{"calls", networks, testCallsOfFirstRelease})
	}
	list = append(list, scenario{"calls", networks, testCalls})
	if r.isEarly() || isFull() {
		list = append(list,
			scenario{"cache", udp, testCacheUpgrade},
			scenario{"copies", udp, testUpgradeWithCopies},
			scenario{"restarts", networks, testRollingRestarts})
	}
	if !r.isEarly() && isFull() {
		list = append(list, scenario{"bridge-both", udp, bridgeUpgrade("both")}, scenario{"bridge-alone", udp, bridgeUpgrade("alone")})
		list = append(list,
			scenario{"disks-in-steps", udp, switchOfDisks((*cacheCluster).restartInTurn, "gossip", "both", "quorum", "both", "gossip")},
			scenario{"disks-at-once", udp, switchOfDisks((*cacheCluster).restartAll, "quorum", "both", "gossip")})
	}
	if r.hasQuorum() {
		list = append(list,
			scenario{"locks-topics", networks, testLocksAndTopics},
			scenario{"map", networks, testMapUpgrade},
			scenario{"map-of-today", udp, testMapOfToday},
			scenario{"map-beside", udp, testMapBesideRelease},
			scenario{"map-at-once", udp, testMapAtOnce})
	}
	if r.hasApp() {
		list = append(list, scenario{"app", networks, testServiceUpgrade}, scenario{"app-at-once", networks, testServiceAtOnce})
		list = append(list, scenario{"app-jobs", udp, testJobsOfToday})
	}
	return list
}

// shortScenarios returns the tests of a release since 0.4 that also run outside "make compat".
func (r release) shortScenarios() []scenario {
	udp := []string{"udp"}
	list := []scenario{{"files", udp, testAgentFiles}, {"locks-topics", []string{"tcp"}, testLocksAndTopics}, {"map", udp, testMapUpgrade}}
	if r.hasApp() {
		list = append(list, scenario{"app", []string{"quic"}, testServiceUpgrade})
	}
	return list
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
	release release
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
	c := &cluster{t: t, release: r, folder: folder, network: network, agents: make(map[string]*agent)}
	must(t, os.WriteFile(c.file(), readFile(t, r.path(filesFolder, network+".yaml")), 0o600))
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
