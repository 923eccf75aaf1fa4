// Package app runs a whole service from one start function. This program keeps texts in a replicated map. Its package pb is generated
// from a schema, as the [pastebin] shows.
//
//	func main() { app.Main(start) }
//
//	func start(a *app.App) (http.Handler, error) {
//		pastes, err := app.Map(a, pb.PasteMap)
//		if err != nil {
//			return nil, err
//		}
//		mux := http.NewServeMux()
//		mux.Handle("PUT /{key}", app.HandlerFunc(func(w http.ResponseWriter, r *http.Request) error {
//			text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 200_000)) // a value can have 250 KiB
//			if err != nil {
//				return err
//			}
//			return pastes.Put(r.Context(), r.PathValue("key"), &pb.Paste{Text: text}, 0) // 0: it never expires
//		}))
//		mux.Handle("GET /{key}", app.HandlerFunc(func(w http.ResponseWriter, r *http.Request) error {
//			paste, err := pastes.Get(r.Context(), r.PathValue("key"))
//			if err != nil {
//				return err // 404 for a missing key, and 503 during an outage
//			}
//			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
//			_, err = fmt.Fprintf(w, "%s\n", paste.Text)
//			return err
//		}))
//		return mux, nil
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
// Settings, flags and exit codes are those of "hearsay agent". [JSON] serves generated messages, and [App.Job] runs a function
// periodically on one member. [Run] is for a program that keeps its own main function, flags or server, and package
// [github.com/hearsay-gossip/hearsay/app/apptest] runs the same start function in the simulator. The [guide] has the details. The
// package is optional: all that it starts can also be started by hand.
//
// [pastebin]: https://github.com/hearsay-gossip/hearsay/tree/main/examples/pastebin
// [guide]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/app.md
package app
