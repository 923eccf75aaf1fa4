//go:build unix

package compat

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/admin"
)

// testAgentUpgrade starts a cluster of a released version, replaces one agent after the other by
// today's version, and then goes back. Before that, an upgrade of two agents is rolled back. After each step, all members must have the same view and
// show the same state. The commands that check an agent are of the other version.
func testAgentUpgrade(c *cluster, released, today version) {
	for _, id := range nodeIDs {
		c.start(id, released, today, anyPort)
	}
	c.check()
	for _, ids := range [][]string{nodeIDs[:2], nodeIDs} {
		for _, id := range ids {
			c.replace(id, today, released)
		}
		for _, id := range ids {
			c.replace(id, released, today)
		}
	}
}

// start starts an agent, waits until it has joined, and publishes its version as state.
func (c *cluster) start(id string, own, other version, listen string) *agent {
	c.t.Helper()
	var seeds []string
	for _, a := range c.agents {
		seeds = append(seeds, a.bound(c.network))
	}
	a := c.startAgent(id, own, other, "seeds="+strings.Join(seeds, ","), c.network+".listen="+listen)
	_, err := a.try("wait", "-members", fmt.Sprint(len(c.agents)+1))
	if err != nil && listen != anyPort && a.hasLostPort() {
		return c.start(id, own, other, anyPort)
	}
	must(c.t, err)
	c.agents[id] = a
	a.operate("state", "set", "version="+own.name)
	go a.watch()
	return a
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
		a.operate("wait", "-members", fmt.Sprint(len(c.agents)))
		a.checkContact(c.network)
	}
	for _, a := range c.agents {
		var members []admin.Metadata
		must(c.t, json.Unmarshal(a.operate("state", "get", "-json"), &members))
		for id, member := range c.agents {
			if !slices.ContainsFunc(members, func(m admin.Metadata) bool { return m.ID == id && m.Version == member.own.name }) {
				c.t.Errorf("%v does not show the state of %v: %+v", a, member, members)
			}
		}
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
}
