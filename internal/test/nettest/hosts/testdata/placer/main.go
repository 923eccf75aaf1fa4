// Command placer is an agent with a placement. It has the arguments "agent -config FILE -shards N -join SEED".
package main

import (
	"context"
	"flag"
	"log"
	"os"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/placement"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	file, shards, seed := flag.String("config", "", ""), flag.Int("shards", 0, ""), flag.String("join", "", "")
	must(0, flag.CommandLine.Parse(os.Args[2:]))
	ctx := context.Background()
	node := must(hearsay.Start(ctx, must(must(config.Load(*file, nil, []string{"seeds=" + *seed})).Config())))
	must(placement.Start(node, placement.Config{Shards: *shards}))
	must(0, os.MkdirAll("/run/hearsay", 0o755))
	listener := must(admin.Listen(ctx, "unix:///run/hearsay/admin.sock"))
	log.Print("agent started")
	log.Fatal(admin.Serve(ctx, listener, admin.Handler(node, admin.Config{})))
}
