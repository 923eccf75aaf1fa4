package report

import (
	"fmt"
	"math"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

func joinSection() Section {
	return Section{
		Title: "All nodes join through one seed", IsForUsers: true,
		Text: "All nodes start together, with the first as their only seed. The table shows the time until every node has the same " +
			"complete member table, and until the views that applications see agree as well.",
		Metrics: []Metric{
			tablesAgree("started").distribution("equal tables, s"), viewsAgree("started").distribution("equal views, s"),
			column("KB sent per node", kilobytesPerNode.mean), falseDeathsColumn("false deaths"),
		},
		Lines: []Line{
			{Label: sizeLabel(16), Scenario: "mass-join", Nodes: 16},
			{Label: sizeLabel(128), Scenario: "mass-join", Nodes: 128},
			{Label: sizeLabel(512), Scenario: "mass-join", Nodes: 512},
			{Label: sizeLabel(2000), Scenario: "mass-join:for=15s", Nodes: 2000, Seeds: 1, MaxSeeds: 5},
		},
		Bars: []Bar{
			{Text: "n = 128: equal views, maximum ≤ 2 s", Lines: []string{sizeLabel(128)}, Of: viewsAgree("started").max, Max: 2, Unit: "s"},
			{Text: "n = 2,000: equal views, maximum ≤ 10 s", Lines: []string{sizeLabel(2000)}, Of: viewsAgree("started").max, Max: 10, Unit: "s"},
		},
	}
}

func meetSection() Section {
	eight, thirtyTwo, many := sizeLabel(8), sizeLabel(32), sizeLabel(128)
	agreed := viewsAgree("met")
	return Section{
		Title: "Two clusters meet", Seeds: 20,
		Text: "The nodes form two clusters of equal size. Then one node joins the other cluster through the address of one of its members. The times are those until the tables of all nodes, " +
			"and the views that they publish, are equal and complete. The traffic is that of the 10 s after the clusters meet.",
		Metrics: []Metric{
			tablesAgree("met").distribution("equal tables, s"), agreed.distribution("equal views, s"),
			column("B per node and second", windowBytes("met").mean), falseDeathsColumn("false deaths"),
		},
		Lines: []Line{
			{Label: eight, Scenario: "meet", Nodes: 8},
			{Label: thirtyTwo, Scenario: "meet", Nodes: 32},
			{Label: many, Scenario: "meet", Nodes: 128},
		},
		Bars: []Bar{
			{Text: "n = 8: equal views, median ≤ 0.3 s", Lines: []string{eight}, Of: agreed.median, Max: 0.3, Unit: "s"},
			{Text: "n = 32: equal views, median ≤ 0.7 s", Lines: []string{thirtyTwo}, Of: agreed.median, Max: 0.7, Unit: "s"},
			{Text: "n = 128: equal views, median ≤ 1.5 s", Lines: []string{many}, Of: agreed.median, Max: 1.5, Unit: "s"},
		},
	}
}

// healSection returns a section about splits, without its lines.
func healSection(title string) Section {
	return Section{
		Title: title,
		Text: "The network splits into two sides and heals. The times are those from the repair until the tables of all nodes, and the views that they publish, are equal and complete. " +
			"Members on the other side do not count as false deaths. Lifeguard's unconfirmed suspicions last 24·log₁₀ n probe intervals. One from the time of the split may end after the repair, before the suspect has refuted it.",
		Metrics: []Metric{
			tablesAgree("healed").distribution("equal tables, s"), viewsAgree("healed").distribution("equal views, s"), falseDeathsColumn("false deaths"),
		},
		Bars: []Bar{
			{Text: "equal views, maximum ≤ 10 s", Of: viewsAgree("healed").max, Max: 10, Unit: "s"},
			{Text: "equal tables, maximum ≤ 10 s", Of: tablesAgree("healed").max, Max: 10, Unit: "s"},
			{Text: "no false deaths", Of: falseDeaths.sum},
		},
	}
}

func splitSection() Section {
	s := healSection("Splits")
	s.Seeds = 2
	for _, d := range []struct{ name, param string }{{"a minute", "1m"}, {"an hour", "1h"}} {
		for _, n := range []int{4, 16, 128} {
			for _, share := range []struct{ name, param string }{{"50/50", "0.5"}, {"90/10", "0.1"}} {
				s.Lines = append(s.Lines, Line{
					Label:    fmt.Sprintf("%s for %s, %s", share.name, d.name, sizeLabel(n)),
					Scenario: fmt.Sprintf("split:for=%s,share=%s", d.param, share.param), Nodes: n,
				})
			}
		}
	}
	s.Lines = append(s.Lines,
		Line{Label: "50/50 for a minute, n = 1,000", Scenario: "split:for=1m", Nodes: 1000, MaxSeeds: 1},
		Line{Label: "50/50, split again during the repair, n = 128", Scenario: "split:again=true", Nodes: 128},
	)
	return s
}

func weekSection() Section {
	s := healSection("Splits of a week")
	s.Seeds = 1
	s.Lines = []Line{
		{Label: "50/50 for a week, n = 16", Scenario: "split:for=168h", Nodes: 16, MaxSeeds: 3},
		{Label: "90/10 for a week, n = 16", Scenario: "split:for=168h,share=0.1", Nodes: 16, MaxSeeds: 3},
	}
	return s
}

func nomadSection() Section {
	return Section{
		Title: "A member that moves all the time",
		Text: "One member of 16 changes its address 1,000 times, every 300 ms, or restarts at a new one. *Replaced* counts processes that stopped because of another process with their ID, " +
			"or because other members removed them. *Table growth* is the greatest number of table entries per live member.",
		Metrics: []Metric{
			tablesAgree("settled").distribution("agreement, s"), column("replaced", replaced.sum),
			tableGrowth.distribution("table growth"), falseDeathsColumn("false deaths"), column("failed runs", failures.sum),
		},
		Lines: []Line{
			{Label: "new address", Scenario: "nomad", Nodes: 16},
			{Label: "restart at a new address", Scenario: "nomad:restart=true", Nodes: 16},
		},
		Bars: []Bar{
			{Text: "no replaced processes", Of: replaced.sum},
			{Text: "table growth ≤ 2", Of: tableGrowth.max, Max: 2, Unit: "×"},
			{Text: "no failed runs: the tables have exactly the running members", Of: failures.sum},
		},
	}
}

func upgradeSection() Section {
	return Section{
		Title: "A rolling upgrade",
		Text: "Half of the nodes support one more wire version, and their records have a field that the others do not know. Meanwhile members change, crash, restart and are partitioned. " +
			"The cluster must be quiet for the last 10 s.",
		Metrics: []Metric{
			tablesAgree("healed").distribution("agreement, s"), column("packets of anti-entropy when quiet", antiEntropyPackets("quiet").sum),
			column("undetected", undetected.sum), falseDeathsColumn("false deaths"), column("failed runs", failures.sum),
		},
		Lines: []Line{
			{Label: sizeLabel(16), Scenario: "mixed-versions", Nodes: 16},
			{Label: sizeLabel(128), Scenario: "mixed-versions", Nodes: 128},
		},
		Bars: []Bar{
			{Text: "no failed runs", Of: failures.sum},
			{Text: "no packets of anti-entropy when quiet", Of: antiEntropyPackets("quiet").sum},
		},
	}
}

func stateSection() Section {
	return Section{
		Title: "Replicated state",
		Text: "Half of 100 nodes write state ten times per second for two minutes. No node knows the type of this state, and one node is an observer. Meanwhile the network loses 20 % of all datagrams, " +
			"nodes restart, and a fifth of them is partitioned. At the end, every node must have exactly the state that each running member has written. *Agreement* is the time from the end of the loss. " +
			"In the last line, nodes also receive ten old datagrams with random changes in each 0.1 s, as from a member with a defect.",
		Metrics: []Metric{tablesAgree("healed").distribution("agreement, s"), column("failed runs", failures.sum)},
		Lines: []Line{
			{Label: "all links work", Scenario: "state", Nodes: 100},
			{Label: "each node reaches only two others in the first minute", Scenario: "state:ring=true", Nodes: 100},
			{Label: "datagrams with random changes for a minute", Scenario: "defective", Nodes: 8},
		},
		Bars: []Bar{{Text: "no failed runs", Of: failures.sum}},
	}
}

// writeSection measures the traffic of one write: that above the traffic of the quiet cluster.
func writeSection() Section {
	const gap = 2 // seconds between two writes
	perWrite := value(func(r scenario.Result) float64 {
		return (r.Windows["writes"].Bytes - r.Windows["quiet"].Bytes) * gap
	}).mean
	delay := updateDelays(func(u scenario.UpdateResult) float64 { return u.P99 * 1000 })
	s := Section{
		Title: "Writes of replicated state",
		Text: "One node after the other writes a value, 20 times. *B per member and write* is the traffic that a write adds, divided by the number of members. " +
			"*99 %* is the time until 99 % of the members have the value.",
		Metrics: []Metric{column("B per member and write", perWrite), delay.distribution("99 %, ms"), column("late updates", lateUpdates.sum)},
	}
	for _, size := range []int{300, 1000} {
		var lines []string
		for _, n := range []int{32, 128} {
			for _, loss := range []string{"", ",loss=0.2"} {
				line := Line{Label: fmt.Sprintf("%d bytes, %s", size, sizeLabel(n)), Nodes: n, Scenario: fmt.Sprintf("write:bytes=%d%s", size, loss)}
				if loss == "" {
					lines = append(lines, line.Label)
				} else {
					line.Label += ", 20 % loss"
				}
				s.Lines = append(s.Lines, line)
			}
		}
		s.Bars = append(s.Bars, Bar{Text: fmt.Sprintf("%d bytes: ≤ 4.5 × the payload", size), Lines: lines, Of: perWrite, Max: 4.5 * float64(size), Unit: "B"})
	}
	s.Bars = append(s.Bars, Bar{Text: "all members have each value within 4 s", Of: lateUpdates.sum})
	return s
}

func featureSection() Section {
	return Section{
		Title: "Observers and quarantine",
		Text: "*Observers*: three of 16 nodes are observers, which must be in no table. *Quarantine*: two nodes quarantine two others for 30 s. They must not show them, and all other nodes must. " +
			"*Convergence*: two nodes call AwaitConverged. They must report convergence within 5 s of the last change, and never too early.",
		Metrics: []Metric{column("failed runs", failures.sum), falseDeathsColumn("false deaths")},
		Lines: []Line{
			{Label: "observers", Scenario: "observers", Nodes: 16},
			{Label: "quarantine", Scenario: "quarantine", Nodes: 16},
			{Label: "convergence", Scenario: "await-converged", Nodes: 16},
		},
		Bars: []Bar{{Text: "no failed runs", Of: failures.sum}},
	}
}

// speedSection returns the section about the simulator. Its values depend on the
// machine.
func speedSection() Section {
	cpu := func(rows []Row) float64 {
		sum := 0.0
		for _, r := range rows {
			sum += r.CPU
		}
		if sum == 0 {
			return math.NaN() // not measured
		}
		return sum
	}
	speed := func(rows []Row) float64 {
		return value(func(r scenario.Result) float64 { return r.VirtualSeconds }).sum(rows) / cpu(rows)
	}
	runsPerMinute := func(rows []Row) float64 { return float64(len(rows)) / cpu(rows) * 60 }
	gigabytes := func(rows []Row) float64 {
		most := uint64(0)
		for _, r := range rows {
			most = max(most, r.Memory)
		}
		if most == 0 {
			return math.NaN() // not measured
		}
		return float64(most) / 1e9
	}
	idle, swarm, large := []string{"n = 1,000, idle"}, []string{"n = 32, swarm"}, []string{"n = 10,000, with updates and crashes"}
	return Section{
		Title: "Simulator speed",
		Text: "These values depend on the machine that wrote the page. They are those of one core. The memory is the maximum of the process so far. The swarm is a scenario whose settings and faults are drawn at random. In it, all rules are checked after every step. " +
			"Two cores together are 1.6 times as fast as one, which the target for the swarm takes into account. The run with n = 10,000 starts converged, is quiet for 20 s, and then has five updates and five crashes.",
		Metrics: []Metric{
			column("virtual seconds per second", speed), column("runs per minute", runsPerMinute), column("GB", gigabytes), column("failed runs", failures.sum),
			detection.distribution("detection, s"), dissemination.distribution("dissemination, s"), column("undetected", undetected.sum),
		},
		Lines: []Line{
			{Label: idle[0], Scenario: "idle", Nodes: 1000},
			{Label: swarm[0], Scenario: "swarm:small=false", Nodes: 32, Seeds: 20},
			{Label: large[0], Scenario: "large", Nodes: 10_000, MaxSeeds: 1},
		},
		Bars: []Bar{
			{Text: "n = 1,000: ≥ 50 virtual seconds per second", Lines: idle, Of: speed, Min: 50},
			{Text: "n = 32: ≥ 300 swarm runs per minute on two cores", Lines: swarm, Of: func(rows []Row) float64 { return 1.6 * runsPerMinute(rows) }, Min: 300},
			{Text: "n = 10,000: ≤ 15 min for 70 virtual seconds", Lines: large, Of: func(rows []Row) float64 { return 1 / runsPerMinute(rows) }, Max: 15, Unit: "min"},
			{Text: "n = 10,000: ≤ 20 GB", Lines: large, Of: gigabytes, Max: 20, Unit: "GB"},
			{Text: "n = 10,000: detection, median ≤ 5 s", Lines: large, Of: detection.median, Max: 5, Unit: "s"},
			{Text: "n = 10,000: dissemination, maximum ≤ 0.3 s", Lines: large, Of: dissemination.max, Max: 0.3, Unit: "s"},
		},
	}
}
