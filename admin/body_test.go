package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/openapi"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// fieldsOf returns the names of all fields that a schema allows.
func fieldsOf(d *openapi.Document, schema openapi.Node) []string {
	schema = d.Resolve(schema)
	names := schema.Get("properties").Keys()
	for _, part := range append(schema.Get("allOf").List(), schema.Get("oneOf").List()...) {
		names = append(names, fieldsOf(d, part)...)
	}
	return names
}

func TestErrorsOfBodiesNameNothingOfGo(t *testing.T) {
	d := readOpenAPI(t)
	ofGo := regexp.MustCompile(`\bGo\b|json:|unmarshal|struct|int\d|netip|strconv|admin\.|hearsay[.:]|membership|EOF|in "\w*[A-Z.]`)
	testenv.Virtual(t, func(t *testing.T) {
		handler := Handler(start(t, hearsay.Config{NodeID: "a"}), Config{})
		try := func(path, form string, schema openapi.Node) {
			for _, field := range append(fieldsOf(d, schema), "colour") {
				for _, value := range strings.Fields(`7 -1 1.5 1e99 true "?" [7] ["?"] [[]] {"a":7} {"a":[]} "`) {
					body := fmt.Sprintf(form, field, value) + "more" // so that no request has an effect
					var failure Error
					must(t, json.NewDecoder(request(t, handler, http.MethodPost, path, "application/json", body).Body).Decode(&failure))
					if failure.Code != CodeBadRequest || ofGo.MatchString(failure.Message) {
						t.Errorf("%s %s: %s: %s", path, body, failure.Code, failure.Message)
					}
				}
			}
		}
		for name, operation := range d.Operations() {
			if content := d.Resolve(operation.Get("requestBody")).Get("content", "application/json"); content.Has("schema") {
				try(strings.TrimPrefix(name, "POST "), `{%q: %s}`, content.Get("schema"))
			}
		}
		try("/v1/kv", `{"writes": [{%q: %s}]}`, d.Get("components", "schemas", "Write"))
	})
}

func TestErrorOfABodyNamesTheFieldAndItsType(t *testing.T) {
	for body, want := range map[string]string{
		`{"timeout": 5}`:                         `in "timeout": found a JSON number: give a duration, such as "10s"`,
		`{"writes": [{"set": "k", "value": 5}]}`: `write 1: in "value": found a JSON number: give a string`,
	} {
		if err := decode(strings.NewReader(body), new(kvRequest)); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestPortOfAServiceMayBeANumber(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		client := clientOf(t, node)
		for _, port := range []string{"8080", "0", "-1", "65536", "80.5", "true"} {
			err := client.post(t.Context(), "/v1/services", json.RawMessage(`{"services": {"http": `+port+`}}`), nil)
			if (err == nil) != (port == "8080") {
				t.Errorf("%s: %v", port, err)
			}
		}
		_, err := node.WaitConverged(t.Context())
		must(t, err)
		self, _ := node.View().Get("a")
		if address, _ := self.Service("http"); address.Port() != 8080 {
			t.Errorf("the services are %v", self.Services)
		}
	})
}
