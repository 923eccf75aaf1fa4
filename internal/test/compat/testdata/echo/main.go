// Command echo is a member with methods. The tests build it with today's code, and with that of
// the previous release. Its arguments are a configuration file and settings. It leaves at SIGTERM.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/wire"
)

var (
	echo = hearsay.NewMethod[wire.StringValue, wire.StringValue]("compat/echo")
	fail = hearsay.NewMethod[wire.StringValue, wire.Empty]("compat/fail")
)

func main() {
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	settings, err := config.Load(os.Args[1], nil, os.Args[2:])
	must(err)
	cfg, err := settings.Config()
	must(err)
	node, err := hearsay.Start(context.Background(), cfg)
	must(err)
	must(echo.Handle(node, func(_ context.Context, text *wire.StringValue) (*wire.StringValue, error) {
		if text.Value == "slowly" {
			time.Sleep(100 * time.Millisecond)
		}
		return &wire.StringValue{Value: node.ID() + ": " + text.Value}, nil
	}))
	must(fail.Handle(node, func(_ context.Context, text *wire.StringValue) (*wire.Empty, error) {
		return nil, errors.New(text.Value)
	}))
	must(node.Metadata().SetVersion("ready"))
	select {
	case <-node.Done():
		must(node.Err())
	case <-terminated.Done():
		must(node.Leave(context.Background()))
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
