package admin

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

// request sends a request to a handler.
func request(t *testing.T, handler http.Handler, method, target, contentType, body string) *http.Response {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
	if contentType != "" {
		r.Header.Set("Content-Type", contentType)
	}
	recorder := httptest.NewRecorder()
	handler.ServeHTTP(recorder, r)
	return recorder.Result()
}

// codeOf returns the code of an answer, or "" for the status 200. It checks the
// status of the code.
func codeOf(t *testing.T, answer *http.Response) Code {
	t.Helper()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	if answer.StatusCode == http.StatusOK {
		return ""
	}
	var failure Error
	if err := json.Unmarshal(text, &failure); err != nil {
		t.Fatalf("%s: %q is not an error: %v", answer.Status, text, err)
	}
	if httpStatuses[failure.Code] != answer.StatusCode || failure.Message == "" || answer.Header.Get("Content-Type") != "application/json" {
		t.Errorf("%s, %v, %s", answer.Status, answer.Header, text)
	}
	return failure.Code
}

func TestEndpointsRefuseInvalidRequests(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		handler := Handler(node, Config{})
		byPath := map[string][]string{}
		for _, route := range routes {
			if slices.Contains(byPath[route.path], route.method) {
				t.Errorf("%s %s has two rows", route.method, route.path)
			}
			byPath[route.path] = append(byPath[route.path], route.method)
		}
		for path, methods := range byPath {
			for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodOptions, "GOSSIP"} {
				if slices.Contains(methods, method) {
					continue
				}
				answer := request(t, handler, method, path, "application/json", "{}")
				want := strings.Join(slices.Sorted(slices.Values(methods)), ", ")
				if code := codeOf(t, answer); code != CodeMethod || answer.Header.Get("Allow") != want {
					t.Errorf("%s %s: %s, allowed %q", method, path, code, answer.Header.Get("Allow"))
				}
			}
			for _, method := range methods {
				if code := codeOf(t, request(t, handler, method, path+"?colour=red", "application/json", "{}")); code != CodeBadRequest {
					t.Errorf("%s %s with an unknown parameter: %q", method, path, code)
				}
			}
			if slices.Contains(methods, http.MethodPost) && path != "/v1/kv/import" { // its body is a file
				checkInvalidBodies(t, handler, path)
			}
		}
		if err := node.Err(); err != nil {
			t.Errorf("the node has ended: %v", err)
		}
	})
}

func checkInvalidBodies(t *testing.T, handler http.Handler, path string) {
	t.Helper()
	maxBytes := MaxBodyBytes
	if path == "/v1/call" || path == "/v1/methods" || path == "/v1/safe-to-discard" {
		maxBytes = MaxCallBodyBytes
	} else if path == "/v1/kv" || path == "/v1/fields/value" || path == "/v1/maps/put" {
		maxBytes = MaxKVBodyBytes
	} else if path == "/v1/publish" {
		maxBytes = maxPublishBodyBytes
	}
	for _, test := range []struct {
		contentType, body string
		want              Code
	}{
		{"", "{}", CodeContentType},
		{"text/plain", "{}", CodeContentType},
		{"application/x-www-form-urlencoded", "{}", CodeContentType},
		{"application/json", "", CodeBadRequest},
		{"application/json", "null", CodeBadRequest},
		{"application/json", "[]", CodeBadRequest},
		{"application/json", "{", CodeBadRequest},
		{"application/json", "{}{}", CodeBadRequest},
		{"application/json", "{} x", CodeBadRequest},
		{"application/json", `{"colour":"red"}`, CodeBadRequest},
		{"application/json", "{" + strings.Repeat(" ", maxBytes) + "}", CodeTooLarge},
	} {
		if code := codeOf(t, request(t, handler, http.MethodPost, path, test.contentType, test.body)); code != test.want {
			t.Errorf("%s with %.20q of the type %q: %q, want %q", path, test.body, test.contentType, code, test.want)
		}
	}
}

func TestInvalidValuesInBodies(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		handler := Handler(start(t, hearsay.Config{NodeID: "a"}), Config{})
		for _, test := range []struct {
			path, body string
			want       Code
		}{
			{"/v1/call", `{}`, CodeBadRequest},
			{"/v1/call", `{"method":"m","request":"?"}`, CodeBadRequest},
			{"/v1/call", `{"method":"m","members":[]}`, CodeBadRequest},
			{"/v1/call", `{"method":"m","timeout":"-1s"}`, CodeBadRequest},
			{"/v1/methods", `{"members":[]}`, CodeBadRequest},
			{"/v1/forget", `{}`, CodeBadRequest},
			{"/v1/forget", `{"id":7}`, CodeBadRequest},
			{"/v1/forget", `{"id":"x"}`, CodeNotDead},
			{"/v1/forget", `{"id":"a"}`, CodeNotDead},
			{"/v1/health", `{}`, CodeBadRequest},
			{"/v1/health", `{"health":"fine"}`, CodeBadRequest},
			{"/v1/health", `{"health":3}`, CodeBadRequest},
			{"/v1/metadata", `{"labels":["x"]}`, CodeBadRequest},
			{"/v1/metadata", `{"roles":"db"}`, CodeBadRequest},
			{"/v1/quarantine", `{"for":"10m"}`, CodeInvalidQuarantine},
			{"/v1/quarantine", `{"id":"x"}`, CodeInvalidQuarantine},
			{"/v1/quarantine", `{"id":"x","for":"ten minutes"}`, CodeBadRequest},
			{"/v1/quarantine", `{"id":"x","for":"-1s"}`, CodeInvalidQuarantine},
			{"/v1/quarantine", `{"id":"a","for":"1m"}`, CodeInvalidQuarantine},
			{"/v1/quarantine", `{"id":"x","prefix":"10.0.0.0/8","for":"1m"}`, CodeInvalidQuarantine},
			{"/v1/quarantine", `{"address":"10.0.0.1","for":"1m"}`, CodeBadRequest},
			{"/v1/release", `{}`, CodeNotQuarantined},
			{"/v1/release", `{"id":"x"}`, CodeNotQuarantined},
			{"/v1/leave", `{"timeout":"1h"}`, CodeBadRequest},
			{"/v1/leave", `{"timeout":"-1s"}`, CodeBadRequest},
			{"/v1/leave", `{"timeout":5}`, CodeBadRequest},
		} {
			if code := codeOf(t, request(t, handler, http.MethodPost, test.path, "application/json; charset=utf-8", test.body)); code != test.want {
				t.Errorf("%s with %s: %q, want %q", test.path, test.body, code, test.want)
			}
		}
	})
}

func TestGetEndpoints(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a/b c", Roles: []string{"db"}})
		if _, err := placement.Start(node, placement.Config{Shards: 2}); err != nil {
			t.Fatal(err)
		}
		handler := Handler(node, Config{})
		for path, want := range map[string]string{
			"/v1/status": `"agreement"`, "/v1/status?member=a%2Fb+c": `"db"`, "/v1/members": `"hash"`, "/v1/metrics": "hearsay_members",
			"/v1/metadata": `"members"`, "/v1/metadata?member=a%2Fb+c": `"labels": {}`,
			"/v1/state?member=a%2Fb+c": `"message": "CgJkYg=="`, "/v1/placements": `"owners"`,
		} {
			answer := request(t, handler, http.MethodGet, path, "", "")
			body, err := io.ReadAll(answer.Body)
			if err != nil || answer.StatusCode != http.StatusOK || !strings.Contains(string(body), want) || answer.Header.Get("Cache-Control") != "no-store" {
				t.Errorf("%s: %s, %v, want %s in %s", path, answer.Status, answer.Header, want, body)
			}
			if head := request(t, handler, http.MethodHead, path, "", ""); head.StatusCode != http.StatusOK {
				t.Errorf("HEAD %s: %s", path, head.Status)
			}
		}
		for path, want := range map[string]Code{
			"/": CodeNotFound, "/v1": CodeNotFound, "/v1/status/": CodeNotFound, "/v2/status": CodeNotFound,
			"/v1/state": CodeUnknownMember, "/v1/state?member=x": CodeUnknownMember,
			"/v1/status?member=x": CodeUnknownMember, "/v1/metadata?member=": CodeUnknownMember, "/v1/status?member=a&member=b": CodeBadRequest,
		} {
			if code := codeOf(t, request(t, handler, http.MethodGet, path, "", "")); code != want {
				t.Errorf("%s: %q, want %q", path, code, want)
			}
		}
	})
}
