// Command notes is a sharded cache in memory, with POST, which appends to a value. The tests build it with today's code, and with
// that of the previous release.
package main

import (
	"context"
	"flag"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// hung is a time that no request needs.
const hung = 100 * time.Second

type notes struct{ texts sync.Map }

func (n *notes) Save(key string) ([]byte, error) {
	if text, ok := n.texts.Load(key); ok {
		return []byte(text.(string)), nil
	}
	return nil, nil
}

func (n *notes) Load(key string, saved []byte) error {
	if saved == nil {
		n.texts.Delete(key)
	} else {
		n.texts.Store(key, string(saved))
	}
	return nil
}

func (n *notes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	text, _ := n.Save(keyOf(r))
	body, _ := io.ReadAll(r.Body) // it is in memory
	switch r.Method {
	case http.MethodGet:
		if text == nil {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = w.Write(text)
		return
	case http.MethodPut:
		text = body
	case http.MethodPost:
		text = append(text, body...)
	case http.MethodDelete:
		text = nil
	}
	_ = n.Load(keyOf(r), text)
	w.WriteHeader(http.StatusNoContent)
}

func keyOf(r *http.Request) string { return r.PathValue("key") }

func main() {
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	file := flag.String("config", "", "configuration file")
	copies := flag.Int("copies", 2, "copies of each key")
	flag.Parse()
	settings, err := config.Load(*file, nil, flag.Args())
	must(err)
	cfg, err := settings.Config()
	must(err)
	listener, err := net.Listen("tcp", cfg.Services["http"])
	must(err)
	cfg.Logger = slog.Default()
	ctx := context.Background()
	node, err := hearsay.Start(ctx, cfg)
	must(err)
	store := &notes{}
	service, err := sharded.Start(node, sharded.Config{Placement: placement.Config{Shards: 64, Copies: *copies}, Service: "http", Timeout: hung}, store)
	must(err)
	var isSettled atomic.Bool
	go func() { isSettled.Store(service.Shards().WaitSettled(ctx) == nil) }()
	routes := http.NewServeMux()
	routes.Handle("/keys/{key}", service.Handler(keyOf, store))
	routes.HandleFunc("/ready", func(w http.ResponseWriter, _ *http.Request) {
		if !isSettled.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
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
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
