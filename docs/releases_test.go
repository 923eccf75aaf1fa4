package docs_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

// Pages call a release by its version. The upgrade page gives the commits.
func TestOnlyTheUpgradePageNamesCommits(t *testing.T) {
	records, err := filepath.Glob("../internal/test/compat/testdata/*/files")
	if err != nil || len(records) == 0 {
		t.Fatalf("no release is recorded: %v", err)
	}
	for _, file := range manual.Files(t, ".md") {
		text, want := manual.ReadFile(t, file), file == upgradePage
		for _, record := range records {
			if commit := filepath.Base(filepath.Dir(record)); strings.Contains(text, commit) != want {
				t.Errorf("%s names the commit %s: got %t, want %t", file, commit, !want, want)
			}
		}
	}
}

const upgradePage = "docs/operate/upgrade.md"

// oldRelease matches a release before 0.6 in a sentence, and no time or ratio.
var oldRelease = regexp.MustCompile(`(?i)\b(?:releases?|hearsay|versions?|members? (?:of|on)) (?:up to |before |since )?0\.[1-5]\b[^.0-9]`)

func TestOnlyTheUpgradePageSpeaksOfOldReleases(t *testing.T) {
	for _, file := range manual.Files(t, ".md") {
		if slices.Contains([]string{upgradePage, "CHANGELOG.md"}, file) {
			continue
		}
		if mention := oldRelease.FindString(manual.ReadFile(t, file)); mention != "" {
			t.Errorf("%s says %q: describe today's product, and move an upgrade step to %s", file, mention, upgradePage)
		}
	}
}
