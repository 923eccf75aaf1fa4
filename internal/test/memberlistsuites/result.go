package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// outcome is how a test has ended, in the word of go test.
type outcome string

const (
	passed  outcome = "PASS"
	failed  outcome = "FAIL"
	skipped outcome = "SKIP"
	// missing is for a test that has printed no outcome, for example because another one has panicked.
	missing outcome = "NO RESULT"
)

// outcomeLine does not match subtests. If one of them fails, so does its test.
var outcomeLine = regexp.MustCompile(`--- (PASS|FAIL|SKIP): (Test\w*) \(`)

// parseOutcomes returns the outcome of each test in the output of go test -v.
func parseOutcomes(printed string) map[string]outcome {
	outcomes := make(map[string]outcome)
	for _, match := range outcomeLine.FindAllStringSubmatch(printed, -1) {
		outcomes[match[2]] = outcome(match[1])
	}
	return outcomes
}

// result is what a run has produced.
type result struct {
	// tests had to run.
	tests []string
	// printed is their output.
	printed string
	// created is the number of calls of the bridge's Create.
	created int
	// exit is the error of the process, and problem an error in examining it.
	exit, problem error
	took          time.Duration
	logFile       string
}

// judge returns a report, and whether the run counts as passed.
func (r result) judge(s suite, on string) (report string, ok bool) {
	var notes, faults []string
	outcomes, counts := parseOutcomes(r.printed), make(map[outcome]int)
	for _, test := range r.tests {
		o := cmp.Or(outcomes[test], missing)
		counts[o]++
		if because := s.excuse(test, o, on, r.printed); because != "" {
			notes = append(notes, fmt.Sprintf("allowed: %s %s: %s", o, test, because))
		} else if o == failed || o == skipped {
			faults = append(faults, fmt.Sprintf("%s %s", o, test))
		}
	}
	for _, test := range slices.Sorted(maps.Keys(s.omitted)) {
		notes = append(notes, fmt.Sprintf("not started: %s: %s", test, s.omitted[test]))
	}
	switch {
	case counts[missing] > 0:
		faults = append(faults, fmt.Sprintf("%d tests have no result: look for a panic or a timeout at the end of the output", counts[missing]))
	case r.exit != nil && counts[failed] == 0:
		faults = append(faults, fmt.Sprintf("no test has failed, but the process has: %v", r.exit))
	case r.problem != nil:
		faults = append(faults, r.problem.Error())
	case on != plain && r.created == 0:
		faults = append(faults, "no test has called Create of the bridge")
	}

	verdict, nodes := "ok", ""
	if len(faults) > 0 {
		verdict, faults = "FAIL", append(faults, "output: "+r.logFile)
	}
	if on != plain {
		nodes = fmt.Sprintf(", with %d calls of the bridge's Create", r.created)
	}
	summary := fmt.Sprintf("%-4s %-5s %s: %d of %d tests passed in %.0f s%s", verdict, on, s.path, counts[passed], len(r.tests), r.took.Seconds(), nodes)
	return strings.Join(slices.Concat([]string{summary}, notes, faults), "\n           ") + "\n", len(faults) == 0
}
