package diagnosis

import (
	"fmt"
	"slices"
)

// Operators count faults, not reports. This file groups findings into problems, which the commands and the web UI show.

// Problem is one fault.
type Problem struct {
	Kind    string  `json:"kind"`
	Subject Subject `json:"subject"`
	// Findings are the reports of the fault. There is at least one.
	Findings []Finding `json:"findings"`
	// Consequences are the findings that follow from it.
	Consequences []Finding `json:"consequences,omitempty"`
}

// key is equal for the findings of one fault.
func (c Cause) key() string {
	switch c.Subject.Type {
	case OfMember, OfMap: // all maps of a member share its disk
		return fmt.Sprintf("%q %q", c.Kind, c.Subject.Members)
	}
	return fmt.Sprintf("%q %q", c.Kind, c.Subject.Names)
}

// Join makes one list of findings from several sources and releases, as Combine would.
func Join(lists ...[]Finding) []Finding { return findings(slices.Concat(lists...)).tidy() }

// Problems groups findings. They need not be the result of Join.
func Problems(all []Finding) (problems []Problem) {
	all = Join(all)
	places := make(map[string]int)
	for _, f := range all {
		if f.Cause != nil {
			continue
		}
		key := Cause{f.Kind, f.Subject}.key()
		if _, isKnown := places[key]; !isKnown {
			places[key], problems = len(problems), append(problems, Problem{Kind: f.Kind, Subject: f.Subject})
		}
		p := &problems[places[key]]
		p.Subject, p.Findings = p.Subject.with(f.Subject), append(p.Findings, f)
	}
	for _, f := range all {
		if f.Cause != nil {
			p := &problems[places[f.Cause.key()]]
			p.Consequences = append(p.Consequences, f)
		}
	}
	return problems
}

// Lines returns a heading, and the lines that belong below it. They have each remedy once, and are safe for a terminal.
func (p Problem) Lines() (heading string, lines []string) {
	var remedies []string
	add := func(f Finding, text, indent string) {
		lines = append(lines, text)
		if !slices.Contains(remedies, f.Remedy) {
			remedies, lines = append(remedies, f.Remedy), append(lines, indent+f.Advice())
		}
	}
	for _, f := range p.Findings {
		add(f, f.statement(), "")
	}
	for _, f := range p.Consequences {
		add(f, fmt.Sprintf("as a result, %s [%s]", f.statement(), printable(f.Kind)), "  ")
	}
	heading = p.Subject.String()
	if p.Subject.Type == OfMember && overlap(p.Findings[0].Nodes, p.Subject.Members) { // the first line begins with the subject
		heading, lines = lines[0], lines[1:]
	}
	return fmt.Sprintf("%s [%s]", heading, printable(p.Kind)), lines
}

// statement is Summary, but says so if the nodes only report the finding.
func (f Finding) statement() string {
	if overlap(f.Nodes, f.Subject.Members) {
		return f.Summary()
	}
	return "reported by " + f.Summary()
}
