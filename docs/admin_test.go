package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/openapi"
)

// The tests of package admin hold the OpenAPI file against the code, and those of cmd/hearsay run the examples of the page.
func TestAdminPageAndReferenceAgree(t *testing.T) {
	page := manual.ReadFile(t, "docs/agent/http-api.md")
	d, err := openapi.Read("../admin/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for name, operation := range d.Operations() {
		isNamed := strings.HasPrefix(name, "GET ") || strings.Contains(page, "`"+name+"`")
		if operation.Get("x-read-only").Value != isNamed {
			t.Errorf("agent/http-api.md is wrong about %s at the read-only address", name)
		}
	}
	for _, failure := range regexp.MustCompile(`Failure = "([a-z_]+)"`).FindAllStringSubmatch(manual.ReadFile(t, "admin/call.go"), -1) {
		if err := d.Validate(d.Get("components", "schemas", "Answer", "properties", "failure"), failure[1]); err != nil {
			t.Errorf("admin/openapi.yaml: %v", err)
		}
	}
}
