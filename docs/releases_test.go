package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

// Pages call a release by its version. One table gives the commits.
func TestOnlyTheCompatibilityPageNamesCommits(t *testing.T) {
	released := regexp.MustCompile(`(?m)^RELEASED=\$\{RELEASED-(.+)\}$`).FindStringSubmatch(manual.ReadFile(t, ".ci/common"))
	if released == nil {
		t.Fatal(".ci/common lists no releases")
	}
	for _, file := range manual.Files(t, ".md") {
		text, want := manual.ReadFile(t, file), file == "docs/reference/compatibility.md"
		for commit := range strings.FieldsSeq(released[1]) {
			if got := strings.Contains(text, commit); got != want {
				t.Errorf("%s names the commit %s: got %t, want %t", file, commit, got, want)
			}
		}
	}
}
