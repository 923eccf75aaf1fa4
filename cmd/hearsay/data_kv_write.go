package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

const kvWriteHelp = `

The command prints nothing on success. It returns once the write is in the agent's file, or on
another member if the agent has none. With -wait, it returns once that many members have the
write, on disk if they have a file.

Exit codes:
  0  Success.
  1  Any other failure.
  2  Invalid command line.
  4  The write was applied and is not rolled back, but is not confirmed.
  5  The agent has not loaded the state.`

func kvSetCommand(h host) *cobra.Command {
	var lifetime time.Duration
	c := kvWriteCommand(h, &cobra.Command{
		Use:   "set KEY VALUE",
		Short: "Set the value of a key",
		Long: `Sets a key's value. If VALUE is "-", the exact bytes are read from standard input. The key and
value together are limited to just under 64 KiB. The command fails if the key holds a counter.` + kvWriteHelp,
		Example: `  hearsay kv set flags/checkout on
  hearsay kv set ban/10.0.0.7 abuse -for 1h -wait all
  cat logo.png | hearsay kv set logo -`,
	}, func(c *cobra.Command, operands []string) (writes []admin.KVWrite, err error) {
		if c.Flags().Changed("for") && lifetime <= 0 {
			return nil, cli.Usagef("-for %v: give a positive duration, or omit -for", lifetime)
		}
		value := operands[1]
		if value == "-" {
			if value, err = readInput(c.Context(), c.InOrStdin(), "a value must be smaller than 64 KiB"); err != nil {
				return nil, err
			}
			if value == "" { // a failed step of a script must not erase the value
				return nil, cli.Usagef("standard input is empty; to set an empty value, give '' for VALUE")
			}
		}
		return []admin.KVWrite{admin.KVSet(operands[0], []byte(value), lifetime)}, checkKey(operands[0])
	})
	cli.DurationVar(c.Flags(), &lifetime, "for", 0, "expire the value after this `time` (default: never)")
	return c
}

func kvRemoveCommand(h host) *cobra.Command {
	return kvWriteCommand(h, &cobra.Command{
		Use:   "remove KEY...",
		Short: "Remove values or counters",
		Long: `Removes the given keys atomically. Keys that do not exist are ignored. A concurrent write that
the agent has not yet received survives the removal.` + kvWriteHelp,
		Example: "  hearsay kv remove ban/10.0.0.7",
	}, func(_ *cobra.Command, keys []string) (writes []admin.KVWrite, _ error) {
		for _, key := range keys {
			if err := checkKey(key); err != nil {
				return nil, err
			}
			writes = append(writes, admin.KVRemove(key))
		}
		return writes, nil
	})
}

func kvAddCommand(h host) *cobra.Command {
	return kvWriteCommand(h, &cobra.Command{
		Use:   "add KEY AMOUNT",
		Short: "Add to a counter",
		Long: `Adds an integer, which may be negative, to a counter. A new counter starts at 0, and concurrent
additions by different members all count. The command fails if the key holds a value.` + kvWriteHelp,
		Example: "  hearsay kv add signups 1\n  hearsay kv add seats -2 -wait 2",
	}, func(_ *cobra.Command, operands []string) ([]admin.KVWrite, error) {
		amount, err := notation.Int(operands[1])
		if err != nil {
			return nil, cli.Usagef("AMOUNT: %v", err)
		}
		return []admin.KVWrite{admin.KVAdd(operands[0], amount)}, checkKey(operands[0])
	})
}

// kvWriteCommand completes a command that makes the writes of a function.
func kvWriteCommand(h host, c *cobra.Command, writesOf func(c *cobra.Command, operands []string) ([]admin.KVWrite, error)) *cobra.Command {
	f := newWriteFlags(h, c)
	c.RunE = func(c *cobra.Command, operands []string) error {
		writes, err := writesOf(c, operands)
		if err != nil {
			return err
		}
		return f.send(c, kvError, func(ctx context.Context, node *admin.Client, timeout time.Duration) error {
			return node.WriteKV(ctx, f.wait, timeout, writes...)
		})
	}
	return c
}

// writeFlags are the flags of a command that writes cluster state.
type writeFlags struct {
	nodeFlags
	wait int
}

func newWriteFlags(h host, c *cobra.Command) *writeFlags {
	f := &writeFlags{nodeFlags: nodeFlags{host: h}}
	f.register(c.Flags())
	waitVar(c.Flags(), &f.wait)
	return f
}

// send calls write, again while the node is loading the state. explain gives the node's errors their remedies.
func (f *writeFlags) send(c *cobra.Command, explain func(error) error, write func(ctx context.Context, node *admin.Client, timeout time.Duration) error) error {
	node, err := f.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	// The node applies the timeout to its wait. The client waits longer, to learn which members are missing.
	limit := f.timeout + min(time.Second, math.MaxInt64-f.timeout)
	ctx, cancel := context.WithTimeoutCause(c.Context(), limit, fmt.Errorf("not completed within %v", f.timeout))
	defer cancel()
	node.OnFreshness = noteStaleness(c.ErrOrStderr())
	deadline := time.Now().Add(f.timeout)
	err = retryWhileNotYet(ctx, deadline, func() error {
		rest := max(time.Until(deadline).Round(time.Millisecond), time.Millisecond)
		return write(ctx, node, rest)
	})
	if _, isAnswer := errors.AsType[*admin.Error](err); err != nil && !isAnswer && !errors.Is(err, admin.ErrUnreachable) {
		return fmt.Errorf("%w\nthe write may have happened", err)
	}
	return withRemedy(f.address, explain(err))
}

func waitVar(flags *pflag.FlagSet, wait *int) {
	flags.Func("wait", "wait until this `number` of members, including the agent, have the write; \"all\" waits for every live member that replicates cluster state", func(text string) error {
		n, err := strconv.ParseUint(text, 10, 31)
		*wait = int(n)
		if strings.EqualFold(text, "all") {
			*wait = clusterstate.All
		} else if err != nil || n == 0 {
			return errors.New("give all, or a positive number")
		}
		return nil
	})
}
