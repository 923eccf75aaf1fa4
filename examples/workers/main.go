// Command workers is one member of a cluster of workers. Its configuration file picks the transport.
//
//	workers -config cluster.yaml -capacity 8 -job backup node_id=n1
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/examples/workers/worker"
)

//go:generate go tool hearsay-gen -schema schema -out gen

var (
	file     = flag.String("config", "", "configuration file; arguments of the form SETTING=VALUE override it")
	capacity = flag.Uint64("capacity", 1, "how many jobs this worker can run")
	job      = flag.String("job", "warm-up", "the job that this worker runs")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	settings, err := config.Load(*file, os.Environ(), flag.Args())
	if err != nil {
		return err
	}
	settings.Node.Logger = slog.Default()
	cfg, err := settings.Config()
	if err != nil {
		return err
	}
	node, err := hearsay.Start(ctx, cfg) // joins in the background
	if err != nil {
		return err
	}
	defer node.Close()

	workers, err := worker.Start(node, *capacity, os.Stdout)
	if err != nil {
		return err
	}
	if err := workers.SetJobsEntry(*job, "running"); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return node.Leave(context.Background()) // so that the others do not take the stop for a crash
	case <-node.Done():
		return node.Err()
	}
}
