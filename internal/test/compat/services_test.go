//go:build unix

package compat

import "github.com/hearsay-gossip/hearsay"

// testChangedServices lets an agent of today start with a check that has not passed, and change its services. A
// released agent follows.
func testChangedServices(c *cluster, released, today version) {
	old := c.start("n1", released, today, anyPort)
	c.flags = []string{"-health-check", "job=ttl:24h", "-set", "services=old=81"}
	changing := c.startAgent("n2", today, today, "seeds="+old.bound(c.network), c.network+".listen="+anyPort)
	shown := func() hearsay.Member {
		changing.operate("wait", "-members", "2")
		m, _ := old.status().View.Get("n2")
		return m
	}
	if m := shown(); m.Health != hearsay.HealthUnhealthy {
		c.t.Errorf("before its check has passed, %v shows %+v", old, m)
	}
	changing.operate("renew", "job")
	changing.operate("service", "set", "http=80")
	changing.operate("service", "unset", "old")
	if m := shown(); !m.Available() || len(m.Services) != 1 || m.Services[0].Name != "http" {
		c.t.Errorf("%v shows %+v", old, m)
	}
	changing.leave()
	old.leave()
}
