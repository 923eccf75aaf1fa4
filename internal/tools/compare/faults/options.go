package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The parts of the comparison.
const detectionPart, robustnessPart, curvePart = "detection", "robustness", "curve"

// options is the command line.
type options struct {
	arguments []string
	runs      int    // 0 leaves the number to each experiment
	only      string // the name of a library, or empty for both

	// For the comparison:
	part     string // empty for all
	dataPath string

	// For a single scenario:
	scenario   scenario
	sizes      []int
	hearsay    hearsayLibrary
	memberlist memberlistLibrary
}

func (o *options) includes(part string) bool { return o.part == "" || o.part == part }

// parseOptions reads a command line. For -h, it prints to help and returns flag.ErrHelp.
func parseOptions(arguments []string, help io.Writer) (o options, err error) {
	o.arguments = arguments
	p := newParameters()
	if len(arguments) > 0 && !strings.HasPrefix(arguments[0], "-") {
		if o.scenario, err = findScenario(arguments[0]); err != nil {
			return o, err
		}
		arguments = arguments[1:]
		o.declareScenario(p)
	} else {
		p.Func("part", "run only this part: detection, robustness or curve", oneOf(&o.part, detectionPart, robustnessPart, curvePart))
		p.StringVar(&o.dataPath, "data", "", "write the results to this JSON `file`, for make plots")
	}
	p.count(&o.runs, "runs", 1, "the number of runs of each experiment")
	p.Func("only", "run only this library: hearsay or memberlist", oneOf(&o.only, o.hearsay.name(), o.memberlist.name()))

	switch err := p.Parse(arguments); {
	case errors.Is(err, flag.ErrHelp):
		printUsage(help, p)
		return o, err
	case err != nil:
		return o, fmt.Errorf("%w; -h lists the flags, and after the name of a scenario those of the scenario", err)
	case p.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: name one scenario before all flags, as in: pause -n 5,16", p.Arg(0))
	case p.targets != nil && *p.targets >= slices.Min(o.sizes):
		return o, fmt.Errorf("-members %d leaves no healthy member to observe: lower it, or give -n %d or more", *p.targets, *p.targets+1)
	}
	o.memberlist.probeInterval = o.hearsay.probeInterval
	return o, errors.Join(o.hearsay.validate(), o.checkDataPath())
}

func (o *options) declareScenario(p *parameters) {
	o.runs, o.sizes = 10, []int{16}
	o.scenario.declare(p)
	p.Func("n", "the sizes of the clusters, such as 5,16 (default 16)", o.setSizes)
	p.duration(&o.hearsay.probeInterval, "probe-interval", time.Millisecond, "the probe interval of both libraries")
	p.duration(&o.hearsay.pauseTolerance, "pause-tolerance", time.Millisecond, "hearsay's pause_tolerance")
	p.BoolVar(&o.hearsay.quickReturn, "quick-return", false, "hearsay's quick_return")
	p.BoolVar(&o.hearsay.logs, "log", false, "print the logs of hearsay's nodes; best with -runs 1")
	p.count(&o.memberlist.suspicionMult, "suspicion-mult", 1, "memberlist's SuspicionMult")
	p.BoolVar(&o.memberlist.noTCPPings, "no-tcp-pings", false, "memberlist's DisableTcpPings")
}

func (o *options) setSizes(list string) error {
	texts := strings.Split(list, ",")
	o.sizes = make([]int, len(texts))
	for i, text := range texts {
		if err := sizeValue(&o.sizes[i]).Set(text); err != nil {
			return err
		}
	}
	return nil
}

// checkDataPath finds mistakes before minutes of work are lost.
func (o *options) checkDataPath() error {
	if o.dataPath == "" {
		return nil
	}
	if o.part != "" || o.only != "" {
		return errors.New("-data needs the whole comparison: leave out -part and -only")
	}
	if _, err := os.Stat(filepath.Dir(o.dataPath)); err != nil {
		return fmt.Errorf("-data: %w: make starts in internal/tools/compare, so use -data ../../../docs/benchmarks/detector.json", err)
	}
	return nil
}

func oneOf(field *string, choices ...string) func(string) error {
	return func(text string) error {
		if !slices.Contains(choices, text) {
			return fmt.Errorf("give one of %s", strings.Join(choices, ", "))
		}
		*field = text
		return nil
	}
}

func findScenario(name string) (scenario, error) {
	var names []string
	for _, entry := range catalogue() {
		if entry.name() == name {
			return entry.scenario, nil
		}
		names = append(names, entry.name())
	}
	return nil, fmt.Errorf("there is no scenario %q: give one of %s", name, strings.Join(names, ", "))
}

func printUsage(w io.Writer, p *parameters) {
	fmt.Fprint(w, `Usage:
  detector [FLAGS]            run the comparison, and fail if hearsay misses a bar
  detector SCENARIO [FLAGS]   run one scenario; "SCENARIO -h" lists its flags

Scenarios:
`)
	for _, entry := range catalogue() {
		fmt.Fprintf(w, "  %-14s %s\n", entry.name(), entry.description)
	}
	fmt.Fprintln(w, "\nFlags:")
	p.SetOutput(w)
	p.PrintDefaults()
}
