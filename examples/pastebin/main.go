// Command pastebin stores texts in a map that its members share.
package main

import (
	"fmt"
	"io"
	"net/http"

	pb "example.test/pastebin/gen"
	"github.com/hearsay-gossip/hearsay/app"
)

//go:generate go tool hearsay-gen -schema schema -out gen

func main() { app.Main(start) }

func start(a *app.App) (http.Handler, error) {
	pastes, err := app.Map(a, pb.PasteMap)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("PUT /{key}", app.HandlerFunc(func(w http.ResponseWriter, r *http.Request) error {
		text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 200_000)) // a value can have 250 KiB
		if err != nil {
			return err
		}
		return pastes.Put(r.Context(), r.PathValue("key"), &pb.Paste{Text: text}, 0) // 0: it never expires
	}))
	mux.Handle("GET /{key}", app.HandlerFunc(func(w http.ResponseWriter, r *http.Request) error {
		paste, err := pastes.Get(r.Context(), r.PathValue("key"))
		if err != nil {
			return err // 404 for a missing key, and 503 during an outage
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, err = fmt.Fprintf(w, "%s\n", paste.Text)
		return err
	}))
	return mux, nil
}
