// Package app runs a whole service from one start function. It is optional: all that it starts can also be started by hand.
//
//	func main() { app.Main(start) }
//
//	func start(a *app.App) (http.Handler, error) {
//		links, err := app.Map(a, pb.LinkMap) // declared in the schema
//		if err != nil {
//			return nil, err
//		}
//		s := &service{links: links}
//		return s.routes(), a.Job("sweep", 24*time.Hour, s.sweep)
//	}
//
// [Main] reads the configuration, starts the node, its cluster state and its quorum, and calls the start function. It then serves
// the handler, readiness, metrics and the admin API, through which the hearsay command reaches the service. On SIGTERM or
// "hearsay leave", it hands over the member's data, finishes the running requests, and leaves the cluster, all within
// agent.leave_timeout.
//
// Without arguments, the program is a cluster of one on loopback. It serves HTTP on port 8080, and keeps its data in the
// directory "data". To grow, give all members a file like this with -config:
//
//	seeds: [host-1, host-2, host-3]
//	data_dir: data
//	udp: {key_file: keys}
//	agent:
//	  quorum: {expect: 3}
//	  metrics: ":9746"
//
// Settings, flags and exit codes are those of "hearsay agent". [Run] is for a program that keeps its own main function, flags or
// server, and package [github.com/hearsay-gossip/hearsay/app/apptest] runs the same start function in the simulator.
//
// The guide is at https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/app.md.
package app
