package nodecore

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

// idleDriver drives a node that is alone, keeps no file and has no subscriber.
type idleDriver struct{ Driver }

func (idleDriver) Publish(...membership.Event) {}

// The loop runs beside the callers of Contact, so it can renew the lease right after one of them has read the clocks.
func TestRenewalDuringContactKeepsTheMajority(t *testing.T) {
	m, err := New(Config{Config: membership.Config{
		ID: "a", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1},
		Endpoints: []membership.Endpoint{{Network: "memory", Address: netip.MustParseAddrPort("192.0.2.1:7946")}},
	}}, idleDriver{})
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Coordinator.Join(0); err != nil {
		t.Fatal(err)
	}
	var now membership.Instant
	clocks := func() (membership.Instant, time.Time) { return now, time.Unix(1e9, int64(now)) }
	step := func() {
		now = now.Add(100 * time.Millisecond)
		m.Ticker().Tick(clocks())
		m.Publish(m.Coordinator.Events()...)
	}
	m.Contact(clocks) // turns the lease on
	step()
	if c := m.Contact(clocks); !c.Majority {
		t.Fatalf("a node that is alone has %+v", c)
	}
	before := m.Coordinator.Lease()
	c := m.Contact(func() (membership.Instant, time.Time) {
		defer step()
		return clocks()
	})
	if isRenewed := m.Coordinator.Lease() != before; !isRenewed || !c.Majority || !c.Live {
		t.Errorf("got %+v; the lease was renewed: %t", c, isRenewed)
	}
}
