package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/placement"
)

func shardsCommand(h host) *cobra.Command {
	var asJSON bool
	c := nodeCommand(h, &cobra.Command{
		Use:   "shards [KEY]",
		Short: "Show which members are responsible for the shards, or for a key",
		Long: `shards lists the placements that the members of the cluster have opened, and how many shards
each member owns. FIRST counts the shards of which it is the first owner. With KEY, shards
prints the shard and the owners of this key, the first owner first.

Placements with a filter of their own are missing, except for the filter by a role. So are
very large ones.`,
		Example: `  hearsay shards
  hearsay shards user-17`,
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		placements, err := node.Placements(ctx)
		switch {
		case err != nil:
			return err
		case asJSON:
			return printJSON(stdout, placements)
		case len(placements) == 0:
			_, err := fmt.Fprintln(stdout, "no member has opened a placement")
			return err
		}
		for _, p := range placements {
			if len(operands) > 0 {
				shard := placement.ShardOf([]byte(operands[0]), len(p.Owners))
				fmt.Fprintf(stdout, "%sshard %d of %d: %s\n", placementName(p), shard, len(p.Owners), words(p.Owners[shard]))
			} else if err := printPlacement(stdout, p); err != nil {
				return err
			}
		}
		return nil
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array: each placement with name, epoch, and the owners of each shard")
	return c
}

// placementName returns the start of a line about a placement. Most clusters have one, without
// a name.
func placementName(p admin.Placement) string {
	if p.Name == "" {
		return ""
	}
	return "placement " + word(p.Name) + ", "
}

// printPlacement prints the number of shards of each owner.
func printPlacement(w io.Writer, p admin.Placement) error {
	first, all := map[string]int{}, map[string]int{}
	for _, owners := range p.Owners {
		for i, owner := range owners {
			all[owner]++
			if i == 0 {
				first[owner]++
			}
		}
	}
	fmt.Fprintf(w, "%s%d shards, epoch %s\n", placementName(p), len(p.Owners), p.Epoch)
	table := newTable(w, "MEMBER\tFIRST\tALL")
	for _, id := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(table, "%s\t%d\t%d\n", word(id), first[id], all[id])
	}
	return table.Flush()
}
