package report

import (
	"fmt"
	"io"
	"strings"
)

// Check prints the outcome of every pass criterion, and the runs that failed. It returns an error if a run failed, or
// if a criterion that is not advisory was missed. Frozen detectors are printed for comparison only.
func (r *Report) Check(w io.Writer) error {
	var out strings.Builder
	missed, failed := 0, 0
	for _, s := range r.options.sections() {
		fmt.Fprintln(&out, s.Title)
		for _, bar := range s.Bars {
			missed += r.printBar(&out, s, bar)
		}
		failed += r.printRuns(&out, s)
	}
	if _, err := io.WriteString(w, out.String()); err != nil {
		return err
	}
	if missed+failed > 0 {
		return fmt.Errorf("missed pass criteria: %d; failed runs: %d", missed, failed)
	}
	return nil
}

// printBar prints one criterion, and returns the number of misses that fail the report.
func (r *Report) printBar(out *strings.Builder, s Section, bar Bar) (missed int) {
	note := ""
	if bar.IsAdvisory {
		note = " (advisory)"
	}
	fmt.Fprintf(out, "  %s%s\n", bar.Text, note)
	for _, detector := range r.options.Detectors {
		outcome := bar.check(r, s, detector)
		fmt.Fprintf(out, "    %s: %s\n", detector, outcome)
		if strings.HasPrefix(outcome, missMark) && !bar.IsAdvisory && !IsFrozen(detector) {
			missed++
		}
	}
	return missed
}

// maxFailures is the maximum number of failed runs that are printed for a section.
const maxFailures = 5

// printRuns prints the failures and the cost of a section's runs, and returns the number of failures.
func (r *Report) printRuns(out *strings.Builder, s Section) (failed int) {
	runs, cpu := 0, 0.0
	for _, c := range r.options.cells(s) {
		for _, row := range r.of(c) {
			runs++
			cpu += row.CPU
			if row.Result.OK {
				continue
			}
			if failed++; failed <= maxFailures {
				failure, _, _ := strings.Cut(row.Result.Failure, "\n")
				fmt.Fprintf(out, "  failed: %s (`%s`)\n", failure, row.Result.Repeat)
			}
		}
	}
	fmt.Fprintf(out, "  %d runs", runs)
	if cpu > 0 {
		fmt.Fprintf(out, ", %s s of CPU time", format(cpu))
	}
	out.WriteString("\n")
	return failed
}
