package main

import (
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// metric is the name of a measured quantity.
type metric string

const (
	joinTime       metric = "join"
	joinPackets    metric = "join packet bytes"
	settledPackets metric = "settled packet bytes"
	settledStreams metric = "settled stream bytes"
	settledCPU     metric = "settled CPU"

	updateHalf   metric = "update 50"
	updateMost   metric = "update 99"
	updateAll    metric = "update 100"
	writeAll     metric = "write 100"
	writePayload metric = "write bytes"
	leavePackets metric = "leave packets"
	leaveKnown   metric = "leave known"
	leaveGone    metric = "leave gone"
	crashFirst   metric = "crash first"
	crashRest    metric = "crash rest"

	quietPackets    metric = "quiet packets"
	quietBytes      metric = "quiet packet bytes"
	quietStreams    metric = "quiet stream bytes"
	quietCPU        metric = "quiet CPU"
	quietAllocs     metric = "quiet allocations"
	quietAllocated  metric = "quiet allocated"
	quietGoroutines metric = "quiet goroutines"
	quietHeap       metric = "quiet heap"

	starved metric = "starved"
)

// sample holds the measurements of one metric.
type sample struct {
	Values []float64
	// Late is the number of events that did not happen within their limit.
	Late int
}

func (s sample) isEmpty() bool { return len(s.Values) == 0 && s.Late == 0 }

// samples holds the measurements of one variant.
type samples map[metric]sample

func (s samples) add(m metric, value float64) {
	old := s[m]
	old.Values = append(old.Values, value)
	s[m] = old
}

// addTime adds a time in seconds, or counts it as late if it is never.
func (s samples) addTime(m metric, d time.Duration) {
	if d != never {
		s.add(m, d.Seconds())
		return
	}
	old := s[m]
	old.Late++
	s[m] = old
}

// merge adds the measurements of another run of the same variant.
func (s samples) merge(o samples) {
	for m, more := range o {
		old := s[m]
		s[m] = sample{append(old.Values, more.Values...), old.Late + more.Late}
	}
}

// median returns the median, where a late event is greater than every value. It returns NaN if
// there are no measurements or if the median is late.
func (s sample) median() float64 {
	if s.isEmpty() {
		return math.NaN()
	}
	middle := benchreport.Median(benchreport.WithTimeouts(s.Values, s.Late))
	if math.IsInf(middle, 0) {
		return math.NaN()
	}
	return middle
}
