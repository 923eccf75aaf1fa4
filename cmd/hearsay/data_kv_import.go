package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/state"
)

const (
	importTimeout = 5 * time.Minute
	// importProgressInterval is the least time before and between the lines about progress.
	importProgressInterval = time.Second
)

// kvImport is a run of "hearsay kv import".
type kvImport struct {
	nodeFlags
	options clusterstate.ImportOptions
	asJSON  bool
}

func kvImportCommand(h host) *cobra.Command {
	i := &kvImport{nodeFlags: nodeFlags{host: h}}
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Restore cluster state from an export, a kv.db or Consul",
		Long: `Writes the keys in FILE to the running cluster. They are new writes, so a member that is down
does not undo them. FILE is the output of "hearsay kv export", "hearsay backup" or
"consul kv export", or a copy of any cluster's kv.db. If it is "-", standard input is read.
Counters are set to their totals in FILE, and expired values are skipped.

The whole file is checked before the first write. The command returns once the keys are on the
agent's disk, or on all members if the agent has no file. It is safe to repeat.

Exit codes:
  0  Success.
  1  Nothing was written.
  2  Invalid command line.
  4  Keys were or may have been written, but the import is not confirmed. Repeat it.
  5  The agent has not loaded the state.`,
		Example: `  hearsay kv import backup.ndjson -replace -dry-run
  hearsay kv import /backup/kv.db -prefix flags/ -wait all
  hearsay kv import backup.ndjson -key flags/a
  consul kv export | hearsay kv import -`,
		RunE: i.run,
	}
	flags := c.Flags()
	flags.StringVar(&i.address, "admin", "", adminHelp)
	cli.DurationVar(flags, &i.timeout, "timeout", importTimeout, "maximum `time` to wait for the command to complete")
	flags.StringVar(&i.options.Prefix, "prefix", "", "import and replace only the keys that begin with this `text`")
	flags.StringVar(&i.options.Key, "key", "", "import only this `key`")
	flags.StringVar(&i.options.Type, "type", "", "import and replace only the message with this full `name`, such as "+kvMessage)
	flags.BoolVar(&i.options.Replace, "replace", false, "also remove the keys that FILE does not have")
	flags.BoolVar(&i.options.Whole, "whole", false, "let -replace trust a FILE whose end is not marked, such as a kv.db")
	flags.BoolVar(&i.options.DryRun, "dry-run", false, "check FILE and list the changes, but write nothing")
	flags.BoolVar(&i.options.Partial, "partial", false, "import what is intact of a truncated or damaged FILE")
	flags.BoolVar(&i.asJSON, "json", false, "print only the totals, as a JSON object")
	waitVar(flags, &i.options.Wait)
	return c
}

func (i *kvImport) run(c *cobra.Command, operands []string) error {
	if err := i.checkFlags(c); err != nil {
		return err
	}
	input := c.InOrStdin()
	if name := operands[0]; name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		defer file.Close()
		if info, err := file.Stat(); err == nil && info.IsDir() {
			return fmt.Errorf("%s is a directory: give a file, such as the kv.db in a data directory", name)
		}
		input = file
	}
	node, err := i.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	node.OnFreshness = noteStaleness(c.ErrOrStderr())
	i.options.OnProgress = importProgress(c.ErrOrStderr())
	if i.options.DryRun && !i.asJSON {
		i.options.OnChange = func(change clusterstate.ImportChange) { printImportChange(c.OutOrStdout(), change) }
	}
	result, err := i.send(c.Context(), node, input)
	if err != nil {
		return withRemedy(i.address, kvError(err))
	}
	return i.printResult(c, result)
}

func (i *kvImport) checkFlags(c *cobra.Command) error {
	for _, name := range []string{"prefix", "key", "type"} {
		// An unset variable of a script must not widen a replacement.
		if flag := c.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return cli.Usagef("-%s is empty: omit it to import everything", name)
		}
	}
	if i.options.Key != "" && i.options.Prefix != "" {
		return cli.Usagef("-key and -prefix both select keys: give only one of them")
	}
	if i.options.Partial && i.options.Replace {
		return cli.Usagef("-replace would remove the keys that a -partial file has lost: give only one of them")
	}
	return nil
}

func (i *kvImport) send(ctx context.Context, node *admin.Client, input io.Reader) (result clusterstate.ImportResult, err error) {
	// The node applies the timeout. The client waits longer, to learn how far it got.
	deadline := time.Now().Add(i.timeout)
	ctx, cancel := context.WithDeadlineCause(ctx, deadline.Add(time.Second), fmt.Errorf("not completed within %v", i.timeout))
	defer cancel()
	if err := awaitKV(ctx, node, deadline); err != nil {
		return result, err
	}
	rest := max(time.Until(deadline).Round(time.Millisecond), time.Millisecond)
	result, err = node.ImportKV(ctx, interruptible(ctx, input), rest, i.options)
	_, isAnswer := errors.AsType[*admin.Error](err)
	mayHaveArrived := err != nil && !isAnswer && !errors.Is(err, admin.ErrUnreachable)
	if mayHaveArrived && !i.options.DryRun {
		err = cli.WithCode(exitNotConverged, fmt.Sprintf("%v\nsome or all keys may have been written: repeat the import", err))
	}
	return result, err
}

// awaitKV waits until the node has loaded the state. An import cannot simply be retried, because it consumes its input.
func awaitKV(ctx context.Context, node *admin.Client, deadline time.Time) error {
	const noKey = "\xff" // keys are UTF-8
	return retryWhileNotYet(ctx, deadline, func() error {
		_, err := node.GetKV(ctx, noKey)
		if refusal, ok := errors.AsType[*admin.Error](err); ok && refusal.Code == admin.CodeUnknownKey {
			return nil
		}
		return err
	})
}

// interruptible returns a reader that fails when ctx ends, even while r blocks.
func interruptible(ctx context.Context, r io.Reader) io.Reader {
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })
	go func() {
		_, err := io.Copy(in, r)
		in.CloseWithError(err)
	}()
	return out
}

func importProgress(w io.Writer) func(clusterstate.ImportResult) {
	progress := progressLines(w)
	return func(r clusterstate.ImportResult) { progress("written %d of %d keys", r.Written, r.Total()) }
}

// kvMessage is the message that has the values and the counters.
const kvMessage = "hearsay.kv.v1.KV"

func printImportChange(w io.Writer, c clusterstate.ImportChange) {
	place := ""
	if c.Type != state.TypeID(kvMessage) {
		place = fmt.Sprintf("  (type %d, field %d)", c.Type, c.Field)
	}
	fmt.Fprintf(w, "%-6s  %s%s\n", c.Action, kvWord(string(c.Key)), place)
}

func (i *kvImport) printResult(c *cobra.Command, r clusterstate.ImportResult) error {
	for _, warning := range r.Warnings {
		fmt.Fprintln(c.ErrOrStderr(), "warning:", terminal.Printable(warning))
	}
	if i.asJSON {
		return printJSON(c.OutOrStdout(), r)
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), "%s: %d added, %d changed, %d unchanged, %d removed, %d expired\n",
		choose(i.options.DryRun, "dry run, nothing written", "imported"), r.Added, r.Changed, r.Unchanged, r.Removed, r.Expired)
	return err
}
