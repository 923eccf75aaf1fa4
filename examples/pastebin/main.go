// Command pastebin stores texts in a map that its members share.
package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	pb "example.test/pastebin/gen"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

//go:generate go tool hearsay-gen -schema schema -out gen

func main() { app.Main(start) }

func start(a *app.App) (http.Handler, error) {
	pastes, err := app.Map(a, pb.PasteMap)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /{key}", func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 200_000)) // a value can have 250 KiB
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		err = pastes.Put(r.Context(), r.PathValue("key"), &pb.Paste{Text: text}, 0) // 0: it never expires
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("GET /{key}", func(w http.ResponseWriter, r *http.Request) {
		paste, err := pastes.Get(r.Context(), r.PathValue("key"))
		switch {
		case errors.Is(err, sharded.ErrNotFound):
			http.NotFound(w, r)
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			fmt.Fprintf(w, "%s\n", paste.Text)
		}
	})
	return mux, nil
}
