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
	_, phony, _ := strings.Cut(makefile, ".PHONY:")
	phony, _, _ = strings.Cut(phony, "\n")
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

var makeCommand = regexp.MustCompile("(?:`|\\$ )make ([a-z][a-z0-9-]*)")

func TestMakeTargetsInPagesExist(t *testing.T) {
	makefile := read(t, "../Makefile")
	for _, page := range manual.Pages(t) {
		text := page.Prose
		for _, block := range page.Blocks {
			text += strings.ReplaceAll("\n"+block.Code, "\n", "\n$ ")
		}
		text = strings.NewReplacer("compare NAME=list", "compare", "compare NAME=", "compare-").Replace(text)
		for _, match := range makeCommand.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(makefile, "\n"+match[1]+":") {
				t.Errorf("%s: the Makefile has no target %q", page.Path, match[1])
			}
		}
	}
}
