package simcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/report"
	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

type simFlags struct {
	list      bool
	scenario  string
	nodes     int
	seeds     string
	detector  string
	json      bool
	log       string
	packets   bool
	parallel  int
	unchecked bool
	keepGoing bool
	progress  bool
	report    string
	rows      string
	stored    bool
	only      string
	firstSeed uint64
	seedCount uint64
}

// detectors are the values of -detector.
var detectors = slices.Concat(sim.Detectors, report.FrozenDetectors)

// maxSeeds is the maximum number of seeds of one command.
const maxSeeds = 10_000_000

func (f *simFlags) register(flags *pflag.FlagSet) {
	flags.BoolVar(&f.list, "list", false, "list all scenarios with their parameters")
	flags.StringVar(&f.scenario, "scenario", "", "`name` of the scenario, with parameters: crash:times=3,gap=20s")
	flags.IntVar(&f.nodes, "nodes", 0, "number of nodes; 0 means the default of the scenario. With -report: size of the largest cluster")
	flags.StringVar(&f.seeds, "seeds", "1", "`seed` or range of seeds: 1-20. With -report: a range sets the number of seeds")
	flags.StringVar(&f.detector, "detector", "", "failure detector: "+strings.Join(detectors, ", ")+"; empty means the default one. lifeguard and swim print recorded results. With -report: one or several, separated by commas")
	flags.BoolVar(&f.json, "json", false, "print one JSON object for each run")
	flags.StringVar(&f.log, "log", "", "write the event log to this `file`; needs a single seed. A failed run always writes its log")
	flags.BoolVar(&f.packets, "packets", false, "add a line for each datagram to -log")
	flags.IntVar(&f.parallel, "parallel", runtime.GOMAXPROCS(0), "number of concurrent runs")
	flags.BoolVar(&f.unchecked, "unchecked", false, "skip the invariant checks, to measure speed")
	flags.BoolVar(&f.keepGoing, "keep-going", false, "continue with the next seed after a failure")
	flags.BoolVar(&f.progress, "progress", false, "show a progress bar even if stderr is not a terminal")
	flags.StringVar(&f.report, "report", "", "run the benchmark scenarios, write their results to this Markdown `file`, and print which pass criteria hold")
	flags.StringVar(&f.rows, "rows", "", "save the report's results in this `directory`, and skip runs that are already saved")
	flags.BoolVar(&f.stored, "stored", false, "write -report from the results in -rows, without running anything")
	flags.StringVar(&f.only, "only", "", "restrict the report to sections whose title contains this `text`, or one of several texts separated by commas")
}

// validate checks the combination of the flags, and parses -seeds.
func (f *simFlags) validate() error {
	var err error
	if f.firstSeed, f.seedCount, err = parseSeeds(f.seeds); err != nil {
		return err
	}
	switch {
	case f.list:
		return nil
	case f.isReport() && f.scenario != "":
		return cli.Usagef("-scenario cannot be combined with -report or -rows")
	case !f.isReport() && (f.stored || f.only != ""):
		return cli.Usagef("-stored and -only need -report")
	case f.stored && f.rows == "":
		return cli.Usagef("-stored needs -rows")
	case !f.isReport() && f.scenario == "":
		return cli.Usagef("-scenario is missing: \"hearsay sim -list\" lists the scenarios")
	case f.nodes < 0 || f.nodes > sim.MaxNodes:
		return cli.Usagef("-nodes %d: give 1 to %d, or 0 for the default", f.nodes, sim.MaxNodes)
	case f.parallel < 1:
		return cli.Usagef("-parallel %d: give at least 1", f.parallel)
	case f.seedCount > 1 && f.log != "":
		return cli.Usagef("-log needs a single seed, and -seeds %s has %d", f.seeds, f.seedCount)
	case f.packets && f.log == "":
		return cli.Usagef("-packets needs -log")
	case f.isReport():
		return nil
	}
	request := f.request(f.firstSeed)
	if report.IsFrozen(f.detector) {
		request.Detector = ""
	}
	if err := request.Validate(); err != nil {
		return cli.Usagef("%v", err)
	}
	return nil
}

func (f *simFlags) isReport() bool { return f.report != "" || f.rows != "" }

// parseSeeds parses "7" or "1-20".
func parseSeeds(text string) (first, count uint64, err error) {
	from, to, isRange := strings.Cut(text, "-")
	first, err = strconv.ParseUint(from, 10, 64)
	last := first
	if err == nil && isRange {
		last, err = strconv.ParseUint(to, 10, 64)
	}
	switch {
	case err != nil:
		return 0, 0, cli.Usagef("-seeds %q: give a number, or a range such as 1-20", text)
	case last < first:
		return 0, 0, cli.Usagef("-seeds %q: the last seed is less than the first", text)
	case last-first >= maxSeeds:
		return 0, 0, cli.Usagef("-seeds %q: give at most %d seeds", text, maxSeeds)
	}
	return first, last - first + 1, nil
}

// Command returns "hearsay sim".
func Command() *cobra.Command {
	var f simFlags
	c := &cobra.Command{
		Use:   "sim",
		Short: "Simulate clusters in virtual time",
		Long: `Runs simulated clusters in virtual time, injects faults, and checks the protocol's invariants.
The same seed always produces the same run.`,
		Example: `  # List all scenarios.
  hearsay sim -list
  # Kill 20 processes one after the other, in 20 clusters of 128 nodes.
  hearsay sim -scenario crash:times=20 -nodes 128 -seeds 1-20
  # Write the event log of one run.
  hearsay sim -scenario split:share=0.25 -nodes 32 -seeds 7 -log split.log
  # Run 1,000 clusters with random options and faults.
  hearsay sim -scenario swarm -seeds 1-1000
  # Write part of the benchmark report, with small clusters and few seeds.
  hearsay sim -report results.md -only quiet,crash -nodes 16 -seeds 1-2`,
		PreRunE: func(*cobra.Command, []string) error { return f.validate() },
		RunE:    func(c *cobra.Command, _ []string) error { return f.run(c.Context(), c.OutOrStdout(), c.ErrOrStderr()) },
	}
	f.register(c.Flags())
	return c
}

func (f *simFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	if f.list {
		return listScenarios(stdout)
	}
	f.setGCPercent()
	if f.isReport() {
		return f.writeReport(ctx, stdout, stderr)
	}
	if report.IsFrozen(f.detector) {
		return f.printFrozen(stdout, stderr)
	}
	return f.runSeeds(ctx, stdout, stderr)
}

// smallGCPercent is the garbage collection target for small clusters. Most of their
// memory becomes garbage.
const smallGCPercent = 400

// setGCPercent sets the garbage collection target, unless the environment variable GOGC
// is set.
func (f *simFlags) setGCPercent() {
	switch {
	case os.Getenv("GOGC") != "":
	case f.nodes >= report.LargeNodes:
		debug.SetGCPercent(report.LargeGCPercent)
	default:
		debug.SetGCPercent(smallGCPercent)
	}
}

func (f *simFlags) request(seed uint64) scenario.Request {
	return scenario.Request{
		Scenario: f.scenario, Nodes: f.nodes, Seed: seed, Detector: f.detector,
		Unchecked: f.unchecked, Packets: f.packets,
	}
}

func listScenarios(stdout io.Writer) error {
	w := terminal.NewTable(stdout, "SCENARIO\tNODES\tDESCRIPTION")
	for _, s := range scenario.All() {
		fmt.Fprintf(w, "%s\t%d\t%s\n", s.Name, s.Nodes, s.Summary)
		for _, p := range s.Params {
			fmt.Fprintf(w, "  :%s=%v\t\t  %s\n", p.Name, p.Default, p.Help)
		}
	}
	fmt.Fprintf(w, "\ndetectors: %s\n", strings.Join(detectors, ", "))
	return w.Flush()
}
