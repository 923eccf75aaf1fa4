// Command notes is a sharded service with texts in memory or in files. POST appends to a text. The tests build it with today's code,
// and with that of the previous release.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/status"
)

const (
	// hung is a time that no request needs.
	hung   = 100 * time.Second
	shards = 16
)

var (
	file       = flag.String("config", "", "configuration file")
	copies     = flag.Int("copies", 0, "copies of each key")
	isCache    = flag.Bool("cache", false, "go on without missing data")
	isOnDisk   = flag.Bool("disk", false, "keep the texts in files")
	expect     = flag.Int("expect", 3, "candidates of the quorum, or 0 if this member is none")
	hasGateway = flag.Bool("gateway", false, "the cluster has a node that only forwards requests")
	isObserver = flag.Bool("observer", false, "be that node, as an observer")
	stage      = flag.String("stage", "quorum", "how far the switch to the quorum has come: none, gossip, both or quorum")
)

func main() {
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	flag.Parse()
	settings, err := config.Load(*file, nil, flag.Args())
	must(err)
	cfg, err := settings.Config()
	must(err)
	listener, err := net.Listen("tcp", cfg.Services["http"])
	must(err)
	if *isObserver {
		cfg.Observer, cfg.Services = true, nil
	}
	cfg.Logger = slog.Default()
	ctx := context.Background()
	node, err := hearsay.Start(ctx, cfg)
	must(err)

	var group *quorum.Group
	if *stage != "none" {
		group, err = quorum.Start(node, quorum.Config{Expect: *expect, Dir: cfg.StateFile + ".quorum"})
		must(err)
	}
	var store sharded.Store = &memory{}
	if *isOnDisk {
		store = files{newFolder(cfg.StateFile + ".data"), newFolder(cfg.StateFile + ".notes")}
	}
	common := sharded.Config{Placement: placement.Config{Shards: shards, Copies: *copies}, Timeout: hung}
	service, err := sharded.Start(node, configOfRelease(common, group, cfg.Services["https"]), store)
	must(err)

	routes := http.NewServeMux()
	routes.Handle("/", status.Handler(node))
	notes{service, store}.addRoutes(routes)
	addProbes(routes, service.Shards(), group)
	server := &http.Server{Handler: handlerOfRelease(service, routes)}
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

// addProbes adds the routes that tell the member's state by their status.
func addProbes(routes *http.ServeMux, placed *placement.Shards, group *quorum.Group) {
	probe := func(path string, holds func(context.Context) bool) {
		routes.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			if !holds(r.Context()) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})
	}
	probe("/started", func(context.Context) bool { return true })
	probe("/settled", func(context.Context) bool { return placed.Table().Settled() })
	probe("/quorum", func(ctx context.Context) bool {
		s, err := group.Status(ctx)
		return err == nil && s.State == quorum.StateReady
	})
	var hasHeld atomic.Bool
	probe("/never-held", func(context.Context) bool { return !hasHeld.Load() })
	go func() {
		for shard := 0; !placed.HoldsShard(shard); shard = (shard + 1) % shards {
			if shard == 0 {
				time.Sleep(10 * time.Millisecond)
			}
		}
		hasHeld.Store(true)
	}()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
