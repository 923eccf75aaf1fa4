//go:build unix

package compat

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// This file follows "Switch from the gossip lease" in CHANGELOG.md with testdata/notes. Its stage "none" runs no quorum. The others
// are those of the three restarts.

// startAtStage starts a release with three copies of each key, and writes all keys.
func startAtStage(c *cluster, released version, stage string, flags ...string) *cacheCluster {
	cache := newNotes(c, append(flags, "-copies", "3", "-stage", stage)...)
	cache.fill(released)
	return cache
}

// setStage sets the stage of the members that start next.
func (c *cacheCluster) setStage(stage string) { c.flags[slices.Index(c.flags, "-stage")+1] = stage }

// switchInSteps returns a test in which a release switches to the quorum in three rolling restarts under load. Two more lead to
// today's code, and back. Each must keep all keys.
func switchInSteps(flags ...string) clusterTest {
	return func(c *cluster, released, today version) {
		cache := startAtStage(c, released, "none", flags...)
		for _, stage := range []string{"gossip", "both", "quorum"} {
			cache.setStage(stage)
			cache.restartInTurn(released)
			cache.awaitAll("/quorum")
		}
		cache.restartInTurn(today)
		cache.restartInTurn(released)
		cache.eachKey(cache.write)
		c.t.Logf("%d writes of each client, and %d appends of all with the status 504", cache.writers[0].writes, cache.doubts.Load())
	}
}

// switchAtOnce returns a test that ends all members of a release without a quorum, and starts today's code with a quorum on their
// stores. At the end, the release opens the stores again.
func switchAtOnce(endAll func(*cacheCluster)) clusterTest {
	return func(c *cluster, released, today version) {
		cache := startAtStage(c, released, "none", "-disk")
		cache.useRoute(forwardedRoute)
		cache.setStage("quorum")
		for _, v := range []version{today, released} {
			endAll(cache)
			cache.restartAll(v)
			cache.eachKey(cache.write)
		}
		cache.eachKey(cache.verify)
	}
}

// testUpgradeWithoutQuorum upgrades a member of a service in memory that has no quorum. It must end, and say why.
func testUpgradeWithoutQuorum(c *cluster, released, today version) {
	cache := startAtStage(c, released, "none")
	address := cache.stopOldest()
	m := cache.launch(cacheIDs[0], today, address)
	cache.underLoad("the end of "+m.name, m.HasEnded)
	if m.ExitCode() == 0 || !strings.Contains(m.Log(), "call quorum.Start first") {
		c.t.Fatalf("%v has ended with the code %d, and must fail with the remedy", m, m.ExitCode())
	}
	cache.start(m.id, released, address)
	cache.eachKey(cache.verify)
}

// earlyUpgrade returns a test that upgrades a member of a service in memory at a stage that still has the gossip lease. The rollout must
// halt there, while the others serve all keys. Its undoing must lose nothing.
func earlyUpgrade(stage string) clusterTest {
	return func(c *cluster, released, today version) {
		cache := startAtStage(c, released, stage)
		cache.awaitAll("/quorum")
		early := cache.launch(cacheIDs[0], today, cache.stopOldest())
		cache.underLoad("the upgrade step from "+early.name, func() bool { return cache.refuses(early, liveRivals) })
		for range 3 {
			cache.eachKey(cache.write)
			if !cache.refuses(early, liveRivals) {
				c.t.Fatalf("%v answers %q", early, early.probe("/readyz"))
			}
		}
		early.terminate()
		cache.underLoad("the end of "+early.name, early.HasEnded)
		early.checkExit()
		cache.start(early.id, released, early.address)
		cache.eachKey(cache.verify)
		cache.eachKey(cache.write)
	}
}

// testEarlyUpgradeBesidePausedMember ignores the readiness, and upgrades two of three members. They have a quorum, and see the last one
// die while it is paused. It may still hold its shards by the gossip lease, so they must take none.
func testEarlyUpgradeBesidePausedMember(c *cluster, released, today version) {
	cache := newNotes(c, "-disk", "-copies", "3", "-stage", "gossip")
	cache.settings = []string{"pause_tolerance=10s"}
	cache.fill(released)
	cache.awaitAll("/quorum")
	var early []*cacheMember
	for _, id := range cacheIDs[:2] {
		m := cache.launch(id, today, cache.stopOldest())
		cache.underLoad("the upgrade step from "+m.name, func() bool { return cache.refuses(m, liveRivals) })
		early = append(early, m)
	}
	paused := cache.ready[0]
	paused.Send(c.t, syscall.SIGSTOP)
	for _, m := range early {
		testenv.Eventually(c.t, "a dead rival at "+m.name, func() bool { return cache.refuses(m, deadRivals) && m.confirms("/quorum") })
	}
	paused.Send(c.t, syscall.SIGCONT)
	for _, m := range early {
		testenv.Eventually(c.t, "a live rival at "+m.name, func() bool { return cache.refuses(m, liveRivals) })
	}
	for _, m := range early {
		m.terminate()
		m.checkExit()
		cache.start(m.id, released, m.address)
	}
	cache.eachKey(cache.verify)
}

// What a member that is upgraded too early gives as the reason why it is not ready.
const (
	liveRivals = "start this member with 0.6 again, and finish the switch to the quorum"
	deadRivals = "dead members may still be running with the gossip lease"
)

// refuses reports whether a member has started, and gives a reason for not being ready. It must not be ready, or ever have held a shard.
func (c *cacheCluster) refuses(m *cacheMember, reason string) bool {
	readiness, holding := m.probe("/readyz"), m.probe("/never-held")
	if m.HasEnded() || strings.HasPrefix(readiness, "200 ") || strings.HasPrefix(holding, "503 ") {
		c.t.Fatalf("beside the gossip lease, %v answers %q for /readyz, and %q for /never-held", m, readiness, holding)
	}
	return strings.Contains(readiness, reason) && strings.Contains(m.Log(), "finding=gossip_lease")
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
	c.killAll()
	for len(c.ready) < len(cacheIDs) {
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

func (c *cacheCluster) killAll() {
	for _, m := range c.ready {
		must(c.t, m.Signal(os.Kill))
		testenv.Receive(c.t, "the end of "+m.name, m.running.Done())
	}
	c.ready = nil
}
