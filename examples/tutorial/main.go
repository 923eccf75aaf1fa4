// Command workers publishes its own capacity and prints that of every member.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	appv1 "example.test/workers/gen"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
)

//go:generate go tool hearsay-gen -strict -presence=value -schema schema -out gen

func main() {
	file := flag.String("config", "udp.yaml", "configuration file; SETTING=VALUE arguments override it")
	capacity := flag.Uint64("capacity", 1, "number of jobs that this worker can run")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	settings := must(config.Load(*file, os.Environ(), flag.Args()))
	settings.Node.Logger = slog.Default()
	node := must(hearsay.Start(ctx, must(settings.Config())))

	workers := must(hearsay.Attach(node, appv1.NewWorkerReplica()))
	check(workers.SetCapacity(*capacity))
	for change := range workers.Changes(ctx) { // until Ctrl-C or SIGTERM
		if worker, ok := workers.Of(change.Member); ok {
			fmt.Println(change.Member, "has capacity", worker.Capacity)
		}
	}
	check(node.Leave(context.Background()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
