//go:build unix

package compat

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/admin"
)

// testAgentUpgrade starts a cluster of a released version, replaces one agent after the other by
// today's version, and then goes back. After each step, all members must have the same view and
// show the same state. The commands that check an agent are of the other version.
func testAgentUpgrade(c *cluster, released, today version) {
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
}

// testReleaseBesideTCP has a released agent in a cluster whose other members also have TCP, in either order. First they join
// through it, and then it joins through them.
func testReleaseBesideTCP(c *cluster, released, today version) {
	c.start("n1", released, today, anyPort)
	for i, order := range [][2]string{{"tcp", c.network}, {c.network, "tcp"}} {
		id, certs := nodeIDs[1+i], filepath.Join(c.folder, "certs")
		c.flags = nil
		for _, setting := range []string{
			"transport=" + order[0], "additional_transports=" + order[1], "tcp.listen=" + anyPort, "tcp.ca_file=" + filepath.Join(certs, "ca.pem"),
			"tcp.cert_file=" + filepath.Join(certs, id+".pem"), "tcp.key_file=" + filepath.Join(certs, id+".key"),
		} {
			c.flags = append(c.flags, "-set", setting)
		}
		c.start(id, today, released, anyPort)
	}
	c.check()
	c.flags = nil
	c.replace("n1", released, today)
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
