package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/checks"
)

func healthCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "health unreported|healthy|degraded|unhealthy",
		Short: "Set a node's health, for example to drain it",
		Long: `Publishes the health of a node's application to all members. Setting it to unhealthy drains the
node: it remains a member, but is not listed as available for work. An agent with health checks
publishes this value or the result of its checks, whichever is worse.
` + afterRestart,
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
		text := "health is " + health.String()
		all, _ := node.Checks(ctx) // a node of an earlier version has none
		if i := slices.IndexFunc(all, func(c admin.Check) bool { return c.State != checks.Passing }); i >= 0 && health != hearsay.HealthUnhealthy {
			text += fmt.Sprintf(" once the check %s passes, which is %s", word(all[i].Name), word(all[i].State))
		}
		return awaitAllMembers(ctx, node, stdout, text)
	})
}
