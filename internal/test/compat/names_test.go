package compat

import (
	"strings"
	"testing"
)

func TestDifferencePassesOnlyWithItsUpgradeStep(t *testing.T) {
	const changelog = `# Changelog

## 2.0

### Before you upgrade

- Replace -old
  by -new.

### Changed

- The limit is lower.

## 1.0

### Before you upgrade

- Remove -older.
`
	released := Names{"-old": "value", "limit": "at least 8"}
	for name, test := range map[string]struct {
		today, changed Names
		want           string
	}{
		"no difference":           {today: released},
		"a new name, wider limit": {today: Names{"-old": "value", "-new": "value", "limit": "at least 9"}},
		"a missing name":          {today: Names{"limit": "at least 8"}, want: "-old is missing"},
		"a narrower limit":        {today: Names{"-old": "value", "limit": "at least 7"}, want: `limit is "at least 7"`},
		"with its step":           {today: Names{"limit": "at least 8"}, changed: Names{"-old": "Replace -old by -new"}},
		"words outside the steps": {today: Names{"-old": "value"}, changed: Names{"limit": "The limit is lower"}, want: "no upgrade step"},
		"a step of the past":      {today: Names{"limit": "at least 8"}, changed: Names{"-old": "Remove -older"}, want: "no upgrade step"},
		"a needless entry":        {today: released, changed: Names{"-old": "Replace -old"}, want: "-old has not changed"},
	} {
		problems := unexplained(broken(released, test.today), test.changed, upgradeSteps(changelog))
		if got := strings.Join(problems, "\n"); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// .ci/released-programs applies these patches to the programs of the previous release. The first line of each has words of its step.
func TestPatchesAreUpgradeSteps(t *testing.T) {
	steps := UpgradeSteps(t)
	for _, patch := range previous.patches(t) {
		if words, _, _ := strings.Cut(string(readFile(t, patch)), "\n"); words == "" || !strings.Contains(steps, words) {
			t.Errorf("%s: no upgrade step in the changelog says %q", patch, words)
		}
	}
}
