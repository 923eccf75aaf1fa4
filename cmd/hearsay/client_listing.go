package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
)

// listingCommand is queryCommand for output of any length. Without -timeout, it runs as long as the node keeps sending.
func listingCommand(h host, c *cobra.Command, list func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error) *cobra.Command {
	f := nodeFlags{host: h}
	f.register(c.Flags())
	c.Flags().Lookup("timeout").Usage = "maximum `time` for the command; the default only limits each pause of the agent"
	c.RunE = func(c *cobra.Command, operands []string) error {
		node, err := f.connect()
		if err != nil {
			return err
		}
		defer node.Close()
		node.OnFreshness = noteStaleness(c.ErrOrStderr())

		ctx, cancel := context.WithCancelCause(c.Context())
		defer cancel(nil)
		limit := time.AfterFunc(f.timeout, func() { cancel(fmt.Errorf("not completed within %v", f.timeout)) })
		defer limit.Stop()
		stdout := c.OutOrStdout()
		if !c.Flags().Changed("timeout") {
			stdout = progressWriter{stdout, limit, f.timeout}
		}
		err = retryWhileNotYet(ctx, time.Now().Add(f.timeout), func() error { return list(ctx, node, stdout, operands) })
		return withRemedy(f.address, err)
	}
	return c
}

// progressWriter starts a timer anew after each write.
type progressWriter struct {
	out   io.Writer
	timer *time.Timer
	pause time.Duration
}

// Write implements io.Writer. The time for which the output blocks is no pause of the node.
func (w progressWriter) Write(text []byte) (int, error) {
	w.timer.Stop()
	defer w.timer.Reset(w.pause)
	return w.out.Write(text)
}
