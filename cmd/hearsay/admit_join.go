package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
)

func joinCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "join ADDRESS...",
		Short: "Merge a running node's cluster with another",
		Long: `Contacts the nodes at the given addresses (HOST or HOST:PORT) and merges their clusters with
this node's. All nodes must use the same cluster name and keys. To start a new node that joins a
cluster, use "hearsay agent -join" instead.

A node that cannot reach most of its known members waits for them, with a pending or stale view.
If they are permanently gone, pass the node's own address to make it continue with the remaining
members. Do not do this while the others might still be running, or both sides will act as the
cluster.`,
		Example: "  hearsay join seed-1.example.com",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, addresses []string) error {
		err := node.Join(ctx, withPorts(addresses)...)
		if ctx.Err() != nil {
			return fmt.Errorf("no node answers at %s: %w", strings.Join(addresses, ", "), context.Cause(ctx))
		}
		if err != nil {
			return err
		}
		return awaitAllMembers(ctx, node, stdout, "joined")
	})
}
