package compare

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// firstCells returns the first cells of the table below a heading.
func firstCells(page, heading string) string {
	_, section, _ := strings.Cut(page, "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	return strings.Join(regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(section, -1), "")
}

// The names come from the source of the version in go.mod.
func TestComparisonHasARowForEachCommandAndOptionOfSerf(t *testing.T) {
	testenv.Long(t)
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/hashicorp/serf/cmd/serf").Output()
	if err != nil {
		t.Fatal(err)
	}
	page := read(t, "../../../docs/migrate/serf.md")
	for _, names := range []struct {
		file, form, heading, prefix string
		count                       int
	}{
		{"commands.go", `"([a-z-]+)": func\(`, "Commands", "serf ", 15},
		{"command/agent/command.go", `cmdFlags\.\w*Var\([^"]*"([a-z0-9-]+)"`, "Agent options", "-", 30},
		{"command/agent/config.go", "mapstructure:\"([a-z0-9_]+)\"", "Agent options", "", 44},
		{"command/agent/config.go", `(?m)^\t([A-Z]\w+) +\w+$`, "Agent options", "", 1}, // keys without a tag
	} {
		found := regexp.MustCompile(names.form).FindAllStringSubmatch(read(t, strings.TrimSpace(string(dir)), names.file), -1)
		if len(found) != names.count {
			t.Errorf("%s has %d names of the form %s, want %d", names.file, len(found), names.form, names.count)
		}
		cells := firstCells(page, names.heading)
		for _, match := range found {
			name := names.prefix + match[1]
			if !regexp.MustCompile("`(mdns\\.)?" + name + "[` ]").MatchString(cells) {
				t.Errorf("the table %q has no row for %s", names.heading, name)
			}
		}
	}
}
