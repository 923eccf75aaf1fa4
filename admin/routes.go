package admin

import "net/http"

// endpoint is one method of one path.
type endpoint struct {
	// parameters are the names of the accepted query parameters. Only those of a Filter may be repeated.
	parameters []string
	serve      func(h *handler, w http.ResponseWriter, r *http.Request) error
	// isReading is set by reading.
	isReading bool
}

// routes contains endpoints by path and method. HEAD is served as GET.
type routes map[string]map[string]endpoint

// endpoints are the routes of Handler, and readingEndpoints those of ReadOnlyHandler. Each file adds its routes in an
// init function, with reading or changing.
var endpoints, readingEndpoints = routes{}, routes{}

// reading adds an endpoint that changes nothing, and makes the node call no other member.
func reading(method, path string, e endpoint) {
	e.isReading = true
	endpoints.add(method, path, e)
	readingEndpoints.add(method, path, e)
}

// changing adds an endpoint that ReadOnlyHandler does not have.
func changing(method, path string, e endpoint) { endpoints.add(method, path, e) }

func (r routes) add(method, path string, e endpoint) {
	if _, exists := r[path][method]; exists {
		panic("BUG: there are two endpoints for " + method + " " + path)
	}
	if r[path] == nil {
		r[path] = make(map[string]endpoint)
	}
	r[path][method] = e
}

func init() {
	reading(http.MethodGet, "/v1/status", endpoint{parameters: []string{"member"}, serve: (*handler).serveStatus})
	reading(http.MethodGet, "/v1/metrics", endpoint{serve: (*handler).serveMetrics})
	reading(http.MethodGet, "/v1/metadata", get((*handler).metadata, "member"))
	reading(http.MethodGet, "/v1/state", get((*handler).state, "member"))
	reading(http.MethodGet, "/v1/placements", get((*handler).placements))
	reading(http.MethodGet, "/v1/open-calls", get((*handler).openCalls))
	reading(http.MethodGet, "/v1/round-trips", get((*handler).roundTrips))
	reading(http.MethodGet, "/v1/kv", endpoint{parameters: []string{"key", "prefix"}, serve: (*handler).serveKV})
	reading(http.MethodGet, "/v1/kv/changes", kvLines((*handler).writeChanges, "prefix", "freshness"))
	reading(http.MethodGet, "/v1/kv/export", kvLines((*handler).writeExport))
	reading(http.MethodPost, "/v1/converge", post("", (*handler).converge))

	changing(http.MethodPost, "/v1/metadata", post("metadata", (*handler).setMetadata))
	changing(http.MethodPost, "/v1/kv", postUpTo(MaxKVBodyBytes, "", (*handler).writeKV))
	changing(http.MethodPost, "/v1/call", postUpTo(MaxCallBodyBytes, "", (*handler).call))
	changing(http.MethodPost, "/v1/methods", postUpTo(MaxCallBodyBytes, "", (*handler).methods))
	changing(http.MethodPost, "/v1/diagnose", post("", (*handler).diagnose))
	changing(http.MethodPost, "/v1/health", post("health", (*handler).setHealth))
	changing(http.MethodPost, "/v1/forget", post("forget", (*handler).forget))
	changing(http.MethodPost, "/v1/quarantine", post("quarantine", (*handler).quarantine))
	changing(http.MethodPost, "/v1/release", post("release", (*handler).release))
	changing(http.MethodPost, "/v1/log-level", post("log-level", (*handler).setLogLevel))
	changing(http.MethodPost, "/v1/join", post("join", (*handler).join))
	changing(http.MethodPost, "/v1/leave", post("leave", (*handler).leave))
}
