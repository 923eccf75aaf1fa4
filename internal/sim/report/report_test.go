package report

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

// smallReport has the options of a report that takes a moment.
func smallReport() Options {
	return Options{
		Sections: []Section{
			{
				Title: "Crashes", Text: "About crashes.",
				Lines:   []Line{{Label: "three", Scenario: "crash:times=1", Nodes: 3}, {Label: "five", Scenario: "crash:times=1", Nodes: 5, MaxSeeds: 1}},
				Metrics: []Metric{detection.distribution("detection, s"), column("undetected", undetected.sum)},
				Bars: []Bar{
					{Text: "detection ≤ 1 min", Of: detection.max, Max: 60, Unit: "s"},
					{Text: "detection ≤ 1 ms", Lines: []string{"five"}, Of: detection.max, Max: 0.001, Unit: "s"},
				},
			},
			{
				Title: "Splits", Text: "About splits.",
				Lines:    []Line{{Label: "split", Scenario: "split", Nodes: 4}, {Label: "too large", Scenario: "split", Nodes: 5000}},
				Variants: []Variant{{"one", "for=1s"}, {"two", "for=2s"}},
				Metrics:  []Metric{tablesAgree("healed").distribution("agreement, s")},
			},
		},
		Detectors: Detectors[:1], Seeds: 2, MaxNodes: 10, Parallel: 2,
	}
}

// mustRun makes all runs of a report and returns the page.
func mustRun(t *testing.T, o Options, dir string) string {
	t.Helper()
	r, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Run(context.Background()); err != nil {
		t.Fatal(err)
	}
	return mustWrite(t, r)
}

func mustWrite(t *testing.T, r *Report) string {
	t.Helper()
	var page strings.Builder
	if err := r.Write(&page); err != nil {
		t.Fatal(err)
	}
	return page.String()
}

func TestPageHasEveryCell(t *testing.T) {
	o, calls := smallReport(), 0
	o.Progress = func(done, all int) {
		if calls++; done != calls || all != 7 {
			t.Errorf("progress is %d of %d, want %d of 7", done, all, calls)
		}
	}
	page := mustRun(t, o, "")
	for _, want := range []string{
		"## Crashes", "| three |", "| five |", "| 2 |", "| 1 |", "## Splits", "| split |", "| Case | one | two | Runs |", "| 4 |",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("no %q in\n%s", want, page)
		}
	}
	if strings.Contains(page, "too large") {
		t.Error("the page has a line above MaxNodes")
	}
}

func TestShortPageHasUsualSeedsAndOnlyTheTablesForUsers(t *testing.T) {
	o := smallReport()
	o.Seeds, o.IsShort, o.Sections[0].IsForUsers, o.Sections[1].Seeds = 0, true, true, 1
	dir := t.TempDir()
	page := mustRun(t, o, dir)
	if printed, _ := check(t, o, dir); !strings.Contains(printed, "Splits\n  2 runs") {
		t.Errorf("the omitted section was not checked:\n%s", printed)
	}
	for text, want := range map[string]bool{"| three |": true, "| 3 |": true, "About splits": false, "✓": false, "| split |": false} {
		if strings.Contains(page, text) != want {
			t.Errorf("%q is not %v in\n%s", text, want, page)
		}
	}
}

// check checks the rows that are saved in dir.
func check(t *testing.T, o Options, dir string) (string, error) {
	t.Helper()
	r, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	var printed strings.Builder
	err = r.WriteCriteria(&printed)
	return printed.String(), err
}

func TestCriteriaAreMarkedAsMetOrMissed(t *testing.T) {
	dir, o := t.TempDir(), smallReport()
	mustRun(t, o, dir)
	printed, err := check(t, o, dir)
	if err != nil || !strings.Contains(printed, "1 ms\n    hearsay: ✗ ") || !strings.Contains(printed, "1 min\n    hearsay: ✓ ") {
		t.Errorf("got %v and\n%s", err, printed)
	}
}

// The runs take too long for a test, so this writes the page without their results.
func TestDefaultPageHasTheSectionsForUsers(t *testing.T) {
	r, _ := Open("", Options{Sections: Sections(), Detectors: Detectors, IsShort: true, MaxNodes: math.MaxInt})
	page := mustWrite(t, r)
	for _, s := range Sections() {
		if isShown := strings.Contains(page, "\n## "+s.Title+"\n"); isShown != s.IsForUsers {
			t.Errorf("section %q: shown is %v, want %v", s.Title, isShown, s.IsForUsers)
		}
	}
}

func TestInterruptedReportContinues(t *testing.T) {
	dir, o := t.TempDir(), smallReport()
	o.Seeds = 1
	mustRun(t, o, dir)
	name := filepath.Join(dir, "rows.jsonl")
	rows, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	// The last line is incomplete: its run is missing, like those of the second seed.
	if err := os.WriteFile(name, rows[:len(rows)-10], 0o666); err != nil {
		t.Fatal(err)
	}
	runs := 0
	o.Seeds, o.Progress = 2, func(int, int) { runs++ }
	page := mustRun(t, o, dir)
	if runs != 4 {
		t.Errorf("%d runs, and 4 of 7 were missing", runs)
	}
	if whole := mustRun(t, smallReport(), ""); page != whole {
		t.Errorf("the page of an interrupted report is\n%s\nand without an interruption\n%s", page, whole)
	}
}

func TestRowsOfAnotherVersionAreDiscarded(t *testing.T) {
	dir, o := t.TempDir(), smallReport()
	mustRun(t, o, dir)
	name := filepath.Join(dir, "rows.jsonl")
	rows, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	stale := strings.ReplaceAll(string(rows), `"log_hash":"`, `"log_hash":"x`)
	if err := os.WriteFile(name, []byte(stale), 0o666); err != nil {
		t.Fatal(err)
	}
	runs := 0
	o.Progress = func(int, int) { runs++ }
	if mustRun(t, o, dir); runs != 7 {
		t.Errorf("%d of 7 runs were repeated", runs)
	}
}

func TestReportShowsFailures(t *testing.T) {
	o := smallReport()
	r, _ := Open("", o)
	c := o.cells(o.Sections[0])[0]
	for i, result := range []scenario.Result{{OK: true}, {Failure: "it broke\nrepeat with: command", Repeat: "command"}} {
		if err := r.add(Row{Run: c.run(i + 1), Result: result}); err != nil {
			t.Fatal(err)
		}
	}
	var printed strings.Builder
	if err := r.WriteCriteria(&printed); err != nil {
		t.Fatal(err)
	}
	page := mustWrite(t, r) + printed.String()
	for _, want := range []string{"2, **1 failed**", "failed: it broke (`command`)", "not run"} {
		if !strings.Contains(page, want) {
			t.Errorf("no %q in\n%s", want, page)
		}
	}
}

func TestInvalidScenarioOrCancelledContextEndsReport(t *testing.T) {
	o := smallReport()
	o.Sections[0].Lines[0].Scenario = "missing"
	r, _ := Open("", o)
	if err := r.Run(context.Background()); err == nil || !strings.Contains(err.Error(), `"missing"`) {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	r, _ = Open("", smallReport())
	if err := r.Run(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestSectionsAreValid(t *testing.T) {
	o := Options{Sections: Sections(), Detectors: Detectors[:1], Seeds: 1, MaxNodes: math.MaxInt}
	titles := map[string]bool{}
	for _, s := range o.sections() {
		if titles[s.Title] || s.Text == "" || len(s.Metrics) == 0 || len(s.Variants) > 0 && len(s.Metrics) != 1 {
			t.Errorf("section %q: the title is not unique, or the text or metrics are wrong", s.Title)
		}
		titles[s.Title] = true
		labels := map[string]bool{}
		for _, line := range s.Lines {
			if labels[line.Label] {
				t.Errorf("%s: the label %q is not unique", s.Title, line.Label)
			}
			labels[line.Label] = true
		}
		for _, bar := range s.Bars {
			for _, label := range bar.Lines {
				if !labels[label] {
					t.Errorf("%s: the bar %q has the unknown line %q", s.Title, bar.Text, label)
				}
			}
		}
		for _, c := range o.cells(s) {
			if err := c.run(1).request().Validate(); err != nil {
				t.Errorf("%s, %s: %v", s.Title, c.line.Label, err)
			}
		}
	}
}

func TestBarComparesWorstValue(t *testing.T) {
	s := Section{Lines: []Line{{Label: "a", Scenario: "x"}, {Label: "b", Scenario: "y"}, {Label: "c", Scenario: "z"}}}
	r, _ := Open("", Options{Detectors: []string{"d"}, Seeds: 2})
	for i, line := range s.Lines[:2] {
		for seed := range 2 {
			result := scenario.Result{Detection: []float64{float64(1 + 2*i + seed)}} // 1 and 2, 3 and 4
			if err := r.add(Row{Run: cell{line: line, detector: "d"}.run(seed + 1), Result: result}); err != nil {
				t.Fatal(err)
			}
		}
	}
	tests := []struct {
		bar  Bar
		want string
	}{
		{Bar{Of: detection.max, Max: 4, Unit: "s"}, "✓ 2 / 4 s, 1 not run"},
		{Bar{Of: detection.max, Max: 3}, "✗ 2 / 4, 1 not run"},
		{Bar{Of: detection.max, Max: 3, Lines: []string{"a"}}, "✓ 2"},
		{Bar{Of: detection.median, Min: 2, Lines: []string{"a", "b"}}, "✗ 1 / 3"},
		{Bar{Of: detection.max, Lines: []string{"c"}}, "not run"},
		{Bar{Of: detection.median, Ratio: true, Lines: []string{"a", "b"}, Max: 3, Unit: "×"}, "✓ 3 ×"},
		{Bar{Of: detection.median, Ratio: true, Lines: []string{"a", "c"}, Max: 3}, "not run"},
	}
	for _, test := range tests {
		if got := test.bar.check(r, s, "d"); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestFormatAndQuantile(t *testing.T) {
	for x, want := range map[float64]string{
		0: "0", 0.00123: "0.0012", 0.05: "0.05", 3.456: "3.46", 12.34: "12.3", 1234.25: "1234", 7: "7", math.Inf(1): "never", -1.5: "-1.5",
	} {
		if got := format(x); got != want {
			t.Errorf("format(%v) is %q, want %q", x, got, want)
		}
	}
	if got := quantile([]float64{4, 1, 3, 2}, 0.5); got != 2 {
		t.Errorf("the median is %v", got)
	}
	if got := quantile([]float64{4, 1, 3, 2}, 0.99); got != 4 {
		t.Errorf("the 99th percentile is %v", got)
	}
	if got := quantile(nil, 0.5); !math.IsNaN(got) {
		t.Errorf("the median of no values is %v", got)
	}
	if got := undetected.sum([]Row{{Result: scenario.Result{Undetected: 2, Missed: 1}}, {}}); got != 3 {
		t.Errorf("the sum is %v", got)
	}
}

// A new label or column must not hide a frozen result, or show it under another name.
func TestFrozenResultsFitTheSections(t *testing.T) {
	cells := make(map[frozenKey]int)
	for _, detector := range FrozenDetectors {
		for _, s := range Sections() {
			for _, line := range s.Lines {
				cells[frozenKey{detector, s.Title, line.Label}] = cmp.Or(len(s.Variants), len(s.Metrics)+1)
			}
			for _, bar := range s.Bars {
				cells[frozenKey{detector, s.Title, bar.Text}] = 1
			}
		}
	}
	for key, stored := range frozen() {
		if len(stored) != cells[key] {
			t.Errorf("frozen.tsv has %d cells for %q, and the page %d", len(stored), key, cells[key])
		}
	}
}
