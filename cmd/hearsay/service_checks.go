package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

func checksCommand(h host) *cobra.Command {
	var asJSON bool
	c := nodeCommand(h, &cobra.Command{
		Use:   "checks",
		Short: "List an agent's health checks",
		Long: `Prints the state and latest output of each health check. A check is pending until its first
result, and passing, warning or failing after that. If checks name services, a column lists them.`,
		Example: "  hearsay checks",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		all, err := node.Checks(ctx)
		switch {
		case err != nil:
			return err
		case asJSON:
			return printJSON(stdout, all)
		}
		return printChecks(stdout, all)
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array of objects: name, kind, state, since, output, services")
	return c
}

func printChecks(w io.Writer, all []admin.Check) error {
	hasServices := slices.ContainsFunc(all, func(c admin.Check) bool { return c.Services != nil })
	table := terminal.NewTable(w, "NAME\tKIND\tSTATE\tSINCE\t"+choose(hasServices, "SERVICES\t", "")+"OUTPUT")
	for _, c := range all {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s%s\n", cli.Word(c.Name), cli.Word(c.Kind), cli.Word(c.State), c.Since.Format(time.RFC3339),
			choose(hasServices, words(c.Services)+"\t", ""), terminal.Printable(c.Output))
	}
	return table.Flush()
}

func renewCommand(h host) *cobra.Command {
	var isFailing, isWarning bool
	var output string
	c := nodeCommand(h, &cobra.Command{
		Use:   "renew CHECK",
		Short: "Renew a TTL health check",
		Long: `Tells the agent that its service is working. CHECK names a time-to-live (TTL) check, such as the
one defined by "hearsay agent -health-check job=ttl:30s". If the check is not renewed within its
TTL, it fails, and its services or the member become unhealthy. The command prints
nothing on success.`,
		Example: "  hearsay renew job\n  hearsay renew job -fail -output overloaded",
	}, func(ctx context.Context, node *admin.Client, _ io.Writer, operands []string) error {
		switch {
		case isFailing && isWarning:
			return cli.Usagef("-fail and -warn exclude each other: give one of them")
		case isWarning:
			return node.RenewWithWarning(ctx, operands[0], output)
		}
		return node.Renew(ctx, operands[0], isFailing, output)
	})
	c.Flags().BoolVar(&isFailing, "fail", false, "mark the check as failing immediately")
	c.Flags().BoolVar(&isWarning, "warn", false, "renew the check with a warning: degraded, but still available")
	c.Flags().StringVar(&output, "output", "", "`text` to show as the check's output")
	return c
}
