// Command faults compares the failure detectors of hearsay and memberlist. Both run unmodified, on a network in
// memory and in virtual time. docs/benchmarks/membership.md has the method and its limits.
//
//	make compare NAME=detector                       # all tables; fails if hearsay misses a bar
//	make compare NAME=detector FLAGS='-title Pause'  # some experiments
//
// A [scenario] applies faults to a [cluster], whose members run on the hosts of a [network]. Each change of a view
// enters a [history], and a [tally] compares that with what really happened. An [experiment] repeats a scenario, and
// holds each [measure] against a [bar].
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
)

const exitFailure, exitUsage = 1, 2

func main() {
	o, err := parseOptions(os.Args[1:], os.Stdout)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	exitOnError(err, exitUsage)
	runAsTest(func(t *testing.T) {
		exitOnError(report(os.Stdout, newRunner(t, o)), exitFailure)
		os.Exit(0) // before package testing prints its verdict
	})
}

func exitOnError(err error, code int) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		os.Exit(code)
	}
}

// runAsTest calls a function and exits. Go offers virtual time only to the holder of a testing.T.
func runAsTest(f func(*testing.T)) {
	os.Args = os.Args[:1] // package testing would reject this command's flags
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "faults", F: f}}, nil, nil)
}

// report runs and prints what the options ask for. It writes the data even if a bar is missed.
func report(w io.Writer, r *runner) error {
	fmt.Fprintf(w, "%s\n\n", environment())
	data := newDataFile(r.arguments)
	data.Detection = r.table(w, "Detection", r.selected(detectionTable))
	data.Robustness = r.table(w, "Robustness", r.selected(robustnessTable))
	if r.title == "" {
		data.Curve = r.curve(w)
	}
	return errors.Join(data.write(r.dataPath), missedBars(slices.Concat(data.Detection, data.Robustness)))
}
