package report

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

func badLinkSection() Section {
	lines := []Line{
		{Label: "80 % of received datagrams, n = 128", Scenario: "bad-links", Nodes: 128},
		{Label: "80 % of sent datagrams, n = 128", Scenario: "bad-links:in=false,out=true", Nodes: 128},
		{Label: "80 % of both, n = 128", Scenario: "bad-links:out=true", Nodes: 128},
		{Label: "80 % of received datagrams, n = 1,000", Scenario: "bad-links", Nodes: 1000, Seeds: 1},
		{Label: "flip-flop, n = 128", Scenario: "flip-flop", Nodes: 128},
		{Label: "flip-flop, n = 16", Scenario: "flip-flop", Nodes: 16},
		{Label: "flip-flop of 5 s, n = 16", Scenario: "flip-flop:half=5s", Nodes: 16},
		{Label: "flip-flop of 5 s, n = 128", Scenario: "flip-flop:half=5s", Nodes: 128},
		{Label: "flip-flop of 10 s, n = 128", Scenario: "flip-flop:half=10s", Nodes: 128},
		{Label: "flip-flop, n = 1,000", Scenario: "flip-flop", Nodes: 1000, Seeds: 1},
		{Label: "flip-flop of 40 s, n = 128", Scenario: "flip-flop:half=40s", Nodes: 128},
	}
	var flapping []string
	for _, line := range lines[:len(lines)-1] {
		flapping = append(flapping, line.Label)
	}
	return Section{
		Title: "Members with bad links",
		Text: "1 % of the members, at least one, have bad links for five minutes. They lose 80 % of their datagrams; or, in a *flip-flop*, they receive nothing for 20 s, then " +
			"everything for 20 s, and so on (Rapid, ATC'18, §7). *Status changes* is the greatest number that one healthy node shows of one member in this time. " +
			"*Agreement* is the time from the end of the fault until all tables are equal. An outage of 40 s is long enough to be shown each time, so two status changes do not suffice there. " +
			"With Lifeguard, every lost probe raises a suspicion, and every refutation that arrives clears it.",
		Metrics: []Metric{
			falseDeathsColumn("false deaths"), column("deaths of affected members", impairedDeaths.sum),
			statusChanges("healed").distribution("status changes"), tablesAgree("healed").distribution("agreement, s"),
		},
		Lines: lines,
		Bars: []Bar{
			{Text: "no false deaths", Of: falseDeaths.sum},
			{Text: "at most two status changes of an affected member", Lines: flapping, Of: statusChanges("healed").max, Max: 2},
		},
	}
}

func lossSection() Section {
	// timesQuiet is the traffic during the loss, as a multiple of the traffic before.
	timesQuiet := value(func(r scenario.Result) float64 { return r.Windows["loss"].Bytes / r.Windows["before"].Bytes }).mean
	s := Section{
		Title: "Packet loss on all links", Seeds: 2, IsForUsers: true,
		Text: "Every link drops the given share of datagrams for ten minutes. Traffic is compared with that of the same cluster before " +
			"the loss. Lifeguard's traffic grows faster because losing a probe and its indirect probes raises a suspicion, and both " +
			"the suspicion and its refutation must reach every member.",
		Metrics: []Metric{
			falseDeathsColumn("false deaths"), column("B per node and second", windowBytes("loss").mean),
			column("packets per node and second", windowPackets("loss").mean), column("times quiet", timesQuiet),
		},
	}
	line := func(percent, n int) string {
		label := fmt.Sprintf("%d %%, %s", percent, sizeLabel(n))
		s.Lines = append(s.Lines, Line{Label: label, Scenario: fmt.Sprintf("loss:share=0.%02d", percent), Nodes: n})
		return label
	}
	five := []string{line(5, 16), line(5, 64), line(5, 128), line(5, 1000)}
	line(20, 16)
	twenty := []string{line(20, 64)}
	line(20, 128)
	medium, large := line(25, 128), line(25, 1000)
	s.Bars = []Bar{
		{Text: "5 %, n = 16 / 64 / 128 / 1,000: no false deaths", Lines: five, Of: falseDeaths.sum},
		{Text: "5 %, n = 16 / 64 / 128 / 1,000: traffic ≤ 2 × quiet", Lines: five, Of: timesQuiet, Max: 2, Unit: "×"},
		{Text: "20 %, n = 64: traffic ≤ 300 B per node and second", Lines: twenty, Of: windowBytes("loss").mean, Max: 300, Unit: "B/s"},
		{Text: "20 %, n = 64: no false deaths", Lines: twenty, Of: falseDeaths.sum},
		{Text: "25 %, n = 128 / 1,000: no false deaths", Lines: []string{medium, large}, Of: falseDeaths.sum},
		{Text: "25 %, n = 128: traffic ≤ 5 × quiet", Lines: []string{medium}, Of: timesQuiet, Max: 5, Unit: "×"},
		{Text: "25 %, n = 1,000: traffic ≤ 15 × quiet", Lines: []string{large}, Of: timesQuiet, Max: 15, Unit: "×"},
	}
	return s
}

func updateSection() Section {
	nearlyAll := updateDelays(func(u scenario.UpdateResult) float64 { return u.P99 })
	return Section{
		Title: "Spread of an update", Seeds: 20, IsForUsers: true,
		Text: "One member changes its record. The table shows how long the change takes to reach half, 99% and all of the other nodes. " +
			"Applications see it in their view at the next gossip interval, up to 200 ms later.",
		Metrics: []Metric{
			column("updates", updateCount.sum), updateDelays(func(u scenario.UpdateResult) float64 { return u.Half }).distribution("half, s"),
			nearlyAll.distribution("99 %, s"), updateDelays(func(u scenario.UpdateResult) float64 { return u.All }).distribution("all, s"),
			column("not complete after 4 s", lateUpdates.sum),
		},
		Lines: []Line{
			{Label: sizeLabel(128), Scenario: "update:times=50,gap=2s", Nodes: 128},
			{Label: sizeLabel(1000), Scenario: "update:times=50,gap=1s", Nodes: 1000},
			{Label: sizeLabel(10_000), Scenario: "large", Nodes: 10_000, MaxSeeds: 1},
		},
		Bars: []Bar{
			{Text: "n = 128: 99 % of the nodes, median ≤ 0.1 s", Lines: []string{sizeLabel(128)}, Of: nearlyAll.median, Max: 0.1, Unit: "s"},
			{Text: "n = 1,000: 99 % of the nodes, median ≤ 0.15 s", Lines: []string{sizeLabel(1000)}, Of: nearlyAll.median, Max: 0.15, Unit: "s"},
			{Text: "n = 10,000: 99 % of the nodes, median ≤ 0.2 s", Lines: []string{sizeLabel(10_000)}, Of: nearlyAll.median, Max: 0.2, Unit: "s"},
			{Text: "n = 128 / 1,000: number of updates ≥ 1,000", Lines: []string{sizeLabel(128), sizeLabel(1000)}, Of: updateCount.sum, Min: 1000},
			{Text: "all updates complete after 4 s", Of: lateUpdates.sum},
		},
	}
}

func quietSection() Section {
	s := Section{
		Title: "Quiet",
		Text:  "A converged cluster without changes, for a minute, or for 20 s at n = 10,000.",
		Metrics: []Metric{
			column("packets per node and second", windowPackets("quiet").mean), column("B per node and second", windowBytes("quiet").mean),
			column("packets of anti-entropy", antiEntropyPackets("quiet").sum),
		},
	}
	for _, n := range []int{2, 10, 16, 100, 128, 1000} {
		s.Lines = append(s.Lines, Line{Label: sizeLabel(n), Scenario: "quiet", Nodes: n})
	}
	s.Lines = append(s.Lines, Line{Label: sizeLabel(10_000), Scenario: "large", Nodes: 10_000, MaxSeeds: 1})
	sizes := []string{sizeLabel(10), sizeLabel(100), sizeLabel(1000), sizeLabel(10_000)}
	s.Bars = []Bar{
		{Text: "n = 10 / 100 / 1,000 / 10,000: ≤ 80 B per node and second", Lines: sizes, Of: windowBytes("quiet").max, Max: 80, Unit: "B/s"},
		{Text: "n = 10 / 100 / 1,000 / 10,000: 2 packets per node and second", Lines: sizes, Of: windowPackets("quiet").max, Max: 2.01, Unit: "/s"},
		{Text: "no packets of anti-entropy", Of: antiEntropyPackets("quiet").sum},
	}
	return s
}

func antiEntropySection() Section {
	bytes, roundTrips := value(repairBytes), values(repairRoundTrips)
	s := Section{
		Title: "Anti-entropy",
		Text: "One node has outdated records of d members, and no update is on its way. Every datagram takes 1 ms. The bytes are the total of all nodes, with the headers of envelopes. " +
			"Round trips are counted from the first message of anti-entropy until all tables are equal.",
		Metrics: []Metric{
			bytes.distribution("total B"), roundTrips.distribution("round trips"), antiEntropyPackets("repair").distribution("packets of anti-entropy"),
			tablesAgree("started").distribution("agreement, s"),
		},
	}
	for _, n := range []int{128, 1000} {
		for _, d := range []int{1, 10, 100} {
			s.Lines = append(s.Lines, Line{Label: fmt.Sprintf("%s, d = %d", sizeLabel(n), d), Scenario: fmt.Sprintf("anti-entropy:d=%d", d), Nodes: n})
		}
	}
	few := []string{"n = 1,000, d = 1", "n = 1,000, d = 10"}
	s.Bars = []Bar{
		{Text: "n = 1,000, d = 1: total bytes, median ≤ 1,400 B", Lines: few[:1], Of: bytes.median, Max: 1400, Unit: "B"},
		{Text: "n = 1,000, d = 10: total bytes, median ≤ 2,600 B", Lines: few[1:], Of: bytes.median, Max: 2600, Unit: "B"},
		{Text: "n = 1,000, d = 1 / 10: round trips, maximum ≤ 2", Lines: few, Of: roundTrips.max, Max: 2.001},
	}
	return s
}

// repairBytes returns the bytes of the repair, without probes and acks. The headers
// of packets with probes do not count either.
func repairBytes(r scenario.Result) float64 {
	w := r.Windows["repair"]
	if w.Bytes == 0 {
		return 0
	}
	nodeSeconds, packets := float64(w.TotalBytes)/w.Bytes, float64(w.PartPackets["header"])
	content := (w.PartBytes["anti-entropy"] + w.PartBytes["records"] + w.PartBytes["join"]) * nodeSeconds
	headerBytes := w.PartBytes["header"] * nodeSeconds / packets
	return content + max(packets-float64(w.PartPackets["probe"]), 0)*headerBytes
}

// repairRoundTrips returns the number of round trips, which take 2 ms each.
func repairRoundTrips(r scenario.Result) []float64 {
	m, ok := r.Marks["started"]
	if !ok || m.Tables < 0 || r.FirstComparison == 0 {
		return nil
	}
	return []float64{(m.Tables - r.FirstComparison) / 0.002}
}
