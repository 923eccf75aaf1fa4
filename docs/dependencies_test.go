package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

var direct = regexp.MustCompile(`(?m)^(?:require)?\s+([a-z0-9.-]+\.[a-z]+/[^\s]+) v[^\s]+$`)

func TestEveryDependencyIsExplained(t *testing.T) {
	page := read(t, "../ARCHITECTURE.md")
	for _, name := range []string{"../go.mod", "../internal/tools/tools.mod"} {
		for _, match := range direct.FindAllStringSubmatch(read(t, name), -1) {
			if !strings.Contains(page, "`"+match[1]+"`") {
				t.Errorf("%s requires %s: add the reason to ARCHITECTURE.md", name, match[1])
			}
		}
	}
}
