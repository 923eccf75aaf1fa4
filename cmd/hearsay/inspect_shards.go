package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

func shardsCommand(h host) *cobra.Command {
	var asJSON, isWide bool
	c := queryCommand(h, &cobra.Command{
		Use:   "shards [KEY]",
		Short: "Show shard ownership, or the owners of a key",
		Long: `Lists the cluster's placements and the number of shards that each member owns. FIRST counts the
shards for which the member is the first owner.

With KEY, it prints the key's shard and its owners in order. If the agent is the leaseholder, it
also prints the fencing token and how long the lease remains valid.

Placements that filter members by anything other than a role are not shown. Very large
placements are shown only if the agent takes part in them. The exit code is 5 if the agent's
view is still pending after -timeout.`,
		Example: `  hearsay shards
  hearsay shards user-17`,
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		placements, err := node.Placements(ctx)
		switch {
		case err != nil:
			return err
		case len(placements) == 0 && !asJSON:
			_, err := fmt.Fprintln(stdout, "no member has opened a placement")
			return err
		case len(operands) > 0:
			return showKey(ctx, node, stdout, placements, []byte(operands[0]), asJSON, isWide)
		case asJSON:
			return printJSON(stdout, placements)
		}
		for _, p := range placements {
			if err := printPlacement(stdout, p); err != nil {
				return err
			}
		}
		return nil
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array of placements, each with its name, epoch and shard owners; with KEY, print the response of /v1/owners for each placement")
	c.Flags().BoolVar(&isWide, "wide", false, "with KEY, also print each owner's services")
	return c
}

// showKey prints the owners of a key in each placement.
func showKey(ctx context.Context, node *admin.Client, w io.Writer, placements []admin.Placement, key []byte, asJSON, isWide bool) error {
	all := []admin.Ownership{}
	for _, p := range placements {
		o, err := node.Owners(ctx, p.Name, key)
		if err != nil {
			return err
		}
		all = append(all, o)
	}
	if asJSON {
		return printJSON(w, all)
	}
	out := bufio.NewWriter(w)
	for _, o := range all {
		printOwnership(out, o, isWide)
	}
	return out.Flush()
}

// printOwnership prints a line with the owners, and if isWide one for each owner that has services.
func printOwnership(w io.Writer, o admin.Ownership, isWide bool) {
	var ids []string
	for _, m := range o.Owners {
		ids = append(ids, m.ID)
	}
	fmt.Fprintf(w, "%sshard %d of %d: %s\n", placementName(o.Name), o.Shard, o.Shards, words(ids))
	for _, m := range o.Owners {
		var services []string
		for _, s := range m.Services {
			services = append(services, s.Name+"="+s.Address.String())
		}
		if isWide && len(services) > 0 {
			fmt.Fprintf(w, "  %s: %s\n", cli.Word(m.ID), words(services))
		}
	}
	if o.Holds {
		fmt.Fprintf(w, "  this agent holds the key: fencing token %d, valid for %.3f s\n", o.Fence, o.ValidSeconds)
	}
}

// placementName returns the start of a line about a placement. Most clusters have one, without
// a name.
func placementName(name string) string {
	if name == "" {
		return ""
	}
	return "placement " + cli.Word(name) + ", "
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
	fmt.Fprintf(w, "%s%d shards, epoch %s\n", placementName(p.Name), len(p.Owners), p.Epoch)
	table := terminal.NewTable(w, "MEMBER\tFIRST\tALL")
	for _, id := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(table, "%s\t%d\t%d\n", cli.Word(id), first[id], all[id])
	}
	return table.Flush()
}
