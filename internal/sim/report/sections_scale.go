package report

import (
	"fmt"
	"math"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

func ofZones(of func(z *scenario.ZonesResult) float64) values {
	return func(r scenario.Result) []float64 {
		if r.Zones == nil {
			return nil
		}
		return []float64{of(r.Zones)}
	}
}

// withoutLoss leaves out a difference from the idle traffic if links lose packets. That traffic then varies by more.
func withoutLoss(m measurement) measurement {
	return func(rows []Row) float64 {
		if len(rows) > 0 && strings.Contains(rows[0].Scenario, "loss=") {
			return math.NaN()
		}
		return m(rows)
	}
}

func zoneSection() Section {
	packets := ofZones(func(z *scenario.ZonesResult) float64 { return z.QuietPackets })
	across := ofZones(func(z *scenario.ZonesResult) float64 { return z.WriteBytesAcross })
	median := ofZones(func(z *scenario.ZonesResult) float64 { return z.WriteMedian })
	slowest := ofZones(func(z *scenario.ZonesResult) float64 { return z.WriteSlowest })
	s := Section{
		Title: "Three zones", Seeds: 5, IsForUsers: true,
		Text: "The cluster has 129 members in three equal zones. The round-trip time is 1 ms within a zone; the first column gives it " +
			"between zones. After an idle period, members take turns to write 1,000 bytes, and then two crash. Write latency is the " +
			"time to reach every member. " +
			"With loss, the idle traffic varies too much to tell the bytes of a write.",
		Metrics: []Metric{
			column("quiet: packets per node and second", packets.mean), column("cross-zone bytes per write", withoutLoss(across.mean)),
			column("write latency, s: median", median.mean), column("write latency, s: max", slowest.max),
			detection.distribution("detection, s"), falseDeathsColumn("false deaths"),
		},
	}
	line := func(label, params string) string {
		s.Lines = append(s.Lines, Line{Label: label, Scenario: "zones:" + params, Nodes: 129})
		return label
	}
	near, between, far := line("2 ms", "rtt=2ms"), line("80 ms", "rtt=80ms"), line("250 ms", "rtt=250ms")
	lossy := line("80 ms, 20 % loss between zones", "loss=0.2,writes=20")
	// The bounds on write latency are the latencies without zone-aware gossip.
	s.Bars = []Bar{
		{Text: "250 ms: ≤ 2.2 packets per node and second", Lines: []string{far}, Of: packets.max, Max: 2.2, Unit: "/s"},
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
		Text: "For 40 s, members keep leaving and restarting 2 s later, and two crash. Traffic depends mainly on the restart rate; 1.7 " +
			"restarts a second corresponds to 1% of 10,000 members a minute. The last case adds 20 writes of 100 bytes a second, from " +
			"random members. One node calls `WaitConverged` at the start, and it returns while the restarts continue.",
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
