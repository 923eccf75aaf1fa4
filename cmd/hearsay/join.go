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
		Short: "Merge the cluster of a running node with another one",
		Long: `join merges the cluster of this node with the clusters of the nodes at the addresses. All
nodes must have the same cluster name and keys. An address is HOST or HOST:PORT. To start a
node that joins a cluster, use "hearsay agent -join".

A node that misses most of its members waits for them: its view is pending or stale. If they
are gone for good, give the node's own address. It then goes on with the members that it has.
Do not do that while the others may still run: both sides would act as the cluster.`,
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
