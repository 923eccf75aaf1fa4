// Package status serves the status of a node over HTTP: as JSON, and as metrics
// in the text formats of Prometheus and OpenMetrics. It needs no metrics
// library.
//
//	mux := http.NewServeMux()
//	mux.Handle("/status", status.JSON(node))
//	mux.Handle("/metrics", status.Metrics(node))
//	server := &http.Server{Addr: "127.0.0.1:9746", Handler: mux, ReadHeaderTimeout: 5 * time.Second}
//	go server.ListenAndServe()
//
// The handlers have no authentication and reveal node IDs, addresses, zones and
// labels of the whole cluster. Bind the server to an address that only
// operators can reach. The handlers change nothing: they serve GET and HEAD and
// answer other methods with 405.
//
// # JSON
//
// The names in the document are stable:
//
//	node       id, cluster, generation, addresses (the bound ones, by network), observer,
//	           joined, isolated, and ended: the reason, once the node has stopped
//	view       the JSON form of hearsay.View, which json.Unmarshal reads: version, hash, self,
//	           observed_at, members, gone, quarantines. Each member has id, generation, status,
//	           incarnation, version, endpoints, zone, health, wire_min, wire_max, accusers. Each
//	           quarantine has id, address or prefix, and until. freshness is pending or stale, and
//	           missing if the view is current. A member that delays its return has returning
//	agreement  members and ratio of hearsay.Agreement; null if the node's loop did not answer
//	           within a second, or has stopped
//	findings   the problems that the node knows: kind, subject, cause, nodes, problem, remedy; null like agreement
//	keys       keys and certificates of the node, and the certificates of members to which it
//	           has a TLS connection: network, node_id, fingerprint, use, expires_at
//	stats      the fields of hearsay.Stats in snake_case. Durations are in seconds and end in
//	           _seconds. Dropped messages are counted by cause. A histogram has its count and sum
//
// Two nodes with the same view.hash have the same live members:
//
//	curl -s http://node-1:9746/status | jq -r .view.hash
//
// With ?member=ID the document is that member, and metadata contains its roles,
// labels and version. An unknown member is answered with 404.
//
// # Metrics
//
// All names begin with hearsay_. The metrics include every field of
// hearsay.Stats. Counters end in _total and start at 0 when the node starts.
// Units are seconds and bytes. Metrics of transports have the label network,
// and dropped messages also the label cause. hearsay_members has one series for
// each status, and hearsay_view_freshness one for current, pending and stale.
// The handler uses OpenMetrics if the request accepts it, else the
// text format 0.0.4.
//
// hearsay_convergence_wait_seconds is a histogram. It has the time from a call of
// Node.WaitConverged until all live members have confirmed every change. After a change,
// this is an upper bound for the time that the change took to reach them. Without calls,
// there are no samples, because a node cannot know this time without probes. The probes
// take longer in larger clusters.
//
// [docs/reference/metrics.md] lists every metric. The deploy directory has Prometheus alerts and a Grafana dashboard.
//
// # For other hosts
//
// Handler serves the metrics together with /healthz and /readyz, and Serve runs it with
// limits for connections and times:
//
//	listener, err := net.Listen("tcp", "10.0.0.1:9746")
//	…
//	go status.Serve(ctx, listener, status.Handler(node))
//
// # Other metrics libraries
//
// Collector returns the metrics as values. The module hearsay/otel uses it to export them to
// OpenTelemetry.
//
// # Concurrency
//
// Both handlers serve any number of requests at the same time, even after the
// node has stopped. They read snapshots. Only the agreement needs the node's
// loop; the handlers wait for it one request at a time, and at most a second.
// They therefore also work if the loop hangs.
//
// [docs/reference/metrics.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/reference/metrics.md
package status
