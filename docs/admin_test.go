package docs_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/openapi"
)

// The tables of the page have all that the API can send or accept. The tests of package admin hold the OpenAPI file
// against the code, and those of cmd/hearsay run the examples of the page.
func TestAdminPageIsComplete(t *testing.T) {
	page := manual.ReadFile(t, "docs/reference/http-api.md")
	d, err := openapi.Read("../admin/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var wanted []string
	for name, operation := range d.Operations() {
		wanted = append(wanted, "\n\\| `"+name+"[`?]")
		isNamed := strings.HasPrefix(name, "GET ") || name == "POST /v1/converge" || name == "POST /v1/safe-to-discard"
		if operation.Get("x-read-only").Value != isNamed {
			t.Errorf("reference/http-api.md is wrong about %s at the read-only address", name)
		}
	}
	for code, status := range d.Statuses() {
		wanted = append(wanted, fmt.Sprintf("\n\\| %d \\| [^|]*`%s`", status, code))
	}
	for _, event := range d.Get("components", "schemas", "Event", "oneOf").List() {
		wanted = append(wanted, "\n\\| `"+event.Get("properties", "event", "const").Text()+"`")
	}
	for _, failure := range regexp.MustCompile(`Failure = "([a-z_]+)"`).FindAllStringSubmatch(manual.ReadFile(t, "admin/call.go"), -1) {
		wanted = append(wanted, "`"+failure[1]+"`")
		if err := d.Validate(d.Get("components", "schemas", "Answer", "properties", "failure"), failure[1]); err != nil {
			t.Errorf("admin/openapi.yaml: %v", err)
		}
	}
	for _, pattern := range wanted {
		if !regexp.MustCompile(pattern).MatchString(page) {
			t.Errorf("reference/http-api.md has no match for %q", pattern)
		}
	}
}
