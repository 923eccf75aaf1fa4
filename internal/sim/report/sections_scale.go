package report

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

// ofZones returns a measurement of the scenario "zones".
func ofZones(of func(z *scenario.ZonesResult) float64) values {
	return func(r scenario.Result) []float64 {
		if r.Zones == nil {
			return nil
		}
		return []float64{of(r.Zones)}
	}
}

func zoneSection() Section {
	packets := ofZones(func(z *scenario.ZonesResult) float64 { return z.QuietPackets })
	across := ofZones(func(z *scenario.ZonesResult) float64 { return z.WriteBytesAcross })
	median := ofZones(func(z *scenario.ZonesResult) float64 { return z.WriteMedian })
	slowest := ofZones(func(z *scenario.ZonesResult) float64 { return z.WriteSlowest })
	s := Section{
		Title: "Three zones", Seeds: 5, IsForUsers: true,
		Text: "129 members form three equal zones, with a round trip of 1 ms inside, and that of the line between them. The cluster is quiet, " +
			"then members write 1,000 bytes one after the other, then two crash. With *leases*, each member keeps one, as for `Shards.Holds`. " +
			"The bars for the time of a write are the times without the spreading by zone.",
		Metrics: []Metric{
			column("quiet: packets per node and second", packets.mean), column("write: B to other zones, from all nodes", across.mean),
			column("all have it, s: median", median.mean), column("slowest", slowest.max),
			detection.distribution("detection, s"), falseDeathsColumn("false deaths"),
		},
	}
	line := func(label, params string) string {
		s.Lines = append(s.Lines, Line{Label: label, Scenario: "zones:" + params, Nodes: 129})
		return label
	}
	near, between, far := line("2 ms", "rtt=2ms"), line("80 ms", "rtt=80ms"), line("250 ms", "rtt=250ms")
	leases, lossy := line("250 ms, leases", "rtt=250ms,holds=true"), line("80 ms, 20 % loss between zones", "loss=0.2,writes=20")
	s.Bars = []Bar{
		{Text: "250 ms, without / with leases: ≤ 2.2 packets per node and second", Lines: []string{far, leases}, Of: packets.max, Max: 2.2, Unit: "/s"},
		{Text: "2 / 80 / 250 ms: a write sends ≤ 5,000 B to other zones", Lines: []string{near, between, far}, Of: across.mean, Max: 5000, Unit: "B"},
		{Text: "80 ms: all have a write, median ≤ 0.17 s", Lines: []string{between}, Of: median.max, Max: 0.17, Unit: "s"},
		{Text: "250 ms: all have a write, median ≤ 0.41 s", Lines: []string{far}, Of: median.max, Max: 0.41, Unit: "s"},
		{Text: "20 % loss between zones: slowest write ≤ 1.5 s", Lines: []string{lossy}, Of: slowest.max, Max: 1.5, Unit: "s"},
		noErrors(),
	}
	return s
}

func churnSection() Section {
	var joins values = func(r scenario.Result) []float64 { return r.Joins }
	var waits values = func(r scenario.Result) []float64 { return r.ConvergenceWaits }
	s := Section{
		Title: "Steady restarts", Seeds: 1, IsForUsers: true,
		Text: "For 40 s, members leave and start again 2 s later, and two crash. What a node sends depends mainly on the restarts in a second: " +
			"1.7 are 1 % of 10,000 members in a minute. In the last line, random members also write 100 bytes, 20 times a second in all. " +
			"One node calls `WaitConverged` at the beginning, which must return while the restarts go on.",
		Metrics: []Metric{
			column("packets per node and second", windowPackets("churn").mean), column("B per node and second", windowBytes("churn").mean),
			column("slowest join, s", joins.max), column("slowest detection, s", detection.max), column("`WaitConverged`, s", waits.max),
			falseDeathsColumn("false deaths"),
		},
	}
	for _, l := range []struct {
		nodes        int
		rate, writes string
	}{{1000, "0.17", "0"}, {1000, "1.7", "0"}, {200, "11", "0"}, {200, "1.7", "20"}} {
		label := fmt.Sprintf("%s, %s restarts/s", sizeLabel(l.nodes), l.rate)
		if l.writes != "0" {
			label += ", writes"
		}
		s.Lines = append(s.Lines, Line{Label: label, Scenario: fmt.Sprintf("churn:rate=%s,writes=%s", l.rate, l.writes), Nodes: l.nodes})
	}
	s.Bars = []Bar{
		{Text: "n = 1,000, 1.7 restarts/s: ≤ 6,000 B per node and second", Lines: []string{s.Lines[1].Label}, Of: windowBytes("churn").max, Max: 6000, Unit: "B/s"},
		{Text: "no failed runs: `WaitConverged` returns during the restarts", Of: failures.sum},
		noErrors(),
	}
	return s
}
