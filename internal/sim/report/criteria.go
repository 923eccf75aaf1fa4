package report

import (
	"fmt"
	"io"
	"strings"
)

// WriteCriteria writes the outcome of every pass criterion, and the runs that failed.
func (r *Report) WriteCriteria(w io.Writer) error {
	var out strings.Builder
	for _, s := range r.options.sections() {
		fmt.Fprintln(&out, s.Title)
		for _, bar := range s.Bars {
			fmt.Fprintf(&out, "  %s\n", bar.Text)
			for _, detector := range r.options.Detectors {
				fmt.Fprintf(&out, "    %s: %s\n", detector, bar.check(r, s, detector))
			}
		}
		r.printRuns(&out, s)
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// maxFailures is the maximum number of failed runs that are printed for a section.
const maxFailures = 5

// printRuns prints the failures and the cost of a section's runs.
func (r *Report) printRuns(out *strings.Builder, s Section) {
	runs, failed, cpu := 0, 0, 0.0
	for _, c := range r.options.cells(s) {
		for _, row := range r.of(c) {
			runs++
			cpu += row.CPU
			if row.Result.OK {
				continue
			}
			failed++
			if failed <= maxFailures {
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
}
