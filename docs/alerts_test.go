package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestEveryAlertIsExplained(t *testing.T) {
	page := read(t, "reference/findings.md")
	for _, alert := range strings.Split(read(t, "../deploy/prometheus-rules.yaml"), "- alert: ")[1:] {
		name := strings.Fields(alert)[0]
		if !strings.Contains(alert, "docs/reference/findings.md") || !regexp.MustCompile("(?m)^[|].*`"+name+"`").MatchString(page) {
			t.Errorf("%s needs a runbook_url and a row in reference/findings.md", name)
		}
	}
}

// A node in one of these conditions serves a wrong view or cannot restart, and may look healthy otherwise.
func TestLastingFindingsHaveAnAlert(t *testing.T) {
	rules := read(t, "../deploy/prometheus-rules.yaml")
	for _, kind := range []string{"alone", "split", "reload_failed", "state_file"} {
		if !regexp.MustCompile(`hearsay_findings\{kind=~?"[^"]*\b` + kind + `\b`).MatchString(rules) {
			t.Errorf("no alert for the finding %s", kind)
		}
	}
}

func TestFindingsOfTheQuorumAreExplained(t *testing.T) {
	kinds := regexp.MustCompile(`quorum_\w+`).FindAllString(read(t, "../quorum/findings.go"), -1)
	if len(kinds) == 0 {
		t.Fatal("quorum/findings.go has no kinds")
	}
	for _, kind := range kinds {
		if !strings.Contains(read(t, "reference/findings.md"), "| `"+kind+"` |") {
			t.Errorf("%s needs a row in reference/findings.md", kind)
		}
	}
}
