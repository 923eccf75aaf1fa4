package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

// TestReleasedEndpoints fails if a client of a release can no longer read a node.
func TestReleasedEndpoints(t *testing.T) {
	names := make(compat.Names)
	for _, e := range routes {
		names[e.method+" "+e.path] = "served"
		for _, parameter := range e.parameters {
			names[e.method+" "+e.path+" parameter "+parameter] = "accepted"
		}
	}
	for code, status := range httpStatuses {
		names["code "+string(code)] = strconv.Itoa(status)
	}
	for line := range bytes.Lines(encodeStream(t, everyEvent(t))) {
		var h header
		if err := json.Unmarshal(line, &h); err != nil {
			t.Fatal(err)
		}
		if _, isKnown := decoders[h.Name]; !isKnown {
			continue
		}
		if err := names.AddJSON("event "+h.Name, line); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Virtual(t, func(t *testing.T) { addAnswers(t, names) })
	compat.Check(t, names)
}

// addAnswers adds the fields of the answers that package status does not test.
func addAnswers(t *testing.T, names compat.Names) {
	t.Helper()
	node := start(t, hearsay.Config{NodeID: "a", Roles: []string{"db"}, Labels: map[string]string{"shard": "7"}, AppVersion: "1.2"})
	if _, err := placement.Start(node, placement.Config{Shards: 1}); err != nil {
		t.Fatal(err)
	}
	handler := Handler(node, Config{})
	for _, path := range []string{"/v1/open-calls", "/v1/metadata", "/v1/state?member=a", "/v1/placements", "/v1/unknown"} {
		if err := names.AddJSON("answer of "+path, bodyOf(t, request(t, handler, http.MethodGet, path, "", ""))); err != nil {
			t.Fatal(err)
		}
	}
	handle(t, node, "echo", echo)
	for path, body := range map[string]string{
		"/v1/call":    `{"method":"echo","request":"eA==","members":["a","x"],"timeout":"1m"}`,
		"/v1/methods": `{"method":"echo","members":["a","x"],"timeout":"1m"}`,
	} {
		if err := names.AddJSON("answer of "+path, bodyOf(t, sendBody(t, handler, path, body))); err != nil {
			t.Fatal(err)
		}
	}
	if err := names.AddJSON("answer of /v1/converge", bodyOf(t, sendBody(t, handler, "/v1/converge", "{}"))); err != nil {
		t.Fatal(err)
	}
}

func bodyOf(t *testing.T, answer *http.Response) []byte {
	t.Helper()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

// TestReleasedBodiesAreAccepted sends each field that a client of a release can
// send. Unknown fields are errors, so a field that was renamed or removed fails.
func TestReleasedBodiesAreAccepted(t *testing.T) { testenv.Virtual(t, sendReleasedBodies) }

func sendReleasedBodies(t *testing.T) {
	handler := Handler(start(t, hearsay.Config{NodeID: "a"}), Config{LogLevel: new(slog.LevelVar)})
	other := start(t, hearsay.Config{NodeID: "b"})
	for _, request := range []struct{ path, body string }{
		{"health", `{"health":"degraded"}`},
		{"metadata", `{"roles":["db"],"labels":{"shard":"7","old":null},"version":"1.2"}`},
		{"quarantine", `{"id":"x","for":"1m30s"}`},
		{"quarantine", `{"address":"192.0.2.1:7946","for":"1m"}`},
		{"quarantine", `{"prefix":"192.0.2.0/24","for":"1m"}`},
		{"release", `{"id":"x"}`},
		{"release", `{"address":"192.0.2.1:7946"}`},
		{"release", `{"prefix":"192.0.2.0/24"}`},
		{"join", fmt.Sprintf(`{"addresses":[%q]}`, other.LocalAddr())},
		{"converge", `{}`},
		{"diagnose", `{}`},
		{"log-level", `{"level":"DEBUG"}`},
		{"call", `{"method":"echo","request":"eA==","members":["a"],"timeout":"1m"}`},
		{"methods", `{"method":"echo","members":["a"],"timeout":"1m"}`},
		{"leave", `{"timeout":"1m"}`},
	} {
		answer := sendBody(t, handler, "/v1/"+request.path, request.body)
		if code := codeOf(t, answer); code != "" {
			t.Errorf("%s with %s: %s", request.path, request.body, code)
		}
	}
	for path, body := range map[string]string{"forget": `{"id":"x"}`, "safe-to-discard": `{"members":["x"],"abandon":["placement/notes"],"timeout":"1s"}`} {
		if code := codeOf(t, sendBody(t, handler, "/v1/"+path, body)); code == CodeBadRequest {
			t.Errorf("%s: %s", path, code)
		}
	}
}

func sendBody(t *testing.T, handler http.Handler, path, body string) *http.Response {
	t.Helper()
	return request(t, handler, http.MethodPost, path, "application/json", body)
}
