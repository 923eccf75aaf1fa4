// Package admin is the admin API of a node: HTTP over a Unix socket or a
// loopback port. Operators use it to inspect a running node, to read its
// events, and to drain, forget or leave. The commands of hearsay are clients of
// it (flag -admin), and "hearsay agent" serves it. A program serves it for its
// own node like this:
//
//	listener, err := admin.Listen(ctx, "unix:///run/app/hearsay.sock")
//	if err != nil {
//		return err
//	}
//	go admin.Serve(ctx, listener, admin.Handler(node, admin.Config{}))
//
// A Go client:
//
//	client, err := admin.NewClient("unix:///run/app/hearsay.sock")
//	…
//	view, err := client.Members(ctx)
//	err = client.SetHealth(ctx, hearsay.HealthUnhealthy)
//
// A shell client:
//
//	curl --unix-socket /run/app/hearsay.sock http://localhost/v1/members
//	curl --unix-socket /run/app/hearsay.sock --json '{"id":"n3"}' http://localhost/v1/forget
//
// # Access
//
// The API has no authentication: every client that can connect may stop the
// node, and call the methods of all members in its name. Only the owner of a
// socket file can connect to it (mode 0600). Every
// user of the host can connect to a loopback port, so use a socket on a shared
// host. Listen and Serve refuse all other addresses. For remote access, use
// ssh (see Client.Dial), or serve the Handler behind your own server with
// authentication.
//
// Web pages in a browser on the host cannot use the API. Changes require the
// content type application/json, and requests over TCP must have this host in
// their Host header.
//
// # Endpoints
//
//	GET  /v1/status             the document of status.JSON; with ?member=ID the document of that
//	                            member
//	GET  /v1/members            the view: version, hash, members, gone, quarantines
//	GET  /v1/metrics            the metrics of status.Metrics
//	GET  /v1/metadata           members, each with id, roles, labels, version, health; with
//	                            ?member=ID only that member
//	GET  /v1/state?member=ID    the replicated state of a member, even if the node does not know
//	                            its schema: types, each with type_id, slots, message (base64)
//	GET  /v1/placements         placements, each with name, epoch, and the owners of each shard
//	GET  /v1/open-calls         calls that the node waits for or handles, the oldest first, each with
//	                            method, caller, waiting, answered, age (nanoseconds)
//	GET  /v1/round-trips        members, the nearest first, each with id and round_trip (nanoseconds)
//	GET  /v1/events             a stream of events, one JSON object per line
//	GET  /v1/kv                 entries of cluster state, each with key, and value, base64 or counter;
//	                            with ?prefix= only some; with ?key= one entry
//	GET  /v1/kv/changes         a stream of the entries and then of their changes, also with ?prefix=
//	GET  /v1/kv/export          a stream of the cluster state of all types
//	POST /v1/kv                 writes, wait, timeout: sets, removes and adds, all or nothing
//	POST /v1/metadata           roles, version, labels: changes the node's own metadata; a label
//	                            with the value null is removed
//	POST /v1/health             health: unreported, healthy, degraded or unhealthy
//	POST /v1/forget             id: removes a dead member
//	POST /v1/quarantine         id, address or prefix, and for (a duration such as 10m)
//	POST /v1/release            id, address or prefix: ends a quarantine
//	POST /v1/converge           {}: answers when the node has joined and all live members have the
//	                            same view: version, hash, members
//	POST /v1/diagnose           {}: asks all members, and answers with findings, examined and keys
//	POST /v1/call               method, request (base64), members, timeout: answers with answers, each
//	                            with member, and response (base64) or failure, error, not_called
//	POST /v1/methods            method, members, timeout: asks the members, and answers with methods,
//	                            without and failed; see Methods
//	POST /v1/log-level          level: debug, info, warn or error
//	POST /v1/join               addresses: answers when the clusters of the nodes at these addresses
//	                            are merged with that of the node
//	POST /v1/leave              {} or timeout (a duration such as 5s): answers when the node has left
//
// The body of a request is one JSON object of at most MaxBodyBytes. Unknown
// fields and parameters are refused. Each answer is one JSON object, except for
// the metrics and the streams. An error has a status of 400 or above. Its object
// has two fields: error is a message for people, and code is one of the Code
// constants.
//
// # Calls
//
// Without members, the node calls all live members. Without a timeout, it waits as
// hearsay.Method.CallEach does without a deadline. The status is 200 even if all answers are
// failures. Requests, responses and schemas are encoded protobuf; "hearsay call" converts JSON. A
// body can have MaxCallBodyBytes. The log has the method of each call, but not its request.
//
// # Cluster state
//
// With Config.ClusterState, /v1/kv serves the values and counters of the message hearsay.kv.v1.KV,
// which Go programs use through kvv1.NewKVState. README.md has a request and an answer for each
// endpoint. A body can have MaxKVBodyBytes. The log has neither keys nor values of successful writes.
//
// # Events
//
// Each line is an object with the fields at (the time), event (the name) and
// those of the event. The events are the event types of package hearsay, with
// names in snake_case. The first line is a full topology_updated. A slow reader
// loses the oldest events. It then receives the event lagged with the number of
// missed events, and another full topology_updated. A reader that accepts no
// data for Config.RequestTimeout is disconnected. Readers never delay the node.
// When the node ends, the last line is the event ended with the reason.
//
// # Concurrency
//
// Handler and Client are safe for concurrent use. Requests that need the node's
// loop wait for it one at a time, for Config.RequestTimeout at most. converge,
// diagnose, join, call and methods wait until the client disconnects. At most Config.MaxStreams
// of them, of streams, and of writes with wait may run at the same time; further ones receive CodeBusy.
package admin
