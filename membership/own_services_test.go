package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

func TestInvalidPartsOfAServiceListAreIgnored(t *testing.T) {
	c := formed(t, 5701, 2, nil)
	owner, valid := c.nodes[1], hearsayv1.Service{Name: "b", Port: 1, Health: 99}
	encode := func(services ...hearsayv1.Service) []byte {
		return (&hearsayv1.ServiceList{Services: services}).AppendTo(nil)
	}
	mixed := []hearsayv1.Service{
		{Port: 1}, valid, valid, {Name: "a", Port: 1}, {Name: "c"}, {Name: "d", Port: 1, IP: []byte{1}}, {Name: strings.Repeat("e", 65), Port: 1},
	}
	for _, test := range []struct {
		value []byte
		want  int
	}{{encode(mixed...), 1}, {[]byte{0xff}, 0}, {encode(slices.Repeat([]hearsayv1.Service{valid}, records.MaxServices+1)...), 0}} {
		if err := owner.WriteState(c.now, []state.Change{{Slot: records.ServiceListSlot, Value: test.value}}); err != nil {
			t.Fatal(err)
		}
		c.step(owner)
		c.run(2*time.Second, nil)
		if m, _ := c.nodes[0].View().Get(owner.cfg.ID); len(m.Services) != test.want || m.ServiceHealth != nil {
			t.Errorf("%d bytes give %+v", len(test.value), m)
		}
	}
}

func TestServicesLeaveRoomForTheFeatures(t *testing.T) {
	for length := 1; length <= records.MaxServiceNameBytes; length++ {
		cfg := newCluster(t, 5702).config(0).withDefaults()
		cfg.Services = map[string]string{strings.Repeat("a", length): "80"}
		for i := range 7 {
			cfg.Services[fmt.Sprint("backend-web-", i)] = "8080"
		}
		cfg.chooseRecordedServices()
		part, limit := ownerPartOf(&cfg, hearsayv1.NodeStatusUp), records.MaxOwnerBytes(cfg.ID)
		hasAll := len(part.Services) == len(cfg.Services)
		if part.Size() > limit || part.Features == 0 || hasAll == (part.Features&records.FeatureMoreServices != 0) {
			t.Errorf("with a name of %d bytes: %+v", length, part)
		}
	}
}

// A seed that restarts does not join: the cluster finds it, and it does not wait for other state.
func TestViewIsPendingUntilServiceListsHaveArrived(t *testing.T) {
	for seed := range uint64(10) { // in some, the node stops asking for the list for a while
		testLateServiceList(t, 5703+seed)
	}
}

func testLateServiceList(t *testing.T, seed uint64) {
	for name, seeds := range map[string][]netip.AddrPort{"joins": {addressOf(1)}, "is found": nil} {
		c, services := formed(t, seed, 3, nil), map[string]string{}
		for i := range 100 {
			services[fmt.Sprint("backend-", i)] = "80"
		}
		owner := c.nodes[1]
		if err := owner.UpdateServices(c.now, services); err != nil {
			t.Fatal(err)
		}
		c.step(owner)
		c.run(2*time.Second, nil)
		c.crash(c.nodes[0])
		arrivesAt := c.now.Add(20 * time.Second)
		c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) {
			if to == addressOf(0) && c.now < arrivesAt {
				env.State = nil
			}
		}
		n := c.start(c.config(0), seeds...)
		c.within(maxStatePeriods*time.Second, "the view is current", func() bool { return n.View().Freshness == FreshnessCurrent })
		if m, _ := n.View().Get(owner.cfg.ID); len(m.Services) != len(services) {
			t.Errorf("a node that %s is current with %d services", name, len(m.Services))
		}
	}
}
