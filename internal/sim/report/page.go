package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

var introduction = strings.ReplaceAll(`# Protocol results

These are results of the simulator, which runs the code of a node in virtual time. Equal seeds give equal runs on every
machine. [Measurements](measurements.md) has the results on real sockets. 'make sim-report' writes this page, in about
35 minutes on one core; do not edit it.

## Method

- Links have a latency of 1 to 2 ms and lose nothing, unless a section says otherwise. The configuration is the default
  one, with a pause tolerance of 3 s. Bytes are those of envelopes, without encryption and the headers of UDP.
- The detector 'hearsay' is that of this project. 'lifeguard' follows the Lifeguard paper, with the constants of memberlist.
  Its results were recorded once, before the release 7ee42df, with these rules in place of those of hearsay, and partly
  with more seeds.
- A run must also keep all rules of 'internal/sim/check'. They are checked after every step for up to 32 nodes, and once
  per probe interval for larger clusters. From 1,000 nodes on they are checked with one seed, and not at all for 10,000.
- "p50 / p99 / max" are the median, the 99th percentile and the maximum of all runs.
- Some sections have no table here. 'hearsay sim -report results.md -only quiet' writes the section "Quiet" with its
  table, and '-seeds 1-20' gives each line 20 seeds.
`, "'", "`")

// Write writes the page with the rows so far.
func (r *Report) Write(w io.Writer) error {
	p := page{report: r}
	p.WriteString(introduction)
	p.summary()
	for _, s := range r.options.sections() {
		p.section(s)
	}
	_, err := io.WriteString(w, p.String())
	return err
}

// page is a Markdown page.
type page struct {
	strings.Builder
	report *Report
}

func (p *page) table(head []string, lines [][]string) {
	for _, cells := range slices.Concat([][]string{head, slices.Repeat([]string{"---"}, len(head))}, lines) {
		fmt.Fprintf(p, "| %s |\n", strings.Join(cells, " | "))
	}
}

// summary writes the verdicts of all bars.
func (p *page) summary() {
	o := p.report.options
	var lines [][]string
	for _, s := range o.sections() {
		for i, bar := range s.Bars {
			line := []string{"", bar.Text}
			if i == 0 {
				line[0] = fmt.Sprintf("[%s](#%s)", s.Title, strings.ReplaceAll(strings.ToLower(s.Title), " ", "-"))
			}
			for _, detector := range o.Detectors {
				line = append(line, bar.check(p.report, s, detector))
			}
			lines = append(lines, line)
		}
	}
	p.WriteString("\n## Summary\n\nEach line is a bar: a bound that the protocol must meet. It has one value per line of the section's table, or the worst value of many.\n\n")
	p.table(append([]string{"", "bar"}, o.Detectors...), lines)
}

func (p *page) section(s Section) {
	fmt.Fprintf(p, "\n## %s\n\n%s\n", s.Title, s.Text)
	switch {
	case !s.IsForUsers && p.report.options.IsShort:
	case len(s.Variants) > 0:
		p.variants(s)
	default:
		p.lines(s)
	}
	runs, cpu, failures := 0, 0.0, ""
	for _, c := range p.report.options.cells(s) {
		for _, row := range p.report.of(c) {
			runs++
			cpu += row.CPU
			if !row.Result.OK && strings.Count(failures, "\n") < maxFailures {
				failure, _, _ := strings.Cut(row.Result.Failure, "\n")
				failures += fmt.Sprintf("- failed: %s (`%s`)\n", failure, row.Result.Repeat)
			}
		}
	}
	fmt.Fprintf(p, "\n%d runs", runs)
	if cpu > 0 {
		fmt.Fprintf(p, ", %s s of CPU time", format(cpu))
	}
	p.WriteString(".\n")
	if failures != "" {
		p.WriteString("\n" + failures)
	}
}

// maxFailures is the maximum number of failures that a section shows.
const maxFailures = 5

// lines writes a table with a line for each detector and a column for each metric.
func (p *page) lines(s Section) {
	head := []string{"", "detector"}
	for _, metric := range s.Metrics {
		head = append(head, metric.Name)
	}
	var table [][]string
	for _, c := range p.report.options.cells(s) {
		rows := p.report.of(c)
		line := []string{c.line.Label, c.detector}
		if c.detector != p.report.options.Detectors[0] {
			line[0] = ""
		}
		stored := frozenKey{c.detector, s.Title, c.line.Label}
		if line[0] == "" && IsFrozen(c.detector) && stored.cell(len(s.Metrics), "0") == "0" {
			continue
		}
		for i, metric := range s.Metrics {
			line = append(line, stored.cell(i, metric.Format(rows)))
		}
		table = append(table, append(line, stored.cell(len(s.Metrics), runCount(rows))))
	}
	p.WriteString("\n")
	p.table(append(head, "runs"), table)
}

// variants writes a table with a column for each variant, and the detectors side by
// side in each cell.
func (p *page) variants(s Section) {
	detectors := p.report.options.Detectors
	head := []string{""}
	for _, variant := range s.Variants {
		head = append(head, variant.Label)
	}
	var table [][]string
	for _, l := range s.Lines {
		line := []string{l.Label}
		var all []Row
		for column, variant := range s.Variants {
			words := make([]string, len(detectors))
			for i, detector := range detectors {
				rows := p.report.of(cell{l, variant, detector})
				words[i] = frozenKey{detector, s.Title, l.Label}.cell(column, s.Metrics[0].Format(rows))
				all = append(all, rows...)
			}
			line = append(line, strings.Join(words, " / "))
		}
		table = append(table, append(line, runCount(all)))
	}
	fmt.Fprintf(p, "\n%s, %s:\n\n", s.Metrics[0].Name, strings.Join(detectors, " / "))
	p.table(append(head, "runs"), table)
}

// runCount returns the number of runs and failures.
func runCount(rows []Row) string {
	if failed := failures.sum(rows); failed > 0 {
		return fmt.Sprintf("%d, **%s failed**", len(rows), format(failed))
	}
	return fmt.Sprint(len(rows))
}
