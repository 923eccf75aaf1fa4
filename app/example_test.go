package app_test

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
	"time"

	"github.com/hearsay-gossip/hearsay/app"
)

// This program keeps its own flags, signals, logger and server.
func ExampleRun() {
	file := flag.String("cluster", "cluster.yaml", "the configuration of the member")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	listener, err := net.Listen("tcp", "127.0.0.1:8080")
	if err != nil {
		log.Fatal(err)
	}
	if err := serve(ctx, *file, listener); err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, configFile string, listener net.Listener) error {
	options := app.Options{Args: []string{"-config", configFile}, Logger: slog.Default()}
	return app.Run(ctx, options, func(a *app.App) (http.Handler, error) {
		server := &http.Server{Handler: routes(a), ReadHeaderTimeout: 5 * time.Second}
		go server.Serve(listener) // until Shutdown
		a.OnStop(server.Shutdown)
		return nil, nil
	})
}

func routes(a *app.App) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, a.View().Len(), "members") })
}
