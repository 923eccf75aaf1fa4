// Package turns measures hearsay's codec, protobuf-go and vtprotobuf. They take turns in one process on one core, and what
// counts is its CPU time, which includes collecting their garbage. So other load on the machine changes the ratios little.
//
// Command codec writes the program that calls Main with generated types. inputs.go has the messages, operations.go what the
// codecs do with them, and measure.go the clock.
package turns

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// The speeds that hearsay must reach, as multiples of the other codecs' speeds.
const (
	protobufGoBar = 2
	vtprotobufBar = 1
)

// Options are the flags of the program.
type Options struct {
	rounds  int
	each    time.Duration
	hasBars bool
}

// Register declares the flags.
func (o *Options) Register(flags *flag.FlagSet) {
	flags.IntVar(&o.rounds, "rounds", 11, "turns of each codec, of which the median counts")
	flags.DurationVar(&o.each, "each", 50*time.Millisecond, "CPU time of a turn, which should span several garbage collections")
	flags.BoolVar(&o.hasBars, "bars", true, "fail if hearsay misses a bar")
}

// A Comparison returns the rows of one message type. It fails if the codecs disagree about an input.
type Comparison func() ([]Row, error)

// Main parses the flags, prints the table, and exits after an error.
func Main(comparisons ...Comparison) {
	var o Options
	o.Register(flag.CommandLine)
	flag.Parse()
	runtime.GOMAXPROCS(1)
	if err := o.run(comparisons); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (o Options) run(comparisons []Comparison) error {
	if o.rounds < 1 || o.each <= 0 {
		return errors.New("-rounds and -each must be above zero")
	}
	var all []Row
	for _, comparison := range comparisons {
		rows, err := comparison()
		if err != nil {
			return err
		}
		all = append(all, rows...)
	}
	return o.printTable(os.Stdout, all)
}

// printTable measures the rows, and returns the missed bars.
func (o Options) printTable(w io.Writer, rows []Row) error {
	fmt.Fprint(w, benchreport.HeaderWithText([]int{0, 2}, "Message", "Bytes", "Operation", "hearsay, µs",
		"Speed, × protobuf-go", "Speed, × vtprotobuf", "Allocations: hearsay / protobuf-go / vtprotobuf"))
	var missed []error
	for _, r := range rows {
		m, err := measure(r.work, o.rounds, o.each)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name(), err)
		}
		fmt.Fprint(w, benchreport.Row(r.message, fmt.Sprint(r.bytes), string(r.operation),
			benchreport.Number(benchreport.Median(m[hearsay].micros)),
			benchreport.Fixed(m.speedBeside(protobufGo), 2), benchreport.Fixed(m.speedBeside(vtprotobuf), 2),
			fmt.Sprintf("%.0f / %.0f / %.0f", m[hearsay].allocations, m[protobufGo].allocations, m[vtprotobuf].allocations)))
		if o.hasBars {
			missed = append(missed, r.missedBars(m)...)
		}
	}
	fmt.Fprintf(w, "\n%s%s\n", benchreport.MeasuredWith, benchreport.Environment("protobuf", "vtprotobuf"))
	return errors.Join(missed...)
}

func (r Row) missedBars(m measurement) (missed []error) {
	for other, bar := range [codecs]float64{protobufGo: protobufGoBar, vtprotobuf: vtprotobufBar} {
		if speed := m.speedBeside(codec(other)); speed < bar {
			missed = append(missed, fmt.Errorf("%s: hearsay is %.2f times as fast as %v, want %v", r.name(), speed, codec(other), bar))
		}
	}
	if allocations := m[hearsay].allocations; r.operation == decodeReused && allocations > 0 {
		missed = append(missed, fmt.Errorf("%s: hearsay has %v allocations, want none", r.name(), allocations))
	}
	return missed
}
