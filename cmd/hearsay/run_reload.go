package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

func reloadCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "reload",
		Short: "Reload an agent's configuration",
		Long: `Reloads an agent's services, labels, roles, version, health checks, and event, key and message
handlers from its configuration, as SIGHUP does, and lists any changed settings that require a
restart. If the configuration is invalid, nothing changes and the exit code is 1.

The agent also rereads its keys, certificates, revocation list and seeds. If one of these files is
missing or invalid, the exit code is 1, and the agent keeps its previous keys and certificates.

A value set at run time is kept, unless that value has since been changed in the configuration.`,
		Example: "  hearsay reload",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		result, err := node.Reload(ctx)
		if err != nil {
			return err
		}
		text := "reloaded; " + choose(len(result.Changed) == 0, "nothing has changed", "changed: "+words(result.Changed))
		if len(result.NeedRestart) > 0 {
			text += "\nno effect until the agent restarts: " + words(result.NeedRestart)
		}
		for _, warning := range result.Warnings {
			text += "\nwarning: " + warning
		}
		_, err = fmt.Fprintln(terminal.Escaped(stdout), text)
		return err
	})
}
