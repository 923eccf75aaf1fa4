package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// zoned returns a quiet cluster in which the node i is in the zone i modulo zones. The nodes have measured their
// round trips.
func zoned(t *testing.T, seed uint64, members, zones int, hasPartners bool) *cluster {
	c := newCluster(t, seed)
	c.configure = func(cfg *Config) {
		cfg.Zone, cfg.Partners = fmt.Sprint("zone-", int(cfg.Endpoints[0].Address.Addr().As4()[3])%zones), hasPartners
	}
	c.grow(members)
	c.within(restTime, "all are Up", func() bool { return c.allSee(members, StatusUp) })
	c.run(time.Minute, nil)
	return c
}

// writeBytes lets a node write a value, and returns the condition that all running nodes have it.
func (c *cluster) writeBytes(n *testNode, size int) func() bool {
	c.t.Helper()
	value := make([]byte, size)
	value[0] = byte(n.OwnState().LatestVersion())
	if err := n.WriteState(c.now, []state.Change{{Slot: counterSlot, Value: value}}); err != nil {
		c.t.Fatal(err)
	}
	c.step(n)
	return func() bool {
		for _, other := range c.up() {
			if held := other.StateOf(n.cfg.ID); held == nil || held.ContiguousVersion() != n.OwnState().LatestVersion() {
				return false
			}
		}
		return true
	}
}

// isAcross reports whether an envelope goes to another zone.
func (c *cluster) isAcross(from *testNode, out Outbound) bool {
	to := c.find(out.Target)
	return to != nil && to.cfg.Zone != from.cfg.Zone
}

// countCrossings counts the bytes of values that go to other zones from now on.
func (c *cluster) countCrossings() *int {
	crossed := new(int)
	c.spy = func(from *testNode, out Outbound, _ int) {
		for _, delta := range out.Envelope.State {
			for _, ch := range delta.Changes {
				if c.isAcross(from, out) {
					*crossed += len(ch.GetValue())
				}
			}
		}
	}
	return crossed
}

func (c *cluster) checkNothingWaits() {
	c.t.Helper()
	c.run(time.Duration(retransmitLimit(len(c.nodes))+1)*gossipInterval, nil)
	for _, n := range c.up() {
		if waiting := n.updates.states.Len(); waiting > 0 {
			c.t.Errorf("%d updates wait at %s", waiting, n.cfg.ID)
		}
	}
}

func TestWriteCrossesEachBorderOnce(t *testing.T) {
	for i, row := range []struct {
		members, zones, bytes int
		hasPartners           bool
	}{{30, 3, 1000, false}, {30, 3, 1000, true}, {9, 3, 10_000, false}, {2, 2, 1000, false}, {5, 3, 1000, false}, {maxZones, maxZones, 1000, false}} {
		t.Run(fmt.Sprintf("%+v", row), func(t *testing.T) {
			c := zoned(t, 510+uint64(i), row.members, row.zones, row.hasPartners)
			crossed := c.countCrossings()
			c.within(fetchTime, "all have the write", c.writeBytes(c.nodes[1], row.bytes))
			c.checkNothingWaits()
			if want := (row.zones - 1) * row.bytes; *crossed != want {
				t.Errorf("%d bytes have crossed, want %d", *crossed, want)
			}
		})
	}
}

func TestWriteGoesToAnotherMemberOfAZoneIfOneIsSilent(t *testing.T) {
	c := zoned(t, 520, 12, 3, false)
	n := c.nodes[0]
	c.within(fetchTime, "all have the first write", c.writeBytes(n, 1000))
	c.checkNothingWaits()
	for _, other := range c.nodes {
		if other.key == n.courier.deliveries[0].to {
			c.crash(other)
		}
	}
	c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) { // only the writer helps
		if from := c.nodes[0].table.Lookup(env.Sender); from != n.table.Self() && from.Zone() != c.find(to).cfg.Zone {
			env.State, env.BucketFingerprints = nil, nil
		}
		if env.Sender == n.key && env.Ack != 0 {
			env.State, env.RecordFingerprints = nil, nil
		}
	}
	c.within(2*gossipInterval+fetchTime, "all have the second write", c.writeBytes(n, 1000))
}

func TestWriteReachesAZoneThatTheWriterCannotReach(t *testing.T) {
	c := zoned(t, 521, 12, 3, false)
	n := c.nodes[0]
	c.cut = func(from, to netip.AddrPort) bool {
		a, b := c.find(from), c.find(to)
		return a == n && b.cfg.Zone == "zone-1" || b == n && a.cfg.Zone == "zone-1"
	}
	c.within(repairTime, "all have the write", c.writeBytes(n, 1000))
}

func TestEachWriteOfASeriesArrivesInSpiteOfLoss(t *testing.T) {
	c := zoned(t, 522, 12, 3, false)
	c.cut = func(from, to netip.AddrPort) bool {
		return c.find(from).cfg.Zone != c.find(to).cfg.Zone && c.rng.IntN(5) == 0
	}
	var done func() bool
	for range 100 {
		done = c.writeBytes(c.nodes[0], 300)
		c.run(3*hopTime, nil)
	}
	c.within(repairTime, "all have the last write", done)
}

func TestStateIgnoresZonesIfThereAreTooMany(t *testing.T) {
	c := zoned(t, 523, maxZones+1, maxZones+1, false)
	n := c.nodes[0]
	if n.peers.spreadsByZone() {
		t.Errorf("spreads by %d zones", maxZones+1)
	}
	c.within(fetchTime, "all have the write", c.writeBytes(n, 1000))
}

func TestWritesFollowAMemberIntoItsNewZone(t *testing.T) {
	c := zoned(t, 525, 9, 3, false)
	for i, zone := range []string{"zone-2", "zone-9", "", "zone-0"} {
		c.within(fetchTime, "all have a write", c.writeBytes(c.nodes[i], 1000))
		if err := c.nodes[1].SetZone(c.now, zone); err != nil {
			t.Fatal(err)
		}
		c.step(c.nodes[1])
		c.run(spreadTime, nil)
		for _, writer := range c.nodes[:2] {
			c.within(fetchTime, "all have the write after the move to "+zone, c.writeBytes(writer, 1000))
		}
	}
}

func TestBytesToOtherZonesAreCounted(t *testing.T) {
	c := zoned(t, 526, 6, 2, false)
	n, want := c.nodes[0], c.nodes[0].Stats().BytesToOtherZones
	c.spy = func(from *testNode, out Outbound, size int) {
		if from == n && c.isAcross(from, out) {
			want += uint64(size)
		}
	}
	c.writeBytes(n, 5000)
	c.run(5*period, nil)
	if got := n.Stats().BytesToOtherZones; got != want || got < 5000 {
		t.Errorf("%d bytes, want %d", got, want)
	}
}
