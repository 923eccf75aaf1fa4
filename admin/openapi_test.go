package admin

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/openapi"
)

// The tests of cmd/hearsay check the requests and answers of running agents against this file.
func readOpenAPI(t *testing.T) *openapi.Document {
	t.Helper()
	d, err := openapi.Read("openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func requireSame(t *testing.T, what string, documented, actual []string) {
	t.Helper()
	for _, name := range actual {
		if !slices.Contains(documented, name) {
			t.Errorf("openapi.yaml lacks %s %s", what, name)
		}
	}
	for _, name := range documented {
		if !slices.Contains(actual, name) {
			t.Errorf("only openapi.yaml has %s %s", what, name)
		}
	}
}

func TestOpenAPIHasExactlyTheRoutes(t *testing.T) {
	d := readOpenAPI(t)
	operations := maps.Collect(d.Operations())
	var served []string
	for _, e := range routes {
		name := e.method + " " + e.path
		served = append(served, name)
		requireSame(t, "for "+name+" the parameter", slices.Collect(maps.Keys(d.Parameters(operations[name]))), e.parameters)
		if mark := operations[name].Get("x-read-only").Value; mark != (e.effect == reading) {
			t.Errorf("%s has x-read-only %v", name, mark)
		}
	}
	requireSame(t, "the route", slices.Collect(maps.Keys(operations)), served)
}

func TestOpenAPIHasExactlyTheCodes(t *testing.T) {
	d := readOpenAPI(t)
	var codes []string
	for code, status := range httpStatuses {
		if codes = append(codes, string(code)); d.Statuses()[string(code)] != status {
			t.Errorf("%s has the status %d, and in openapi.yaml %d", code, status, d.Statuses()[string(code)])
		}
	}
	requireSame(t, "the code", slices.Collect(maps.Keys(d.Statuses())), codes)
	used := d.Get("x-common-errors").Texts()
	for _, operation := range d.Operations() {
		used = append(used, operation.Get("x-errors").Texts()...)
	}
	requireSame(t, "an operation with the code", used, codes)
}

func TestOpenAPIHasExactlyTheEvents(t *testing.T) {
	d := readOpenAPI(t)
	var documented []string
	for _, choice := range d.Get("components", "schemas", "Event", "oneOf").List() {
		documented = append(documented, choice.Get("properties", "event", "const").Text())
	}
	requireSame(t, "the event", documented, slices.Collect(maps.Keys(decoders)))
	for _, event := range everyEvent(t) {
		if _, isUnknown := event.(Unknown); isUnknown {
			continue
		}
		if err := d.CheckAnswer(http.MethodGet, &url.URL{Path: "/v1/events"}, http.StatusOK, typeLines, mustEncode(Event{at, event})); err != nil {
			t.Error(err)
		}
	}
}

func TestOpenAPIHasValidSchemasAndExamples(t *testing.T) {
	d := readOpenAPI(t)
	schemas := d.Get("components", "schemas").List()
	for name, operation := range d.Operations() {
		if !operation.Has("summary") || !operation.Has("operationId") || !slices.Equal(operation.Get("responses").Keys(), []string{"200", "default"}) ||
			operation.Has("requestBody") == strings.HasPrefix(name, http.MethodGet) {
			t.Errorf("%s needs a summary, an operationId, the responses 200 and default, and a body unless it is a GET", name)
		}
		for _, p := range d.Parameters(operation) {
			schemas = append(schemas, p.Get("schema"))
		}
		for _, message := range append(operation.Get("responses").List(), operation.Get("requestBody")) {
			for _, content := range d.Resolve(message).Get("content").List() {
				schemas = append(schemas, content.Get("schema"))
				if err := d.Validate(content.Get("schema"), content.Get("example").Value); err != nil {
					t.Errorf("an example of %s: %v", name, err)
				}
			}
		}
	}
	for _, schema := range schemas {
		if err := d.Lint(schema); err != nil {
			t.Error(err)
		}
	}
}

func TestOpenAPICheckFindsMistakes(t *testing.T) {
	d := readOpenAPI(t)
	const converged = `{"version": 1, "hash": "0123456789abcdef", "members": 2}`
	for _, c := range []struct{ schema, value, want string }{
		{"Convergence", strings.Replace(converged, "{", `{"new": 1, `, 1), `"new" is not documented`},
		{"Convergence", strings.Replace(converged, `"version": 1, `, "", 1), `"version" is missing`},
		{"Convergence", strings.Replace(converged, ": 2", ": 2.5", 1), "type"},
		{"Convergence", strings.Replace(converged, "f", "", 1), "does not match"},
		{"Health", `"fine"`, "not one of"},
		{"Findings", `[{"kind": "", "nodes": [1], "problem": "", "remedy": ""}]`, "type"},
		{"Entry", `{"key": "k", "value": "", "counter": 1}`, "2 of the choices"},
		{"Event", `{"at": "2026-11-22T10:00:00Z", "event": "seed_busy", "missed": 1}`, `"missed" is not documented`},
	} {
		var value any
		if err := json.Unmarshal([]byte(c.value), &value); err != nil {
			t.Fatal(err)
		}
		if err := d.Validate(d.Get("components", "schemas", c.schema), value); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: got %v, want %s", c.schema, c.value, err, c.want)
		}
	}
}

func TestOpenAPILintFindsWhatGeneratorsLose(t *testing.T) {
	d := readOpenAPI(t)
	for _, text := range []string{
		`{"$ref": "#/components/schemas/Member", "properties": {"roles": {}}}`,
		`{"allOf": [{"items": {"$ref": "#/components/schemas/Member", "required": ["zone"]}}]}`,
		`{"type": "object"}`,
	} {
		var schema openapi.Node
		must(t, json.Unmarshal([]byte(text), &schema.Value))
		if d.Lint(schema) == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
