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
// socket file can connect to it (mode 0600). Every user of the host can connect to a loopback port, so use a socket on
// a shared host, and [ReadOnlyHandler] for clients that only read. Listen and Serve reject all other addresses. For remote access, use
// ssh (see Client.Dial), or serve the Handler behind your own server with
// authentication.
//
// Web pages in a browser on the host cannot use the API. Changes require the
// content type application/json, and requests over TCP must have this host in
// their Host header.
//
// # Endpoints
//
// [docs/agent/http-api.md] has examples, and openapi.yaml in this directory describes all endpoints with their
// fields and errors. In Go, an error is an [Error] with one of the Code constants, and a line of the stream of events is an [Event].
//
// Some endpoints need a field of [Config]. With ClusterState, /v1/kv serves the values and counters of the message
// hearsay.kv.v1.KV, which Go programs use through kvv1.NewKVState. /v1/fields serves all other messages as JSON.
//
// The endpoints for locks and the quorum need no field: they work once the program has called quorum.Start. Nor do
// those below /v1/maps, which serve the sharded maps of all members as JSON.
//
// Every requested change is logged. The log names a call's method but omits its request, and omits the keys and values of successful
// writes.
//
// # Concurrency
//
// Handler and Client are safe for concurrent use. Requests that need the node's
// loop wait for it one at a time, for Config.RequestTimeout at most. converge,
// diagnose, join, call and methods wait until the client disconnects, and safe-to-discard until its timeout.
// Config.MaxStreams limits how many of them run at the same time, and separately the streams. Readers of a stream never delay the node.
//
// [docs/agent/http-api.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/agent/http-api.md
package admin
