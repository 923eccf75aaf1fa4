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
)

// options is the command line.
type options struct {
	arguments []string
	runs      int    // 0 leaves the number to each experiment
	title     string // empty for the whole comparison
	dataPath  string
	logs      bool
}

// selected returns the experiments of a table that are to run.
func (o options) selected(table []experiment) []experiment {
	return slices.DeleteFunc(slices.Clone(table), func(e experiment) bool { return !strings.Contains(e.title, o.title) })
}

// parseOptions reads a command line. For -h, it prints to help and returns flag.ErrHelp.
func parseOptions(arguments []string, help io.Writer) (options, error) {
	o := options{arguments: arguments}
	flags := flag.NewFlagSet("faults", flag.ContinueOnError)
	flags.SetOutput(help)
	flags.StringVar(&o.dataPath, "data", "", "write the results to this JSON `file`, for make plots")
	flags.StringVar(&o.title, "title", "", "run only the experiments with this `text` in their title")
	flags.IntVar(&o.runs, "runs", 0, "the number of runs of each experiment (default: its own)")
	flags.BoolVar(&o.logs, "log", false, "print the logs of hearsay's nodes; best with -title and -runs 1")
	switch err := flags.Parse(arguments); {
	case err != nil:
		return o, err
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: select experiments with -title", flags.Arg(0))
	case o.runs < 0:
		return o, errors.New("-runs is negative: give a whole number from 1")
	case len(o.selected(slices.Concat(detectionTable, robustnessTable))) == 0:
		return o, fmt.Errorf("no title has the text %q: see experiments.go", o.title)
	}
	return o, o.checkDataPath()
}

// checkDataPath finds mistakes before minutes of work are lost.
func (o *options) checkDataPath() error {
	if o.dataPath == "" {
		return nil
	}
	if o.title != "" {
		return errors.New("-data needs the whole comparison: leave out -title")
	}
	if _, err := os.Stat(filepath.Dir(o.dataPath)); err != nil {
		return fmt.Errorf("-data: %w: make starts in internal/tools/compare, so use -data ../../../docs/benchmarks/detector.json", err)
	}
	return nil
}
