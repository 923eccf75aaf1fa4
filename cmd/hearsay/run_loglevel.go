package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

func logLevelCommand(h host) *cobra.Command {
	return nodeCommand(h, &cobra.Command{
		Use:   "log-level debug|info|warn|error",
		Short: "Change the log level of a running node",
		Long: `Changes an agent's log level until it restarts. To set the initial level, use "hearsay agent
-log-level".`,
		Example:   "  hearsay log-level debug",
		ValidArgs: []string{"debug", "info", "warn", "error"},
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		level, err := settings.ParseLevel(operands[0])
		if err != nil {
			return cli.Usagef("%q is not a log level: %v", operands[0], err)
		}
		if err := node.SetLogLevel(ctx, level); err != nil {
			return err
		}
		_, err = fmt.Fprintf(stdout, "the log level is %s\n", strings.ToLower(level.String()))
		return err
	})
}
