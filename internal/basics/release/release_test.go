package release

import (
	"os"
	"strings"
	"testing"
)

func TestVersionNamesTheRelease(t *testing.T) {
	for recorded, want := range map[string]string{
		"":                                   current + "-devel",
		"(devel)":                            current + "-devel",
		"v0.0.0-20270102030405-0123456789ab": current + "-20270102030405-0123456789ab",
		"v1.2.3-rc.1":                        "v1.2.3-rc.1",
	} {
		got := Version(recorded)
		if got != want {
			t.Errorf("Version(%q) = %q, want %q", recorded, got, want)
		}
	}
}

func TestCurrentReleaseIsFirstInTheChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(changelog), "\n## ")
	first := "v" + strings.Fields(section)[0]
	if current != first && current != first+".0" {
		t.Errorf("CHANGELOG.md begins with %s: change the constant current, which is %s", first, current)
	}
}
