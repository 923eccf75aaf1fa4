package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

const kvEntryFields = "key, plus either counter, or value (base64 if not UTF-8) and expires_at"

func kvGetCommand(h host) *cobra.Command {
	var asJSON bool
	c := queryCommand(h, &cobra.Command{
		Use:   "get KEY",
		Short: "Print a value or counter",
		Long: `Prints a key's value or a counter's total. When the output is a pipe or file, the value is
written exactly, with no trailing newline. On a terminal, unprintable values are quoted.

Exit codes:
  0  Success.
  1  The key does not exist.
  2  Invalid command line.
  5  Any other failure, such as an agent that is down or has not loaded the state.`,
		Example: "  hearsay kv get flags/checkout\n  hearsay kv get logo > logo.png",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		if err := checkKey(operands[0]); err != nil {
			return err
		}
		e, err := node.GetKV(ctx, operands[0])
		switch {
		case err != nil:
			return kvError(err)
		case asJSON:
			return printJSON(stdout, e)
		}
		return printValue(stdout, e, cli.IsTerminal(stdout))
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON object: "+kvEntryFields)
	return withCodeForMissingKey(c)
}

// withCodeForMissingKey keeps the exit code 1 of a command for a key that does not exist.
func withCodeForMissingKey(c *cobra.Command) *cobra.Command {
	get := c.RunE
	c.RunE = func(c *cobra.Command, operands []string) error {
		// A script must not take a failure for a missing key.
		err := get(c, operands)
		refusal, isRefused := errors.AsType[*admin.Error](err)
		if _, hasCode := errors.AsType[*cli.CodeError](err); err == nil || hasCode || isRefused && refusal.Code == admin.CodeUnknownKey {
			return err
		}
		return cli.WithCode(exitNotJoined, err.Error())
	}
	return c
}

// printValue prints the value of an entry, or its counter.
func printValue(w io.Writer, e admin.KVEntry, toTerminal bool) (err error) {
	text := strings.TrimSuffix(string(e.Value), "\n")
	isUnsafe := func(r rune) bool { return !unicode.IsGraphic(r) && r != '\n' && r != '\t' }
	switch {
	case e.Counter != nil:
		_, err = fmt.Fprintln(w, *e.Counter)
	case !toTerminal:
		_, err = w.Write(e.Value)
	case utf8.ValidString(text) && !strings.ContainsFunc(text, isUnsafe):
		_, err = fmt.Fprintln(w, text)
	default:
		_, err = fmt.Fprintln(w, strconv.QuoteToGraphic(string(e.Value)))
	}
	return err
}

func kvListCommand(h host) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "list [PREFIX]",
		Short: "List the values and counters",
		Long: `Prints the keys that begin with PREFIX and their values, one per line, sorted by key. Keys and
values that contain spaces or special characters are quoted. The typed state of services is not
included: see "hearsay field list".`,
		Example: "  hearsay kv list\n  hearsay kv list ban/ -json",
	}
	queryCommand(h, c, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		entries, err := node.ListKV(ctx, strings.Join(operands, ""))
		if err != nil {
			return kvError(err)
		}
		if !asJSON || len(entries) == 0 {
			defer noteTypedState(ctx, node, c.ErrOrStderr())
		}
		if asJSON {
			return printJSON(stdout, entries)
		}
		table := terminal.NewTable(stdout, "KEY\tKIND\tEXPIRES\tVALUE")
		for _, e := range entries {
			if e.Value != nil {
				fmt.Fprintf(table, "%s\tvalue\t%s\t%s\n", kvWord(e.Key), choose(e.ExpiresAt.IsZero(), "-", e.ExpiresAt.Format(time.RFC3339)), kvWord(string(e.Value)))
			} else if e.Counter != nil {
				fmt.Fprintf(table, "%s\tcounter\t-\t%d\n", kvWord(e.Key), *e.Counter)
			}
		}
		return table.Flush()
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array of objects: "+kvEntryFields)
	return c
}

// kvWord is word for a text that exists even if it is empty.
func kvWord(text string) string { return choose(text == "", `""`, cli.Word(text)) }

func kvWatchCommand(h host) *cobra.Command {
	var asJSON bool
	c := stateWatchCommand(h, &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Stream changes to values and counters",
		Long: `Prints the keys that begin with PREFIX, then a line for each change, removal or expiry until
interrupted. If a key changes faster than the output is read, intermediate values are skipped.
The command fails if the agent stops.`,
		Example: "  hearsay kv watch\n  hearsay kv watch flags/ -json",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string, answered func()) error {
		for change, err := range node.KVChanges(ctx, strings.Join(operands, "")) {
			if err != nil {
				return err
			}
			answered()
			if err := printChange(stdout, change, asJSON); err != nil {
				return err
			}
		}
		return nil
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print each change as a JSON object: "+kvEntryFields+", or removed; {\"complete\":true} follows the initial listing")
	return c
}

// stateWatchCommand completes a command that follows cluster state. -timeout applies until watch calls answered.
func stateWatchCommand(h host, c *cobra.Command, watch func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string, answered func()) error) *cobra.Command {
	f := nodeFlags{host: h}
	c.RunE = func(c *cobra.Command, operands []string) error {
		node, err := f.connect()
		if err != nil {
			return err
		}
		defer node.Close()
		ctx, cancel := context.WithCancelCause(c.Context())
		defer cancel(nil)
		silence := time.AfterFunc(f.timeout, func() { cancel(fmt.Errorf("no answer within %v", f.timeout)) })
		defer silence.Stop()
		node.OnFreshness = noteStaleness(c.ErrOrStderr())
		err = retryWhileNotYet(ctx, time.Now().Add(f.timeout), func() error {
			return watch(ctx, node, c.OutOrStdout(), operands, func() { silence.Stop() })
		})
		if errors.Is(err, admin.ErrDisconnected) {
			return fmt.Errorf("the agent has stopped, or the output was not read: start the command again\n%w", err)
		}
		if c.Context().Err() != nil {
			return nil // interrupted
		}
		return cmp.Or(withRemedy(f.address, kvError(err)), context.Cause(ctx))
	}
	f.register(c.Flags())
	c.Flags().Lookup("timeout").Usage = "maximum `time` to wait for the agent to respond"
	return c
}

func printChange(w io.Writer, change admin.KVChange, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(terminal.Escaped(w)).Encode(change)
	}
	if change.Complete {
		return nil
	}
	e, text := change.Entry, "removed"
	if e.Counter != nil {
		text = fmt.Sprint("counter ", *e.Counter)
	} else if !change.Removed {
		text = "value " + kvWord(string(e.Value)) + choose(e.ExpiresAt.IsZero(), "", " until "+e.ExpiresAt.Format(time.RFC3339))
	}
	_, err := fmt.Fprintf(w, "%s  %s  %s\n", time.Now().Format("15:04:05.000"), kvWord(e.Key), text)
	return err
}
