package main

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
)

func forgetCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "forget ID...",
		Short: "Remove dead members on all nodes",
		Long: `forget removes dead members from the views of all nodes. Use it if their hosts
are gone for good. A member that still runs joins again.

It also ends this node's wait for members of its last run. Forgotten members no
longer count for a majority: if they run behind a split, both sides hold shards.`,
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
				removed = append(removed, word(id))
			}
		}
		if len(removed) > 0 {
			refusals = append(refusals, awaitAllMembers(ctx, node, stdout, "removed "+strings.Join(removed, ", ")))
		}
		return errors.Join(refusals...)
	})
}
