package turns

// This file lets the codecs take turns at one operation.

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

type codec int

const (
	hearsay codec = iota
	protobufGo
	vtprotobuf
	codecs // their number
)

func (c codec) String() string { return [codecs]string{"hearsay", "protobuf-go", "vtprotobuf"}[c] }

// work has a function for each codec, which performs an operation once.
type work [codecs]func() error

// cost is what one operation costs a codec.
type cost struct {
	micros      []float64 // of CPU, in each round
	allocations float64
}

type measurement [codecs]cost

// speedBeside compares hearsay with another codec round by round, because the speed of a virtual machine drifts.
func (m measurement) speedBeside(other codec) float64 {
	var ratios []float64
	for round, took := range m[hearsay].micros {
		ratios = append(ratios, m[other].micros[round]/took)
	}
	return benchreport.Median(ratios)
}

func measure(w work, rounds int, each time.Duration) (measurement, error) {
	var m measurement
	var counts [codecs]int
	for c := range codecs {
		if err := w[c](); err != nil {
			return m, fmt.Errorf("%v: %w", c, err)
		}
		counts[c] = countFor(w[c], each)
		m[c].allocations = testing.AllocsPerRun(20, func() { _ = w[c]() })
	}
	for round := range rounds {
		for turn := range codecs {
			// A codec inherits the heap of the one before it, so the order changes.
			c := turn
			if round%2 == 1 {
				c = (codecs - turn) % codecs
			}
			m[c].micros = append(m[c].micros, repeat(w[c], counts[c]).Seconds()*1e6/float64(counts[c]))
		}
	}
	return m, nil
}

// countFor returns the number of operations that take about the given time.
func countFor(operation func() error, want time.Duration) int {
	for count := 1; ; count *= 2 {
		if took := repeat(operation, count); took > want/4 {
			return 1 + int(time.Duration(count)*want/took)
		}
	}
}

// repeat returns the CPU time of some operations. It ignores errors, because the operation has succeeded before.
func repeat(operation func() error, count int) time.Duration {
	began := cpuTime()
	for range count {
		_ = operation()
	}
	return cpuTime() - began
}

func cpuTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t); err != nil {
		panic(err)
	}
	return time.Duration(t.Nano())
}
