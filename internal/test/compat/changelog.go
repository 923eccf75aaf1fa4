package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// UpgradeSteps returns what the changelog tells users to do before they upgrade to the next release, as one line.
func UpgradeSteps(t testing.TB) string {
	t.Helper()
	folder, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		changelog, err := os.ReadFile(filepath.Join(folder, "CHANGELOG.md"))
		if err == nil {
			return upgradeSteps(string(changelog))
		}
		if folder == filepath.Dir(folder) {
			t.Fatalf("no folder above the package has the changelog: %v", err)
		}
		folder = filepath.Dir(folder)
	}
}

func upgradeSteps(changelog string) string {
	_, releases, _ := strings.Cut(changelog, "\n## ")
	next, _, _ := strings.Cut(releases, "\n## ")
	_, steps, _ := strings.Cut(next, "\n### Before you upgrade\n")
	steps, _, _ = strings.Cut(steps, "\n### ")
	return strings.Join(strings.Fields(steps), " ")
}
