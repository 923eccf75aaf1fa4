package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// zones returns the scenario with long links.
func zones() []Scenario {
	return []Scenario{{
		Name: "zones", Summary: "a cluster in distant zones is idle, then nodes write one after the other, then processes are killed",
		Nodes: 129, MinNodes: 2,
		Params: []Param{
			{Name: "zones", Default: 3, Min: 2, Max: 1000, Help: "number of zones"},
			{Name: "remote", Default: 0, Min: 0, Help: "number of nodes in each zone but the first; 0 means zones of equal size"},
			{Name: "named", Default: true, Help: "the nodes have their zone in their configuration"},
			{Name: "rtt", Default: 80 * time.Millisecond, Min: time.Millisecond, Help: "round trip between two zones; within a zone it is 1ms"},
			{Name: "loss", Default: 0.0, Min: 0.0, Max: 0.9, Help: "share of datagrams between zones that are lost"},
			{Name: "for", Default: 30 * time.Second, Min: time.Second, Help: "length of the idle phase"},
			{Name: "writes", Default: 5, Min: 0, Help: "number of writes"},
			{Name: "bytes", Default: 1000, Min: 8, Max: 1 << 20, Help: "size of a written value"},
			{Name: "cut", Default: false, Help: "at the end, the last zone is cut off from the others"},
			{Name: "crashes", Default: 2, Min: 0, Help: "number of crashes"},
		},
		Plan: distantZones,
	}}
}

const (
	// zonesSettle is the time in which the nodes measure their round trips.
	zonesSettle = 30 * time.Second
	// zonesWriteGap and zonesCrashGap are the times after a write and after a crash.
	zonesWriteGap, zonesCrashGap = 8 * time.Second, 30 * time.Second
)

func distantZones(p *Plan, a Args) {
	p.Options.Converged = true
	p.Options.Link = roundTripLink(time.Millisecond, 0)
	p.Options.ZoneLink = roundTripLink(a.Duration("rtt"), a.Float("loss"))
	p.Options.Prepare = func(n *sim.Node) {
		s := sim.Settings{Site: fmt.Sprint("z", zoneOf(n.Index(), a))}
		if a.Bool("named") {
			s.Zone = s.Site
		}
		n.Configure(s)
	}
	at := zonesSettle
	p.at(at, fault.Measure(quietWindow, a.Duration("for")))
	if a.Float("loss") == 0 {
		p.at(at, expectCalm(a.Duration("for")))
	}
	at += a.Duration("for")

	rng := a.Rand(8)
	if writes := a.Int("writes"); writes > 0 {
		p.at(at, fault.Measure(writesWindow, time.Duration(writes)*zonesWriteGap))
		for range writes {
			p.at(at, fault.WriteValue(nodeID(rng.IntN(a.Nodes), a.Nodes), a.Int("bytes")))
			at += zonesWriteGap
		}
	}
	// The last nodes are in the remote zones. The first node is the only seed and stays.
	for i := range min(a.Int("crashes"), a.Nodes-1) {
		p.at(at+time.Duration(rng.Int64N(int64(time.Second))), fault.Crash(nodeID(a.Nodes-1-i, a.Nodes)))
		at += zonesCrashGap
	}
	p.at(at, expect(updatesSpread()), expect(equalState()), expect(detected()))
	if a.Bool("cut") {
		p.at(at, cutZone(fmt.Sprint("z", a.Int("zones")-1)))
		at += zonesCrashGap
	}
	p.Length = at
	p.Expect = []Expectation{noFalseDeaths()}
}

// expectCalm checks for a time that no node accuses a member.
func expectCalm(d time.Duration) sim.Fault {
	return sim.Fault{Name: "watch the idle phase", Apply: func(c *sim.Cluster) error {
		before := accusations(c)
		c.After(d, expect(Expectation{"no accusations", func(c *sim.Cluster) error {
			if made := accusations(c) - before; made > 0 {
				return fmt.Errorf("running members were accused %d times", made)
			}
			return nil
		}}))
		return nil
	}}
}

// accusations returns the number of accusations that the running processes have made.
func accusations(c *sim.Cluster) (sum uint64) {
	for n := range c.RunningNodes() {
		sum += n.Coordinator().Stats().Accusations
	}
	return sum
}

// zoneLostWithin is the time in which the first node must show all members of a lost zone as dead.
const zoneLostWithin = zonesCrashGap - time.Second

// cutZone splits a zone off, and checks that the first node notices it.
func cutZone(zone string) sim.Fault {
	return sim.Fault{Name: "cut off zone " + zone, Apply: func(c *sim.Cluster) error {
		lost := slices.DeleteFunc(slices.Collect(c.RunningNodes()), func(n *sim.Node) bool { return n.Site() != zone })
		c.Network().Split(lost)
		c.After(zoneLostWithin, expect(Expectation{"lost zone noticed", func(c *sim.Cluster) error {
			first := c.Nodes()[0]
			for _, n := range lost {
				if m, _ := first.View().Get(n.ID()); m.Status.Live() && n != first {
					return fmt.Errorf("%s still shows %s as %v", first.ID(), n.ID(), m.Status)
				}
			}
			return nil
		}}))
		return nil
	}}
}

func zoneOf(index int, a Args) int {
	zones, remote := a.Int("zones"), a.Int("remote")
	if remote == 0 {
		return index % zones
	}
	return max(0, zones-1-(a.Nodes-1-index)/remote)
}

// roundTripLink returns a link whose round trips are within 2 % of rtt.
func roundTripLink(rtt time.Duration, loss float64) memory.Link {
	return memory.Link{Latency: rtt / 100 * 49, Spread: rtt / 50, Loss: loss}
}

// ZonesResult has the costs of a cluster in several zones.
type ZonesResult struct {
	// QuietPackets and QuietBytesAcross are per node and second.
	QuietPackets     float64 `json:"quiet_packets"`
	QuietBytesAcross float64 `json:"quiet_bytes_across"`
	// WriteBytesAcross is what all nodes together send to other zones for one write, beyond the quiet traffic.
	WriteBytesAcross float64 `json:"write_bytes_across"`
	// WriteMedian and WriteSlowest are times until all nodes had a write.
	WriteMedian  float64 `json:"write_median"`
	WriteSlowest float64 `json:"write_slowest"`
}

// newZonesResult returns nil unless datagrams crossed zones in a quiet window.
func newZonesResult(c *sim.Cluster, updates []UpdateResult) *ZonesResult {
	windows := make(map[string]sim.Traffic)
	for _, w := range c.Traffic().Windows() {
		windows[w.Name] = w.Traffic
	}
	quiet, writes := windows[quietWindow], windows[writesWindow]
	if quiet.BytesAcross == 0 {
		return nil
	}
	r := &ZonesResult{QuietBytesAcross: float64(quiet.BytesAcross) / quiet.NodeSeconds}
	r.QuietPackets, _ = quiet.PerNodeSecond()
	if count := len(c.Monitor().Updates); count > 0 && writes.NodeSeconds > 0 {
		r.WriteBytesAcross = max(0, float64(writes.BytesAcross)-r.QuietBytesAcross*writes.NodeSeconds) / float64(count)
		var times []float64
		for _, u := range updates {
			times = append(times, u.All)
		}
		r.WriteMedian, r.WriteSlowest = Quantile(times, 0.5), Quantile(times, 1)
	}
	return r
}
