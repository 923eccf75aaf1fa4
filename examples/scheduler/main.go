// Command scheduler calls URLs at intervals. Its jobs are distributed over several processes, and each
// one runs on one of them. The README describes how to run it.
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
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/placement"
)

// stopTimeout limits the time to give all jobs to other members.
const stopTimeout = 25 * time.Second

func main() {
	file := flag.String("config", "scheduler.yaml", "configuration file")
	dataDir := flag.String("data-dir", "", "directory in which this member remembers its cluster across restarts")
	expect := flag.Int("expect", 0, "usual number of members, whose quorum then decides who holds and runs a job; 0 means no quorum")
	stage := flag.String("stage", "", "for adding -expect to a running cluster: gossip, then both, then quorum, which is the default with -expect")
	adminAddress := flag.String("admin", "", "address for hearsay commands, such as unix:///run/scheduler.sock; the log has the default")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "usage: scheduler [-config FILE] [-data-dir DIRECTORY] [-expect N] [-stage STAGE] [-admin ADDRESS] [SETTING=VALUE ...]")
		flag.PrintDefaults()
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := run(ctx, *file, *dataDir, *adminAddress, leaseConfig{*expect, placement.Stage(*stage)}, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

// run runs a member until ctx ends, or "hearsay leave" stops it.
func run(ctx context.Context, file, dataDir, adminAddress string, lease leaseConfig, flags []string) error {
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
	s, err := start(node, nil, &http.Client{Timeout: callTimeout}, shardsConfig, lease)
	if err != nil {
		return err
	}
	web := &http.Server{Handler: s.routes, ReadHeaderTimeout: callTimeout}
	go web.Serve(listener) // until Shutdown

	hearsay.RuntimeOf(node).OnLeave(web.Shutdown) // "hearsay leave" also lets running requests finish
	stopAdmin, err := serveAdmin(node, adminAddress)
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
