package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
)

func freshnessText(freshness hearsay.Freshness) string {
	switch freshness {
	case hearsay.FreshnessPending:
		return "pending: the node does not know its cluster yet"
	case hearsay.FreshnessStale:
		return "stale: the node gives its last good answers"
	}
	return freshness.String()
}

// staleNote is the line on standard error beside an answer that may be old.
const staleNote = "hearsay: the node's view is stale, so this answer may be old: hearsay status shows the cause"

// noteStaleness returns an admin.Client.OnFreshness that prints a line when the answers become stale, and when that ends.
func noteStaleness(stderr io.Writer) func(hearsay.Freshness) {
	var wasStale atomic.Bool
	return func(freshness hearsay.Freshness) {
		if isStale := freshness == hearsay.FreshnessStale; wasStale.Swap(isStale) != isStale {
			fmt.Fprintln(stderr, choose(isStale, staleNote, "hearsay: the node's view is current again"))
		}
	}
}

// isNotYet reports whether a node has refused a request only because it does not know its cluster or the state yet.
func isNotYet(err error) bool {
	refusal, isRefused := errors.AsType[*admin.Error](err)
	return isRefused && (refusal.Code == admin.CodePending || refusal.Code == admin.CodeNotLoaded)
}

// retryWhileNotYet repeats a request that has come too early. It stops shortly before the deadline, so that the error
// has the node's reason, and no write is cut off with an unknown result.
func retryWhileNotYet(ctx context.Context, deadline time.Time, request func() error) error {
	for {
		err := request()
		if !isNotYet(err) || time.Until(deadline) < 3*waitInterval {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(waitInterval):
		}
	}
}

// queryCommand is nodeCommand for a question about the cluster. It waits while the node cannot answer yet, and says if the
// answer is stale. query must print nothing before the node has answered.
func queryCommand(h host, c *cobra.Command, query func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error) *cobra.Command {
	return nodeCommand(h, c, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		node.OnFreshness = noteStaleness(c.ErrOrStderr())
		deadline, _ := ctx.Deadline()
		return retryWhileNotYet(ctx, deadline, func() error { return query(ctx, node, stdout, operands) })
	})
}
