//go:build unix

package compat

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// This file follows "Switch from the gossip lease" in CHANGELOG.md with agents.

// ownedKeys is the number of keys for which the tests ask.
const ownedKeys = 20

// testOwnersUpgrade upgrades agents that have a placement and no quorum. Each key must keep its owner. An agent that lacks the upgrade
// step must say that it holds nothing.
func testOwnersUpgrade(c *cluster, released, today version) {
	c.flags = []string{"-placement", "shards=16"}
	for _, id := range cacheIDs {
		c.start(id, released, today, anyPort)
	}
	owners := c.awaitOwners()
	requireSameOwners := func() {
		if now := c.awaitOwners(); !slices.Equal(now, owners) {
			c.t.Fatalf("the owners are %v, and were %v", now, owners)
		}
	}
	c.replace("n1", today, released)
	requireSameOwners()
	c.agents["n1"].awaitFinding("lease_without_quorum")
	c.agents["n1"].requireNoLeases()

	c.flags = []string{"-placement", "shards=16,owners_only=true"}
	for _, id := range cacheIDs {
		c.replace(id, today, released)
		requireSameOwners()
	}
	if findings := c.agents["n1"].findings(); strings.Contains(findings, "lease_without_quorum") {
		c.t.Errorf("after the upgrade step, the findings are %s", findings)
	}
}

// testSwitchOfAgents switches agents to the quorum, and upgrades them. At each stage with the gossip lease, one is upgraded too early.
func testSwitchOfAgents(c *cluster, released, today version) {
	replace := func(id string, own, other version, flags ...string) {
		c.flags = append(flags, "-placement", "shards=16", "-set", "agent.quorum.expect=3", "-set", "agent.quorum.dir="+filepath.Join(c.folder, id+".data"))
		c.replace(id, own, other)
	}
	c.flags = []string{"-placement", "shards=16"}
	for _, id := range cacheIDs {
		c.start(id, released, today, anyPort)
	}
	for _, stage := range []string{"gossip", "both"} {
		for _, id := range cacheIDs {
			replace(id, released, today, "-set", "agent.quorum.shards="+stage)
		}
		c.awaitHolders()
		replace("n1", today, released)
		c.agents["n1"].awaitFinding("gossip_lease")
		c.awaitHolders() // the others take all shards
		c.agents["n1"].requireNoLeases()
		replace("n1", released, today, "-set", "agent.quorum.shards="+stage)
	}
	for _, step := range []struct{ own, other version }{{released, today}, {today, released}} {
		for _, id := range cacheIDs {
			replace(id, step.own, step.other)
			c.awaitHolders()
		}
	}
}

// ownerships returns an agent's answer for each key.
func (a *agent) ownerships() (all []admin.Ownership) {
	for key := range ownedKeys {
		o, err := a.client.Owners(testenv.Context(a.t), "", fmt.Append(nil, key))
		must(a.t, err)
		all = append(all, o)
	}
	return all
}

// awaitOwners waits until all agents name the same owners, among which is each agent. It returns the owner of each key.
func (c *cluster) awaitOwners() (owners []string) {
	testenv.Eventually(c.t, "the same owners at all agents", func() bool {
		var answers [][]string
		for _, a := range c.agents {
			owners = nil
			for _, o := range a.ownerships() {
				for _, m := range o.Owners {
					owners = append(owners, m.ID)
				}
			}
			answers = append(answers, owners)
		}
		isEachAnOwner := slices.Equal(slices.Compact(slices.Sorted(slices.Values(owners))), slices.Sorted(maps.Keys(c.agents)))
		return isEachAnOwner && len(slices.CompactFunc(answers, slices.Equal)) == 1
	})
	return owners
}

// awaitHolders waits until each key has exactly one leaseholder.
func (c *cluster) awaitHolders() {
	testenv.Eventually(c.t, "one leaseholder for each key", func() bool {
		var holders [ownedKeys]int
		for _, a := range c.agents {
			for key, o := range a.ownerships() {
				if o.Holds {
					holders[key]++
				}
			}
		}
		return slices.Min(holders[:]) == 1 && slices.Max(holders[:]) == 1
	})
}

func (a *agent) requireNoLeases() {
	for key, o := range a.ownerships() {
		if o.Holds {
			a.t.Fatalf("%v holds the key %d", a, key)
		}
	}
}

// findings returns the output of the other version's "hearsay doctor", which fails if it has findings.
func (a *agent) findings() string {
	output, err := a.try("doctor", "-json")
	return fmt.Sprint(string(output), err)
}

func (a *agent) awaitFinding(kind string) {
	testenv.Eventually(a.t, "the finding "+kind+" of "+a.name, func() bool { return strings.Contains(a.findings(), `"`+kind+`"`) })
}
