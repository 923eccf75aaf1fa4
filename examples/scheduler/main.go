// Command scheduler calls URLs at intervals. Its jobs are distributed over several processes, and each
// one runs on one of them. The README describes how to run it.
package main

import (
	"context"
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

	"github.com/hearsay-gossip/hearsay/app"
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
	listener, err := net.Listen("tcp", settings.Node.Services["http"])
	if err != nil {
		return fmt.Errorf("services.http: %w", err)
	}
	defer listener.Close()

	// lease.go starts the quorum, because that of package app needs a data directory. The drain gets half of the timeout.
	args := []string{"-expect=0", "-kv=false", "-metrics=", "-leave-timeout=" + (2 * stopTimeout).String()}
	args = append(args, flags...)
	for name, value := range map[string]string{"-config": file, "-data-dir": dataDir, "-admin": adminAddress} {
		if value != "" {
			args = append(args, name, value)
		}
	}
	return app.Run(ctx, app.Options{Args: args, Logger: slog.Default()}, func(a *app.App) (http.Handler, error) {
		s, err := start(a, nil, &http.Client{Timeout: callTimeout}, shardsConfig, lease)
		if err != nil {
			return nil, err
		}
		web := &http.Server{Handler: s.routes, ReadHeaderTimeout: callTimeout}
		go web.Serve(listener) // until Shutdown
		a.OnStop(web.Shutdown)
		return nil, nil
	})
}
