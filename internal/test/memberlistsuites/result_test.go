package main

import (
	"errors"
	"strings"
	"testing"
)

func TestRunPassesOnlyIfEachTestPassesOrIsExcused(t *testing.T) {
	s := suite{exceptions: []exception{{test: "TestB", outcome: failed, on: []string{alone}, symptom: "a log", because: "a reason"}}}
	const passA = "--- PASS: TestA (0.01s)\n    --- SKIP: TestA/part (0.00s)\n"
	const pass, fail, skip = passA + "--- PASS: TestB (1.00s)\n", passA + "a log--- FAIL: TestB (1.00s)\n", passA + "--- SKIP: TestB (0.00s)\n"
	exit := errors.New("exit status 1")
	for _, c := range []struct {
		name, on, printed string
		result            result
		ok                bool
		report            string
	}{
		{"all pass", both, pass, result{created: 3}, true, "2 of 2 tests passed"},
		{"without the bridge", plain, pass, result{}, true, "2 of 2 tests passed"},
		{"a failure", both, fail, result{created: 3, exit: exit}, false, "FAIL TestB"},
		{"an excused failure", alone, fail, result{created: 3, exit: exit}, true, "allowed: FAIL TestB: a reason"},
		{"another symptom", alone, passA + "--- FAIL: TestB (1.00s)\n", result{created: 3, exit: exit}, false, "FAIL TestB"},
		{"a skip", alone, skip, result{created: 3}, false, "SKIP TestB"},
		{"a panic", both, passA, result{exit: exit}, false, "1 tests have no result"},
		{"a failure after the tests", both, pass, result{created: 3, exit: exit}, false, "but the process has"},
		{"no coverage", both, pass, result{problem: errors.New("no profile")}, false, "no profile"},
		{"an unused bridge", both, pass, result{}, false, "no test has called Create"},
	} {
		c.result.tests, c.result.printed = []string{"TestA", "TestB"}, c.printed
		if report, ok := c.result.judge(s, c.on); ok != c.ok || !strings.Contains(report, c.report) {
			t.Errorf("%s: got %t and %q, want %t and %q in it", c.name, ok, report, c.ok, c.report)
		}
	}
}
