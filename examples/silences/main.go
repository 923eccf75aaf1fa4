// Command silences keeps the silences of an alert manager in cluster state. The
// README describes how to run it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/config"
)

var (
	// stopTimeout limits the time to give the last changes to another member.
	stopTimeout = 25 * time.Second
	// headerTimeout limits the time for the header of a request.
	headerTimeout = 3 * time.Second
)

func main() {
	file := flag.String("config", "silences.yaml", "configuration file")
	dataDir := flag.String("data-dir", "", "directory in which this member keeps the silences; without it, they are lost when the last member stops")
	data := flag.String("data", "", "file for the silences, instead of the one in -data-dir")
	adminAddress := flag.String("admin", "", "address for hearsay commands, such as unix:///run/silences.sock; the log has the default")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "usage: silences [-config FILE] [-data-dir DIRECTORY] [-data FILE] [-admin ADDRESS] [SETTING=VALUE ...]")
		flag.PrintDefaults()
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process at once
	if err := run(ctx, *file, *dataDir, *data, *adminAddress, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

// run runs a member until ctx ends, or "hearsay leave" stops it.
func run(ctx context.Context, file, dataDir, data, adminAddress string, flags []string) error {
	settings, err := config.Load(file, os.Environ(), flags)
	if err != nil {
		return err
	}
	cfg, err := settings.Config()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", cfg.Services["http"])
	if err != nil {
		return fmt.Errorf("services.http: %w", err)
	}
	defer listener.Close()
	cfg.DataDir = cmp.Or(dataDir, cfg.DataDir)
	cfg.Logger = slog.Default()
	node, err := hearsay.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer node.Close()
	store, err := clusterstate.Open(node, clusterstate.Config{File: data})
	if err != nil {
		return err
	}
	web := &http.Server{Handler: newServer(node, store), ReadHeaderTimeout: headerTimeout}
	go web.Serve(listener) // until Shutdown

	hearsay.RuntimeOf(node).OnLeave(web.Shutdown) // "hearsay leave" also lets running requests finish
	stopAdmin, err := serveAdmin(node, store, adminAddress)
	if err != nil {
		return errors.Join(err, node.Leave(ctx))
	}
	defer stopAdmin()
	select {
	case <-ctx.Done():
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		return errors.Join(node.Drain(ctx), web.Shutdown(ctx), node.Leave(ctx))
	case <-node.Done():
		if errors.Is(node.Err(), hearsay.ErrLeft) {
			return nil
		}
		return node.Err()
	}
}
