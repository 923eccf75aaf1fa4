package report

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// Sections returns the sections of the report.
func Sections() []Section {
	return []Section{
		crashSection(), manyCrashesSection(), impairedSection(),
		anomalySection("blocked", "The input and output of C members block for D, again and again for 30 s, while their timers run."),
		anomalySection("paused", "The processes of C members pause for D, again and again for 30 s."),
		onePauseSection(), smallClusterSection(), badLinkSection(), lossSection(), updateSection(), quietSection(), antiEntropySection(),
		zoneSection(), churnSection(), joinSection(), meetSection(), splitSection(), weekSection(), nomadSection(), upgradeSection(), stateSection(), writeSection(), featureSection(), speedSection(),
	}
}

// Detectors are the failure detectors that the page compares.
var Detectors = []string{sim.Own, "lifeguard"}

func crashSection() Section {
	s := Section{
		Title: "Crash detection", Seeds: 20, IsForUsers: true,
		Text: "Processes are killed one at a time, at random points in the probe interval, and restart after 15 s (except with 1,000 " +
			"nodes). *Detection* is the time until the first node declares the member dead, and *dissemination* the further time " +
			"until all nodes do. A crash is *undetected* if the restart comes first. Lifeguard slows down in large clusters because " +
			"its suspicions last at least 4·log₁₀ n probe intervals, and with two nodes because a node that gets no responses probes " +
			"less often.",
		Metrics: []Metric{
			column("crashes", crashCount.sum), detection.distribution("detection, s"), dissemination.distribution("dissemination, s"),
			column("undetected", undetected.sum), falseDeathsColumn("false deaths"),
		},
	}
	for _, n := range []int{2, 3, 4, 8, 16, 128} {
		s.Lines = append(s.Lines, Line{Label: sizeLabel(n), Scenario: "crash:times=25,gap=20s", Nodes: n})
	}
	s.Lines = append(s.Lines, Line{Label: sizeLabel(1000), Scenario: "crash:times=25,gap=10s,return=false", Nodes: 1000})
	small, large := []string{sizeLabel(2), sizeLabel(3), sizeLabel(4), sizeLabel(8)}, []string{sizeLabel(16), sizeLabel(128), sizeLabel(1000)}
	s.Bars = []Bar{
		{Text: "n = 16 / 128 / 1,000: detection, median ≤ 5 s", Lines: large, Of: detection.median, Max: 5, Unit: "s"},
		{Text: "n = 16 / 128 / 1,000: detection, 99th percentile ≤ 8.5 s", Lines: large, Of: detection.quantile(0.99), Max: 8.5, Unit: "s"},
		{Text: "detection, median at n = 1,000 ≤ 1.25 × median at n = 16", Lines: large, Of: detection.median, Ratio: true, Max: 1.25, Unit: "×"},
		{Text: "n = 16 / 128 / 1,000: number of crashes ≥ 500", Lines: large, Of: crashCount.sum, Min: 500},
		{Text: "n = 16 / 128 / 1,000: dissemination, maximum ≤ 0.3 s", Lines: large, Of: dissemination.max, Max: 0.3, Unit: "s"},
		{Text: "n = 2 / 3 / 4 / 8: detection, median ≤ 5 s", Lines: small, Of: detection.median, Max: 5, Unit: "s"},
		{Text: "n = 2 / 3 / 4 / 8: detection, 99th percentile ≤ 8.5 s", Lines: small, Of: detection.quantile(0.99), Max: 8.5, Unit: "s"},
		noErrors(),
	}
	return s
}

// noErrors returns the bar for scenarios with crashes.
func noErrors() Bar {
	return Bar{Text: "no undetected crashes and no false deaths", Of: func(rows []Row) float64 {
		return undetected.sum(rows) + falseDeaths.sum(rows)
	}}
}

func manyCrashesSection() Section {
	ten := []string{"10 of 1,000"}
	return Section{
		Title: "Many crashes at once", IsForUsers: true,
		Text: "Several members crash at the same instant. *Last detection* is the time until every crash has been detected. *Topology " +
			"updates* counts the updates in which a node reports these deaths to its application, with a `TopologyInterval` of 2 s.",
		Metrics: []Metric{
			lastDetection.distribution("last detection, s"), dissemination.distribution("dissemination, s"), deathUpdates.distribution("topology updates"),
			column("undetected", undetected.sum), falseDeathsColumn("false deaths"),
		},
		Lines: []Line{
			{Label: ten[0], Scenario: "mass-crash:count=10,topology=2s", Nodes: 1000},
			{Label: "a third of 128", Scenario: "mass-crash:share=0.33,topology=2s", Nodes: 128},
		},
		Bars: []Bar{
			{Text: "10 of 1,000: last detection, median ≤ 8 s", Lines: ten, Of: lastDetection.median, Max: 8, Unit: "s"},
			{Text: "10 of 1,000: last detection, maximum ≤ 11 s", Lines: ten, Of: lastDetection.max, Max: 11, Unit: "s"},
			{Text: "10 of 1,000: topology updates ≤ 3", Lines: ten, Of: deathUpdates.max, Max: 3},
			noErrors(),
		},
	}
}

func impairedSection() Section {
	s := Section{
		Title:   "Crash detection among impaired members",
		Text:    "A healthy member is killed, while others are blocked or paused for 16 s at a time, with 64 ms between; n = 128.",
		Metrics: []Metric{detection.distribution("detection, s"), column("undetected", undetected.sum), falseDeathsColumn("false deaths")},
		Bars:    []Bar{noErrors()},
	}
	for _, kind := range []string{"blocked", "paused"} {
		for _, c := range []int{16, 32} {
			s.Lines = append(s.Lines, Line{Label: fmt.Sprintf("%d %s", c, kind), Scenario: fmt.Sprintf("%s:c=%d,crash=true,for=40s", kind, c), Nodes: 128})
		}
	}
	return s
}

// intervals returns variants with different intervals between two anomalies.
func intervals(values ...string) []Variant {
	variants := make([]Variant, len(values))
	for i, v := range values {
		variants[i] = Variant{"I = " + v, "i=" + v}
	}
	return variants
}

func anomalySection(kind, text string) Section {
	s := Section{
		Title: "False deaths while members are " + kind, Seeds: 1,
		Text: text + " The interval between two anomalies is I; n = 128. These are the experiments of the Lifeguard paper. " +
			"Each node counts once for each incarnation that it shows as dead. With Lifeguard, the timers of a blocked member expire while it receives nothing, and it declares others dead.",
		Variants: intervals("1ms", "256ms", "16s"),
		Metrics:  []Metric{falseDeathsColumn("False deaths")},
		Bars:     []Bar{{Text: "no false deaths in any cell", Of: falseDeaths.sum}},
	}
	for _, c := range []int{1, 4, 16, 32} {
		for _, d := range []string{"500ms", "2s", "8s", "16s", "32s"} {
			s.Lines = append(s.Lines, Line{
				Label: fmt.Sprintf("C = %d, D = %s", c, d), Nodes: 128, Scenario: fmt.Sprintf("%s:c=%d,d=%s,for=30s", kind, c, d),
			})
		}
	}
	return s
}

func onePauseSection() Section {
	s := Section{
		Title: "One pause of one member",
		Text: "The process of one member is stopped once, for longer than the pause tolerance, and then runs again. The others have declared it dead. " +
			"From one second after the pause, all nodes must show it alike at all times, and it must be live again within 5 s. A run that breaks this rule stops the report.",
		Metrics: []Metric{falseDeathsColumn("false deaths"), viewsAgree("healed").distribution("equal views, s")},
		Bars:    []Bar{{Text: "equal views after one second", Of: viewsAgree("healed").max, Max: 1, Unit: "s"}},
	}
	for _, n := range []int{3, 5, 16, 128} {
		for _, d := range []string{"4s", "6s", "12s", "30s", "60s", "120s"} {
			s.Lines = append(s.Lines, Line{Label: fmt.Sprintf("%s, %s", sizeLabel(n), d), Nodes: n, Scenario: "pause:for=" + d})
		}
	}
	return s
}

func smallClusterSection() Section {
	s := Section{
		Title: "Pauses in small clusters",
		Text: "One member is blocked or paused for D, which is less than the pause tolerance, again and again for two minutes. The interval between two anomalies is I. " +
			"The first number counts false deaths of the other members, and the number in brackets those of the impaired member.",
		Variants: intervals("1ms", "1s", "16s"),
		Metrics: []Metric{{"False deaths", func(rows []Row) string {
			return fmt.Sprintf("%s (%s)", format(falseDeaths.sum(rows)), format(impairedDeaths.sum(rows)))
		}}},
		Bars: []Bar{{Text: "no false deaths of other members in any cell", Of: falseDeaths.sum}},
	}
	for _, kind := range []string{"blocked", "paused"} {
		for _, n := range []int{2, 3, 4, 8} {
			for _, d := range []string{"500ms", "2s"} {
				s.Lines = append(s.Lines, Line{
					Label: fmt.Sprintf("%s, %s, D = %s", kind, sizeLabel(n), d), Nodes: n, Scenario: fmt.Sprintf("%s:c=1,d=%s", kind, d),
				})
			}
		}
	}
	return s
}
