package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
)

func reloadCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "reload",
		Short: "Make an agent read its configuration again",
		Long: `reload makes an agent apply the services, labels, roles, version, checks and -on-event programs
of its configuration, as SIGHUP does. It names the changed settings that need a restart.
An invalid configuration changes nothing, and gives exit code 1.

A value that was set at run time stays, unless the configuration has changed that value since.`,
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
		_, err = fmt.Fprintln(stdout, text)
		return err
	})
}
