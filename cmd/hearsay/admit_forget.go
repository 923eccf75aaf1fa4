package main

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

func forgetCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "forget ID...",
		Short: "Remove dead members from the cluster",
		Long: `Removes dead members from every node's view. Use it when their hosts are permanently gone. A
member that is in fact still running will rejoin.

It also stops this node from waiting for those members if they are in its saved membership.

The quorum is not affected: to take a member's vote, use "hearsay quorum remove".`,
		Example: "  hearsay forget n4",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		var removed []string
		var refusals []error
		for _, id := range operands {
			switch err := node.Forget(ctx, id); {
			case errors.Is(err, hearsay.ErrNotDead): // it may have returned since a finding named it
				refusals = append(refusals, err)
			case err != nil:
				return err
			default:
				removed = append(removed, cli.Word(id))
			}
		}
		if len(removed) > 0 {
			refusals = append(refusals, awaitAllMembers(ctx, node, stdout, "removed "+strings.Join(removed, ", ")))
		}
		return errors.Join(refusals...)
	})
}
