package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
)

func leaveCommand(h host) *cobra.Command {
	f := nodeFlags{host: h}
	c := &cobra.Command{
		Use:   "leave",
		Short: "Make a running node leave its cluster and end",
		Long: `leave stops a node as SIGTERM stops an agent. The node drains, hands over its keys and
cluster state, announces its leave, and ends. All members then list it as removed.

The command returns when a member has confirmed the leave, or after -timeout. It fails if
no member has confirmed the leave, or if the last writes of the node may be lost.`,
		Example: "  hearsay leave",
		RunE: func(c *cobra.Command, _ []string) error {
			node, err := f.connect()
			if err != nil {
				return err
			}
			defer node.Close()
			// The node applies the timeout to its leave. The client waits longer, to
			// receive the answer.
			ctx, cancel := context.WithTimeout(c.Context(), f.timeout+defaultTimeout)
			defer cancel()
			if err := node.Leave(ctx, f.timeout); err != nil {
				return withRemedy(f.address, err)
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), "left the cluster")
			return err
		},
	}
	f.register(c.Flags())
	return c
}
