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
		Short: "List the health checks of an agent",
		Long: `checks prints the state and the last output of each health check of an agent. A check is
pending until its first result, and then passing or failing.`,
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
		Short: "Let a health check pass for its time to live",
		Long: `renew tells an agent that its service works. CHECK is the name of a check with a time to live,
such as that of "hearsay agent -health-check job=ttl:30s". The check fails, and the member
becomes unhealthy, if it is not renewed within that time. renew prints nothing.`,
		Example: "  hearsay renew job\n  hearsay renew job -fail -output overloaded",
	}, func(ctx context.Context, node *admin.Client, _ io.Writer, operands []string) error {
		return node.Renew(ctx, operands[0], isFailing, output)
	})
	c.Flags().BoolVar(&isFailing, "fail", false, "let the check fail at once")
	c.Flags().StringVar(&output, "output", "", "the `text` to show as the output of the check")
	return c
}
