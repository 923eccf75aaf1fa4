package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
)

func forgetCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "forget ID",
		Short: "Remove a dead member on all nodes",
		Long: `forget removes a dead member from the views of all nodes. Use it if the host of
the member is gone for good. A member that still runs joins again.`,
		Example: "  hearsay forget n4",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		if err := node.Forget(ctx, operands[0]); err != nil {
			return err
		}
		return awaitAllMembers(ctx, node, stdout, "removed "+word(operands[0]))
	})
}
