package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

var target = regexp.MustCompile(`(?m)^([a-z0-9-]+):.*`)

// A target without a help text is not listed, and one that is not phony does nothing if a directory has its name.
func TestMakefileTargetsAreDocumentedAndPhony(t *testing.T) {
	makefile := read(t, "../Makefile")
	targets := target.FindAllStringSubmatch(makefile, -1)
	if len(targets) == 0 {
		t.Fatal("found no targets")
	}
	phony := strings.Join(regexp.MustCompile(`(?m)^\.PHONY:.*`).FindAllString(makefile, -1), " ")
	for _, match := range targets {
		line, name := match[0], match[1]
		if !strings.Contains(line, " ## ") {
			t.Errorf("target %s has no help text after ##", name)
		}
		if !strings.Contains(phony+" ", " "+name+" ") {
			t.Errorf("target %s is not declared phony", name)
		}
	}
}

var (
	// makeCommand matches a target and the value of NAME, in backquotes or in a line of a block that begins with "$ ".
	makeCommand = regexp.MustCompile("(?:`|\\$ (?:[^#\n]* )?)make\\s([a-z][a-z0-9-]*)(?:\\sNAME=('[^']*'|[a-z0-9-]+))?")
	stepCommand = regexp.MustCompile(`\.ci/(?:step|run)((?: [a-z][a-z0-9-]*)+)`)
	// menus has the script in .ci that knows the values of NAME, for each target that takes one.
	menus = map[string]string{
		"checker": "checker", "soak": "checker", "compare": "compare", "measure": "measure", "figures": "figures", "ci": "step",
	}
)

func TestMakeTargetsInPagesExist(t *testing.T) {
	makefile := read(t, "../Makefile")
	for _, page := range manual.Pages(t) {
		text := page.Prose
		for _, block := range page.Blocks {
			if block.Language != "go" {
				text += strings.ReplaceAll("\n"+block.Code, "\n", "\n$ ")
			}
		}
		for _, match := range makeCommand.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(makefile, "\n"+match[1]+":") {
				t.Errorf("%s: the Makefile has no target %q", page.Path, match[1])
			}
			if match[1] != "ci-extended" { // its script computes the names, and package scripts asks it
				checkEntries(t, page.Path, menus[match[1]], strings.Trim(match[2], "'"))
			}
		}
		for _, match := range stepCommand.FindAllStringSubmatch(text, -1) {
			checkEntries(t, page.Path, "step", match[1])
		}
	}
}

// checkEntries checks that a script in .ci has a case for each of the names, which spaces separate.
func checkEntries(t *testing.T, page, script, names string) {
	t.Helper()
	for name := range strings.FieldsSeq(names) {
		if name != "list" && !strings.Contains(read(t, "../.ci/"+script), " "+name+") ## ") {
			t.Errorf("%s: .ci/%s has no entry %q", page, script, name)
		}
	}
}
