package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
)

func checksCommand(h host) *cobra.Command {
	var asJSON bool
	c := nodeCommand(h, &cobra.Command{
		Use:   "checks",
		Short: "List an agent's health checks",
		Long: `Prints the state and latest output of each health check. A check is pending until its first
result, and either passing or failing after that.`,
		Example: "  hearsay checks",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		all, err := node.Checks(ctx)
		switch {
		case err != nil:
			return err
		case asJSON:
			return printJSON(stdout, all)
		}
		table := newTable(stdout, "NAME\tKIND\tSTATE\tSINCE\tOUTPUT")
		for _, c := range all {
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", word(c.Name), word(c.Kind), word(c.State), c.Since.Format(time.RFC3339), printable(c.Output))
		}
		return table.Flush()
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array of objects: name, kind, state, since, output")
	return c
}

func renewCommand(h host) *cobra.Command {
	var isFailing bool
	var output string
	c := nodeCommand(h, &cobra.Command{
		Use:   "renew CHECK",
		Short: "Renew a TTL health check",
		Long: `Tells the agent that its service is working. CHECK names a time-to-live (TTL) check, such as the
one defined by "hearsay agent -health-check job=ttl:30s". If the check is not renewed within its
TTL, it fails and the member becomes unhealthy. The command prints nothing on success.`,
		Example: "  hearsay renew job\n  hearsay renew job -fail -output overloaded",
	}, func(ctx context.Context, node *admin.Client, _ io.Writer, operands []string) error {
		return node.Renew(ctx, operands[0], isFailing, output)
	})
	c.Flags().BoolVar(&isFailing, "fail", false, "mark the check as failing immediately")
	c.Flags().StringVar(&output, "output", "", "`text` to show as the check's output")
	return c
}
