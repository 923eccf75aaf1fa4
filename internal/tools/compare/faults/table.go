package main

import (
	"fmt"
	"io"
	"strings"
)

// row is one measure of one experiment.
type row struct {
	Title, Measure      string
	Members             int
	Hearsay, Memberlist summary
	Bar                 string
	Missed              bool
}

func (r *runner) row(e experiment, b bar) row {
	ours, theirs := r.summarize(e, hearsayLibrary{logs: r.logs}, b.measure), r.summarize(e, memberlistLibrary{}, b.measure)
	return row{
		Title: e.title, Measure: b.measure.label, Members: e.size,
		Hearsay: ours, Memberlist: theirs, Bar: b.text, Missed: b.isMissed(ours, theirs),
	}
}

// table runs experiments, and prints each row as soon as it is known.
func (r *runner) table(w io.Writer, title string, experiments []experiment) (rows []row) {
	printHeader(w, title)
	for _, e := range experiments {
		for _, b := range e.bars {
			row := r.row(e, b)
			row.print(w)
			rows = append(rows, row)
		}
	}
	return rows
}

func printHeader(w io.Writer, title string) {
	fmt.Fprintln(w)
	printCells(w, title, "n", "runs", "mean (range)", "hearsay", "memberlist", "bar")
}

func (r row) print(w io.Writer) {
	bar := r.Bar
	if r.Missed {
		bar += " MISSED"
	}
	printCells(w, r.Title, r.Members, r.Hearsay.Runs, r.Measure, r.Hearsay, r.Memberlist, bar)
}

func printCells(w io.Writer, cells ...any) {
	fmt.Fprintln(w, strings.TrimSpace(fmt.Sprintf("%-38v %4v %4v  %-33v  %-21v  %-21v  %v", cells...)))
}

// missedBars returns an error that lists the missed bars, or nil.
func missedBars(rows []row) error {
	var list strings.Builder
	for _, r := range rows {
		if r.Missed {
			fmt.Fprintf(&list, "\n  %s: %s\n    make compare NAME=detector FLAGS='-title %q'", r.Title, r.Measure, r.Title)
		}
	}
	if list.Len() == 0 {
		return nil
	}
	return fmt.Errorf("hearsay misses these bars; each command runs the experiment alone:%s", &list)
}
