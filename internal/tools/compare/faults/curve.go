package main

import (
	"fmt"
	"io"
	"time"
)

// curveSettings trade the speed of detection against false deaths. Each library's quickest comes first.
var curveSettings = []struct {
	label   string
	library library
}{
	{"1 s", hearsayLibrary{pauseTolerance: time.Second}},
	{"2 s", hearsayLibrary{pauseTolerance: 2 * time.Second}},
	{"default", hearsayLibrary{}},
	{"6 s", hearsayLibrary{pauseTolerance: 6 * time.Second}},
	{"10 s", hearsayLibrary{pauseTolerance: 10 * time.Second}},
	{"2", memberlistLibrary{suspicionMult: 2}},
	{"3", memberlistLibrary{suspicionMult: 3}},
	{"default", memberlistLibrary{}},
	{"5", memberlistLibrary{suspicionMult: 5}},
	{"7", memberlistLibrary{suspicionMult: 7}},
}

// point is one setting on the curve.
type point struct {
	Library, Setting          string
	Detection                 summary // of a silent crash, in seconds
	PauseDeaths, OutageDeaths summary
}

// curve measures and prints the points.
func (r *runner) curve(w io.Writer) (points []point) {
	const format = "%-10v  %-30v  %-21v  %-25v  %v\n"
	fmt.Fprintf(w, "\n"+format, "Curve", "pause_tolerance, SuspicionMult", "silent crash, s", "false deaths in 20 pauses", "in 20 outages")
	for _, s := range curveSettings {
		p := point{
			Library:      s.library.name(),
			Setting:      s.label,
			Detection:    r.summarize(silentCrash, s.library, timeToDead),
			PauseDeaths:  r.summarize(mixedPauses, s.library, deaths),
			OutageDeaths: r.summarize(mixedOutages, s.library, deaths),
		}
		fmt.Fprintf(w, format, p.Library, p.Setting, p.Detection, p.PauseDeaths, p.OutageDeaths)
		points = append(points, p)
	}
	return points
}
