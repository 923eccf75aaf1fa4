package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
)

func leaveCommand(h host) *cobra.Command {
	f := nodeFlags{host: h}
	c := &cobra.Command{
		Use:   "leave",
		Short: "Make a node leave its cluster and stop",
		Long: `Stops a node gracefully, as SIGTERM does for an agent. The node drains, hands over its shards
and cluster state, announces that it is leaving, and stops. Other members then list it as
removed.

The command returns once a member has confirmed the leave, or after -timeout. It fails if there
was no confirmation, or if the node's latest writes may have been lost. Before all that, programs
under "hearsay lock" get up to -timeout to stop.

For a Go service of package app, the default of -timeout is the service's agent.leave_timeout.`,
		Example: "  hearsay leave",
		RunE: func(c *cobra.Command, _ []string) error {
			if f.timeout > bounds.MaxLeaveTimeout {
				return fmt.Errorf("-timeout %v: give a duration above 0 and up to %v", f.timeout, bounds.MaxLeaveTimeout)
			}
			node, err := f.connect()
			if err != nil {
				return err
			}
			defer node.Close()
			// The node applies the timeout to the holders of locks, and then to its leave. The client waits longer, to
			// receive the answer.
			timeout := f.timeout
			if !c.Flags().Changed("timeout") {
				timeout = cmp.Or(askLeaveTimeout(c.Context(), node), timeout)
			}
			ctx, cancel := context.WithTimeout(c.Context(), 2*timeout+defaultTimeout)
			defer cancel()
			if err := node.Leave(ctx, timeout); err != nil {
				return withRemedy(f.address, err)
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), "left the cluster")
			return err
		},
	}
	f.register(c.Flags())
	return c
}

// askLeaveTimeout returns the timeout that a node asks for, or 0.
func askLeaveTimeout(ctx context.Context, node *admin.Client) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	own, _ := node.LeaveTimeout(ctx) // the leave itself reports any failure
	return min(own, bounds.MaxLeaveTimeout)
}
