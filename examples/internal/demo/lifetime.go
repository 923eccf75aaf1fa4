package demo

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/hearsay-gossip/hearsay"
)

// UntilSignal runs a demonstration with a context that SIGTERM or an interrupt ends. That is no failure.
func UntilSignal(run func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := run(ctx); ctx.Err() == nil {
		return err
	}
	return nil
}

// WaitJoined waits until a node has joined. Otherwise its error has the node's findings, because the nodes of a
// demonstration may have no log.
func WaitJoined(ctx context.Context, node *hearsay.Node) error {
	err := node.WaitJoined(ctx)
	if err == nil {
		return nil
	}
	findings, _ := node.Findings() // if the node has ended, err says why
	for _, f := range findings {
		err = fmt.Errorf("%w\n%s: %s", err, f.Problem, f.Remedy)
	}
	return fmt.Errorf("%s did not join: %w", node.ID(), err)
}

// Stop stops a node in the order of every service, unless it has ended.
func Stop(node *hearsay.Node) {
	if node.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := errors.Join(node.Drain(ctx), node.Leave(ctx)); err != nil {
		log.Printf("%s: %v", node.ID(), err)
	}
}
