package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

// A service in another language has only this page, so it names all that the API can send or accept.
func TestAdminPageIsComplete(t *testing.T) {
	page := read(t, "../admin/README.md")
	for _, kind := range []struct{ file, pattern, before string }{
		{"../admin/handler.go", `"(/v1/[a-z-]+)":`, " "},
		{"../admin/event.go", `"([a-z_]+)": +decodeLine`, "| `"},
		{"../admin/error.go", `Code = "([a-z_]+)"`, "`"},
		{"../admin/call.go", `Failure = "([a-z_]+)"`, "`"},
	} {
		names := regexp.MustCompile(kind.pattern).FindAllStringSubmatch(read(t, kind.file), -1)
		if len(names) == 0 {
			t.Errorf("%s has no match for %s", kind.file, kind.pattern)
		}
		for _, name := range names {
			if !strings.Contains(page, kind.before+name[1]+"`") && !strings.Contains(page, kind.before+name[1]+"?") {
				t.Errorf("admin/README.md does not name %s of %s", name[1], kind.file)
			}
		}
	}
}
