// Command map serves a sharded map on disk with a quorum, with the routes of notes and of status.Handler. The tests build it with
// today's code, and with that of the previous release.
package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/status"
	"github.com/hearsay-gossip/hearsay/wire"
)

// hung is a time that no request needs.
const hung = 100 * time.Second

type text = wire.StringValue

var appendText = sharded.NewUpdate("append", func(item *sharded.Item[text], suffix *text) (*wire.Empty, error) {
	if item.Value == nil {
		item.Value = &text{}
	}
	item.Value.Value += suffix.Value
	return &wire.Empty{}, nil
})

func main() {
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	file := flag.String("config", "", "configuration file")
	flag.Parse()
	settings, err := config.Load(*file, nil, flag.Args())
	must(err)
	cfg, err := settings.Config()
	must(err)
	listener, err := net.Listen("tcp", cfg.Services["http"])
	must(err)
	cfg.Logger = slog.Default()
	ctx := context.Background() // without a deadline, a stop that waits in vain hangs, which the test notices
	node, err := hearsay.Start(ctx, cfg)
	must(err)

	group, err := quorum.Start(node, quorum.Config{Expect: 3})
	must(err)
	store, err := diskstore.Open(filepath.Join(cfg.DataDir, "store"))
	must(err)
	texts, err := sharded.StartMap[text](node, sharded.Config{Placement: placement.Config{Quorum: group}, Timeout: hung}, store, appendText)
	must(err)

	routes := http.NewServeMux()
	routes.Handle("/", status.Handler(node))
	routes.HandleFunc("/started", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("/keys/{key}", func(w http.ResponseWriter, r *http.Request) {
		value, err := apply(texts, r)
		respond(w, value, err)
	})
	routes.HandleFunc("/create/{key}", func(w http.ResponseWriter, r *http.Request) {
		isCreated, err := texts.Create(r.Context(), r.PathValue("key"), &text{Value: "new"}, 0)
		respond(w, &text{Value: strconv.FormatBool(isCreated)}, err)
	})
	routes.HandleFunc("/list", func(w http.ResponseWriter, r *http.Request) {
		var keys []string
		for item, err := range texts.All(r.Context()) {
			if err != nil {
				respond(w, nil, err)
				return
			}
			keys = append(keys, item.Key)
		}
		slices.Sort(keys)
		respond(w, &text{Value: strings.Join(keys, " ")}, nil)
	})
	routes.HandleFunc("/group", func(w http.ResponseWriter, r *http.Request) {
		s, err := group.Status(r.Context())
		respond(w, &text{Value: s.Group}, err)
	})
	server := &http.Server{Handler: routes}
	go server.Serve(listener) // until Shutdown
	select {
	case <-node.Done():
		must(node.Err())
	case <-terminated.Done():
		must(node.Drain(ctx))
		must(server.Shutdown(ctx))
		must(node.Leave(ctx))
		must(store.Close())
	}
}

// apply returns a value only for a GET.
func apply(texts *sharded.Map[text], r *http.Request) (*text, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	ctx, key, value := r.Context(), r.PathValue("key"), &text{Value: string(body)}
	switch r.Method {
	case http.MethodPut:
		return nil, texts.Put(ctx, key, value, 24*time.Hour)
	case http.MethodPost:
		_, err := appendText.Call(ctx, texts, key, value)
		return nil, err
	case http.MethodDelete:
		return nil, texts.Delete(ctx, key)
	}
	return texts.Get(ctx, key)
}

// respond never gives the status 504, which the clients would excuse: a planned restart leaves no write in doubt.
func respond(w http.ResponseWriter, value *text, err error) {
	switch {
	case errors.Is(err, sharded.ErrNotFound):
		w.WriteHeader(http.StatusNotFound)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case value == nil:
		w.WriteHeader(http.StatusNoContent)
	default:
		_, _ = io.WriteString(w, value.Value)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
