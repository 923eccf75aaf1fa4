package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
)

func healthCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "health unreported|healthy|degraded|unhealthy",
		Short: "Report the health of a running node, for example to drain it",
		Long: `health reports the health of the application on a node to all members. The node
stays a member. Other services should not use an unhealthy node, so unhealthy drains it.
A restart of the node resets its health.`,
		Example:   "  hearsay health unhealthy",
		ValidArgs: []string{"unreported", "healthy", "degraded", "unhealthy"},
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		var health hearsay.Health
		if err := health.UnmarshalText([]byte(operands[0])); err != nil {
			return usagef("%q is not a health: give unreported, healthy, degraded or unhealthy", operands[0])
		}
		if err := node.SetHealth(ctx, health); err != nil {
			return err
		}
		return awaitAllMembers(ctx, node, stdout, "health is "+health.String())
	})
}
