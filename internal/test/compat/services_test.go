//go:build unix

package compat

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
)

// checkedService has a longer name than all others, so it keeps its room in the record only because it came first.
const checkedService = "storefront-with-a-check"

// testChangedServices lets an agent of today start with a check that has not passed, and change its services. A
// released agent follows.
func testChangedServices(c *cluster, released, today version) {
	old := c.start("n1", released, today, anyPort)
	c.flags = []string{"-health-check", "job=ttl:24h", "-health-check", "shop@" + checkedService + "=ttl:24h", "-set", "services=old=81"}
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
	requireOffered := func(want bool, command ...string) {
		changing.operate(command...)
		m := shown()
		_, hasOther := m.Service("http")
		if _, has := m.Service(checkedService); has != want || !hasOther || !m.Available() {
			c.t.Errorf("after %v, %v shows %+v", command[:2], old, m)
		}
	}
	hundred := []string{"service", "set"}
	for i := range 100 {
		hundred = append(hundred, fmt.Sprintf("backend-%d=%d", i, 8000+i))
	}
	requireOffered(false, "service", "set", checkedService+"=82")
	requireOffered(true, "renew", "shop")
	requireOffered(true, hundred...)
	requireOffered(false, "renew", "shop", "-fail")
	requireOffered(true, "renew", "shop", "-warn")

	c.flags = nil
	late := c.startAgent("n3", today, today, "seeds="+old.bound(c.network), c.network+".listen="+anyPort)
	late.operate("wait", "-members", "3")
	if m, _ := late.status().View.Get("n2"); len(m.Services) != 102 {
		c.t.Errorf("after a join through %v, there are %d services", old, len(m.Services))
	}
	late.leave()
	changing.leave()
	old.leave()
}
