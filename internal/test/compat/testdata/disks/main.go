// Command disks is like notes, with three copies in files. The tests build it with today's code, and with that of the previous
// release.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os/signal"
	"reflect"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// hung is a time that no request needs.
const hung = 100 * time.Second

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
	ctx := context.Background()
	node, err := hearsay.Start(ctx, cfg)
	must(err)

	shards := placement.Config{Shards: 16, Copies: 3}
	group, err := quorum.Start(node, quorum.Config{Expect: 3, Dir: cfg.StateFile + ".quorum"})
	must(err)
	if cfg.Labels["stage"] != "gossip" {
		shards.Quorum = group
	}
	if cfg.Labels["stage"] == "both" {
		reflect.ValueOf(&shards).Elem().FieldByName("KeepGossipLease").SetBool(true) // only the previous release has the field
	}
	store := files{newFolder(cfg.StateFile + ".data"), newFolder(cfg.StateFile + ".notes")}
	service, err := sharded.Start(node, sharded.Config{Placement: shards, WaitForData: true, Service: "http", Timeout: hung}, store)
	must(err)
	var isSettled atomic.Bool
	go func() { isSettled.Store(service.Shards().WaitSettled(ctx) == nil) }()

	routes := http.NewServeMux()
	routes.Handle("/keys/{key}", service.Handler(keyOf, store))
	routes.HandleFunc("/started", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("/ready", func(w http.ResponseWriter, _ *http.Request) {
		if !isSettled.Load() || len(service.Shards().Owners(nil)) < shards.Copies {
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
