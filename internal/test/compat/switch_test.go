//go:build unix

package compat

import (
	"cmp"
	"os"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// switchOfDisks returns a test in which a release writes its stores with the gossip lease, and goes through stages of the switch to the
// quorum in rolling restarts under load. Then restart takes the cluster to today's code, and back. Each step must keep all keys.
func switchOfDisks(restart func(*cacheCluster, version), stages ...string) clusterTest {
	return func(c *cluster, released, today version) {
		cache := &cacheCluster{cluster: c, program: "disks", hasAppends: true}
		cache.addWriters()
		cache.setStage("gossip")
		cache.restartAll(released)
		cache.eachKey(cache.write)
		for _, stage := range stages {
			cache.setStage(stage)
			cache.restartInTurn(released)
		}
		cache.setStage("quorum")
		restart(cache, today)
		restart(cache, released)
		cache.eachKey(cache.write)
		c.t.Logf("%d writes of each client, and %d appends of all with the status 504", cache.writers[0].writes, cache.doubts.Load())
	}
}

func (c *cacheCluster) setStage(stage string) {
	c.settings = []string{"labels=stage=" + stage}
}

// restartInTurn replaces one member at a time with a version, under load, and reads all keys.
func (c *cacheCluster) restartInTurn(v version) {
	for _, id := range cacheIDs {
		c.start(id, v, c.stopOldest())
	}
	c.eachKey(c.verify)
}

// restartAll kills all members, so that a version has only their files, and reads all keys from it.
func (c *cacheCluster) restartAll(v version) {
	for _, m := range c.ready {
		must(c.t, m.Signal(os.Kill))
		testenv.Receive(c.t, "the end of "+m.name, m.running.Done())
	}
	for c.ready = nil; len(c.ready) < len(cacheIDs); {
		m := c.launch(cacheIDs[len(c.ready)], v, c.freeAddress())
		started := cmp.Or(c.startedPath, "/started")
		testenv.Eventually(c.t, "the start of "+m.name, func() bool { return m.HasEnded() || m.confirms(started) })
		if !m.HasEnded() {
			c.ready = append(c.ready, m)
		} else if !m.hasLostPort() {
			c.t.Fatalf("%v has ended", m)
		}
	}
	for _, m := range c.ready {
		testenv.Eventually(c.t, m.name+" to be ready", func() bool { return c.isReady(m) && strings.Contains(m.Log(), c.usableLog) })
	}
	c.eachKey(c.verify)
}
