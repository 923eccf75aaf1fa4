package main

import (
	"fmt"
	"strconv"
	"time"
)

// outcome is the result of one run.
type outcome struct {
	live, available        tally
	joinTime               time.Duration
	backlog                float64 // datagrams that reach a member during one stall
	datagramRate, byteRate float64 // sent, per member and second
	timedOut               bool
}

// measure is a figure of a run.
type measure struct {
	label string
	of    func(outcome) float64
}

var (
	timeToDead     = measure{"gone from all views, s", func(o outcome) float64 { return o.live.detection.Seconds() }}
	deaths         = measure{"false deaths", func(o outcome) float64 { return float64(o.live.impairedDrops + o.live.healthyDrops) }}
	impairedDeaths = measure{"deaths of impaired members", func(o outcome) float64 { return float64(o.live.impairedDrops) }}
	healthyDeaths  = measure{"deaths of healthy members", func(o outcome) float64 { return float64(o.live.healthyDrops) }}
	timeDead       = measure{"shown as dead for, s", func(o outcome) float64 { return o.live.absence.Seconds() }}
	timeToLive     = measure{"live again after, s", func(o outcome) float64 { return o.live.recovery.Seconds() }}
	viewChanges    = measure{"view changes", func(o outcome) float64 { return float64(o.live.viewChanges) }}

	timeToUnavailable   = measure{"unavailable in all views, s", func(o outcome) float64 { return o.available.detection.Seconds() }}
	impairedUnavailable = measure{"impaired members made unavailable", func(o outcome) float64 { return float64(o.available.impairedDrops) }}
	healthyUnavailable  = measure{"healthy members made unavailable", func(o outcome) float64 { return float64(o.available.healthyDrops) }}
	timeUnavailable     = measure{"unavailable for, s", func(o outcome) float64 { return o.available.absence.Seconds() }}
	timeToAvailable     = measure{"available again after, s", func(o outcome) float64 { return o.available.recovery.Seconds() }}

	timeToJoin   = measure{"all views complete, s", func(o outcome) float64 { return o.joinTime.Seconds() }}
	backlog      = measure{"datagrams that pile up", func(o outcome) float64 { return o.backlog }}
	datagramRate = measure{"datagrams per member and second", func(o outcome) float64 { return o.datagramRate }}
	byteRate     = measure{"bytes per member and second", func(o outcome) float64 { return o.byteRate }}
)

// summary is a measure over several runs.
type summary struct {
	Mean, Min, Max float64
	Runs           int
	Late           int // the number of runs that timed out
}

func (m measure) summarize(outcomes []outcome) summary {
	s := summary{Min: m.of(outcomes[0]), Runs: len(outcomes)}
	sum := 0.0
	for _, o := range outcomes {
		value := m.of(o)
		sum += value
		s.Min, s.Max = min(s.Min, value), max(s.Max, value)
		if o.timedOut {
			s.Late++
		}
	}
	s.Mean = sum / float64(s.Runs)
	return s
}

// String returns the mean, the range, and any timeouts.
func (s summary) String() string {
	text := number(s.Mean)
	if low, high := number(s.Min), number(s.Max); low != high {
		text += fmt.Sprintf(" (%s–%s)", low, high)
	}
	if s.Late > 0 {
		text += fmt.Sprintf("; %d timed out", s.Late)
	}
	return text
}

// number formats a value with three significant digits, or as a whole number.
func number(value float64) string {
	if value >= 100 {
		return strconv.FormatFloat(value, 'f', 0, 64)
	}
	return strconv.FormatFloat(value, 'g', 3, 64)
}
