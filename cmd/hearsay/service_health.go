package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/checks"
)

func healthCommand(h host) *cobra.Command {
	var services []string
	c := nodeCommand(h, &cobra.Command{
		Use:   "health unreported|healthy|degraded|unhealthy",
		Short: "Set a node's health, for example to drain it",
		Long: `Publishes the health of a node's application to all members. Setting it to unhealthy drains the
node: it remains a member, but is not listed as available for work. With -service, only that service
is affected. An agent publishes this value or the result of its checks, whichever is worse. A Go
application does not undo a drain either.
` + afterRestart,
		Example:   "  hearsay health unhealthy\n  hearsay health unhealthy -service web",
		ValidArgs: []string{"unreported", "healthy", "degraded", "unhealthy"},
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		var health hearsay.Health
		if err := health.UnmarshalText([]byte(operands[0])); err != nil {
			return cli.Usagef("%q is not a health: give unreported, healthy, degraded or unhealthy", operands[0])
		}
		if err := setHealth(ctx, node, services, health); err != nil {
			return err
		}
		subject := "health" + choose(len(services) > 0, " of "+words(services), "")
		text := subject + " is " + health.String()
		if obstacle := healthObstacle(ctx, node, services, health); obstacle != "" {
			text = fmt.Sprintf("%s is set to %v, but %s", subject, health, obstacle)
		}
		return awaitAllMembers(ctx, node, stdout, text)
	})
	c.Flags().StringArrayVar(&services, "service", nil, "set the health of the service with this `name` only (repeatable)")
	return c
}

func setHealth(ctx context.Context, node *admin.Client, services []string, health hearsay.Health) error {
	if len(services) == 0 {
		return node.SetHealth(ctx, health)
	}
	for _, service := range services {
		if err := node.SetServiceHealth(ctx, service, health); err != nil {
			return err
		}
	}
	return nil
}

// healthObstacle says why the node publishes a worse health than the one that was set, or returns "".
func healthObstacle(ctx context.Context, node *admin.Client, services []string, health hearsay.Health) string {
	if health == hearsay.HealthUnhealthy {
		return ""
	}
	all, _ := node.Checks(ctx) // the health is set, and this only explains it
	for _, c := range all {
		applies := c.Services == nil || slices.ContainsFunc(c.Services, func(name string) bool { return slices.Contains(services, name) })
		if applies && c.State != checks.Passing && (c.State != checks.Warning || health != hearsay.HealthDegraded) {
			return fmt.Sprintf("the check %s is still %s", cli.Word(c.Name), cli.Word(c.State))
		}
	}
	status, err := node.Status(ctx)
	if err != nil {
		return ""
	}
	own, err := node.MetadataOf(ctx, status.Node.ID) // the view has the change only later
	switch {
	case err != nil || own.Health <= max(health, hearsay.HealthHealthy):
		return ""
	case len(services) > 0:
		return fmt.Sprintf("the member is %v", own.Health)
	}
	return fmt.Sprintf("the application reports %v", own.Health)
}
