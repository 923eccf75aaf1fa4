package admin

import (
	"net/http"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

// route is one method of one path. HEAD is served as GET.
type route struct {
	method, path string
	effect       effect
	endpoint
}

// effect decides whether ReadOnlyHandler serves a route.
type effect int

const (
	// changing: only Handler serves the route.
	changing effect = iota
	// reading: the route changes nothing, and makes the node call no other member, except with the fixed question of
	// /v1/safe-to-discard, which runs no code of the program.
	reading
)

// endpoint answers the requests of a route.
type endpoint struct {
	// parameters are the names of the accepted query parameters. Only those of a Filter may be repeated.
	parameters []string
	serve      func(h *handler, w http.ResponseWriter, r *http.Request) error
}

// routes is the whole API. openapi.yaml describes each row.
var routes = []route{
	// The node.
	{http.MethodGet, "/v1/status", reading, endpoint{parameters: []string{"member"}, serve: (*handler).serveStatus}},
	{http.MethodGet, "/v1/metrics", reading, endpoint{serve: (*handler).serveMetrics}},
	{http.MethodGet, "/v1/open-calls", reading, get((*handler).openCalls)},
	{http.MethodGet, "/v1/round-trips", reading, get((*handler).roundTrips)},
	{http.MethodPost, "/v1/diagnose", changing, post("", (*handler).diagnose)},
	{http.MethodPost, "/v1/reports", changing, post("", (*handler).reports)}, // it calls other members
	{http.MethodPost, "/v1/log-level", changing, post("log-level", (*handler).setLogLevel)},

	// Members.
	{http.MethodGet, "/v1/members", reading, get((*handler).members, members.Keys...)},
	{http.MethodGet, "/v1/events", reading, endpoint{parameters: []string{"members"}, serve: (*handler).serveEvents}},
	{http.MethodGet, "/v1/state", reading, get((*handler).state, "member")},
	{http.MethodPost, "/v1/converge", reading, post("", (*handler).converge)},
	{http.MethodPost, "/v1/safe-to-discard", reading, postUpTo(MaxCallBodyBytes, "", (*handler).waitSafeToDiscard)},
	{http.MethodPost, "/v1/join", changing, post("join", (*handler).join)},
	{http.MethodPost, "/v1/leave", changing, post("leave", (*handler).leave)},
	{http.MethodGet, "/v1/leave-timeout", reading, get((*handler).leaveTimeout)},
	{http.MethodPost, "/v1/forget", changing, post("forget", (*handler).forget)},
	{http.MethodPost, "/v1/quarantine", changing, post("quarantine", (*handler).quarantine)},
	{http.MethodPost, "/v1/release", changing, post("release", (*handler).release)},

	// What the node publishes.
	{http.MethodGet, "/v1/metadata", reading, get((*handler).metadata, "member")},
	{http.MethodPost, "/v1/metadata", changing, post("metadata", (*handler).setMetadata)},
	{http.MethodPost, "/v1/services", changing, post("services", (*handler).updateServices)},
	{http.MethodPost, "/v1/health", changing, post("health", (*handler).setHealth)},

	// The agent.
	{http.MethodGet, "/v1/checks", reading, get((*handler).checks)},
	{http.MethodPost, "/v1/renew", changing, post("", (*handler).renew)},
	{http.MethodPost, "/v1/reload", changing, post("", (*handler).reload)}, // the agent logs it, as it logs SIGHUP

	// Placements.
	{http.MethodGet, "/v1/placements", reading, get((*handler).placements)},
	{http.MethodGet, "/v1/owners", reading, get((*handler).owners, "placement", "key")},

	// Cluster state.
	{http.MethodGet, "/v1/kv", reading, endpoint{parameters: []string{"key", "prefix"}, serve: (*handler).serveKV}},
	{http.MethodPost, "/v1/kv", changing, postUpTo(MaxKVBodyBytes, "", (*handler).writeKV)},
	{http.MethodGet, "/v1/kv/backup", reading, kvLines((*handler).writeBackup)},
	{http.MethodGet, "/v1/kv/changes", reading, kvLines((*handler).writeChanges, "prefix", "freshness")},
	{http.MethodGet, "/v1/kv/export", reading, kvLines((*handler).writeExport)},
	{http.MethodPost, "/v1/kv/import", changing, endpoint{
		parameters: []string{"prefix", "key", "type", "replace", "whole", "dry_run", "partial", "wait", "timeout", "changes", "progress"},
		serve:      (*handler).serveImport,
	}},
	{http.MethodGet, "/v1/fields", reading, fieldQuery((*handler).serveCatalog, "local")},
	{http.MethodGet, "/v1/fields/changes", reading, fieldQuery((*handler).serveFieldChanges, "field", "member", "prefix")},
	{http.MethodPost, "/v1/fields/clear", changing, post("clear", (*handler).clearField)},
	{http.MethodGet, "/v1/fields/entries", reading, fieldQuery((*handler).serveFieldEntries, "field", "member", "prefix", "after", "limit")},
	{http.MethodGet, "/v1/fields/value", reading, fieldQuery((*handler).serveFieldValue, "field", "member", "key")},
	{http.MethodPost, "/v1/fields/value", changing, postUpTo(MaxKVBodyBytes, "", (*handler).writeField)},

	// Sharded maps. Their reads call other members.
	{http.MethodPost, "/v1/backup", changing, endpoint{serve: (*handler).serveBackup}},
	{http.MethodPost, "/v1/maps/changes", changing, endpoint{serve: (*handler).serveMapChanges}},
	{http.MethodPost, "/v1/maps/delete", changing, mapEndpoint(MaxBodyBytes, (*typedmaps.Service).Delete)},
	{http.MethodPost, "/v1/maps/entries", changing, mapEndpoint(MaxBodyBytes, (*typedmaps.Service).Page)},
	{http.MethodPost, "/v1/maps/get", changing, mapEndpoint(MaxBodyBytes, (*typedmaps.Service).Get)},
	{http.MethodPost, "/v1/maps/list", changing, mapEndpoint(MaxBodyBytes, (*typedmaps.Service).Catalog)},
	{http.MethodPost, "/v1/maps/put", changing, mapEndpoint(MaxKVBodyBytes, putMapEntries)},
	{http.MethodPost, "/v1/maps/schema", changing, mapEndpoint(MaxBodyBytes, (*typedmaps.Service).Schema)},

	// Calls and topics. A subscription is a change: the node gossips it, and other members then send it more.
	{http.MethodPost, "/v1/call", changing, postUpTo(MaxCallBodyBytes, "", (*handler).call)},
	{http.MethodPost, "/v1/methods", changing, postUpTo(MaxCallBodyBytes, "", (*handler).methods)},
	{http.MethodPost, "/v1/publish", changing, postUpTo(maxPublishBodyBytes, "", (*handler).publish)},
	{http.MethodPost, "/v1/subscribe", changing, endpoint{serve: (*handler).serveSubscription}},

	// The quorum.
	{http.MethodPost, "/v1/lock/acquire", changing, post("", (*handler).acquireLock)},
	{http.MethodPost, "/v1/lock/begin-run", changing, post("", (*handler).beginRun)},
	{http.MethodPost, "/v1/lock/record-run", changing, post("", (*handler).recordRun)},
	{http.MethodPost, "/v1/lock/release", changing, post("", (*handler).releaseLock)},
	{http.MethodPost, "/v1/lock/renew", changing, post("", (*handler).renewLock)},
	{http.MethodPost, "/v1/quorum/free", changing, post("quorum free", (*handler).freeLock)},
	{http.MethodPost, "/v1/quorum/recover", changing, post("quorum recover", (*handler).recoverQuorum)},
	{http.MethodPost, "/v1/quorum/remove", changing, post("quorum remove", (*handler).removeVoter)},
	{http.MethodPost, "/v1/quorum/status", changing, post("", (*handler).quorumStatus)}, // it calls the leader
}

// findEndpoint returns the endpoint for a request, or the reason why the handler has none.
func (h *handler) findEndpoint(w http.ResponseWriter, r *http.Request) (endpoint, error) {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	var allowed []string
	for _, route := range routes {
		switch {
		case route.path != r.URL.Path:
		case route.method != method:
			allowed = append(allowed, route.method)
		case !h.serves(route):
			return endpoint{}, newError(CodeReadOnly, "this address is read-only: send %s %s to the main address of the admin API", method, route.path)
		default:
			return route.endpoint, nil
		}
	}
	if len(allowed) == 0 {
		return endpoint{}, newError(CodeNotFound, "unknown endpoint %q: use one of %s", r.URL.Path, strings.Join(h.paths(), ", "))
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	return endpoint{}, newError(CodeMethod, "%s does not support %s: use %s", r.URL.Path, r.Method, strings.Join(allowed, " or "))
}

func (h *handler) serves(r route) bool {
	return r.effect == reading || !h.isReadOnly
}

// paths returns the paths that the handler serves, in order.
func (h *handler) paths() []string {
	var paths []string
	for _, route := range routes {
		if h.serves(route) {
			paths = append(paths, route.path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
