package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

func fieldSetCommand(h host) *cobra.Command {
	return fieldWriteCommand(h, &cobra.Command{
		Use:   "set FIELD [KEY] VALUE",
		Short: "Set a value from JSON",
		Long: `Replaces the whole value of a field, or of a key in a map. VALUE is JSON, or "-" to read JSON
from standard input. Plain text, such as the name of an enum value, needs no double quotes.

The rules of the schema apply as they do in a service. If the field has MERGE_MAX or MERGE_MIN
and its current value wins, nothing changes and the command fails.` + kvWriteHelp,
		Example: `  hearsay field set Control.flags checkout true
  hearsay field set Control.level LEVEL_HIGH -wait all
  hearsay field set Control.bans 10.0.0.7 '{"until":"2030-01-31T12:00:00Z"}'`,
	}, func(c *cobra.Command, w *typedstate.Write, operands []string) (err error) {
		text, err := parseTargetAndLast(w, operands)
		if err != nil {
			return err
		}
		if text == "-" {
			if text, err = readJSON(c.Context(), c.InOrStdin(), "an encoded value must be smaller than 64 KiB"); err != nil {
				return err
			}
		}
		if w.Set, err = typedstate.JSONOf(text); err != nil {
			return cli.Usagef("VALUE: %v", err)
		}
		return nil
	})
}

func fieldAddCommand(h host) *cobra.Command {
	return fieldWriteCommand(h, &cobra.Command{
		Use:     "add FIELD [KEY] AMOUNT",
		Short:   "Add to a counter",
		Long:    "Adds an integer, which may be negative, to a field with MERGE_SUM." + kvWriteHelp,
		Example: "  hearsay field add Control.signups 1\n  hearsay field add Control.hits 404 -2",
	}, func(c *cobra.Command, w *typedstate.Write, operands []string) error {
		text, err := parseTargetAndLast(w, operands)
		if err != nil {
			return err
		}
		amount, err := notation.Int(text)
		if err != nil {
			return cli.Usagef("AMOUNT: %v", err)
		}
		w.Add = &amount
		return nil
	})
}

// parseTargetAndLast reads the operands FIELD [KEY], and returns the one that follows them.
func parseTargetAndLast(w *typedstate.Write, operands []string) (string, error) {
	last := len(operands) - 1
	return operands[last], parseTarget(&w.Target, operands[:last])
}

func fieldRemoveCommand(h host) *cobra.Command {
	return fieldWriteCommand(h, &cobra.Command{
		Use:   "remove FIELD [KEY]",
		Short: "Remove a value, or reset a counter",
		Long: `Removes a key of a map, or the value of another field. The key need not exist. A concurrent
write that the node has not yet received survives the removal.` + kvWriteHelp,
		Example: "  hearsay field remove Control.bans 10.0.0.7",
	}, func(_ *cobra.Command, w *typedstate.Write, operands []string) error {
		w.Remove = true
		return parseTarget(&w.Target, operands)
	})
}

// fieldWriteCommand completes a command that makes the write that a function fills in.
func fieldWriteCommand(h host, c *cobra.Command, parse func(c *cobra.Command, w *typedstate.Write, operands []string) error) *cobra.Command {
	var w typedstate.Write
	f := newWriteFlags(h, c)
	memberFlag(c, &w.Target)
	c.RunE = func(c *cobra.Command, operands []string) error {
		if err := parse(c, &w, operands); err != nil {
			return err
		}
		var result typedstate.Result
		err := f.send(c, fieldError, func(ctx context.Context, node *admin.Client, timeout time.Duration) (err error) {
			result, err = typedstate.ClientOf(node).Write(ctx, w, typedstate.Wait{Members: f.wait, Timeout: timeout})
			return err
		})
		switch result.Outcome {
		case fieldstore.Ignored:
			return errors.New(result.Outcome.Note())
		case fieldstore.Expired:
			fmt.Fprintln(c.ErrOrStderr(), "hearsay:", result.Outcome.Note())
		}
		return err
	}
	return c
}

func fieldClearCommand(h host) *cobra.Command {
	var clearing typedstate.Clearing
	c := &cobra.Command{
		Use:   "clear NAME",
		Short: "Remove the keys of a field or message that is no longer used",
		Long: `Removes all keys of a field that the schema has dropped, or of a whole message, and prints their
number. Give NAME as "hearsay field list" shows it: a dropped field has only a number.

The node first asks all members, and never clears what a running member has in its schema. It
requires -force if it cannot be sure: a member is dead or gives no description, or no running
member uses the message at all. To keep a way back, run "hearsay kv export" first.

Many keys take several writes. If the command is interrupted, run it again. The exit codes are
those of "hearsay field set".`,
		Example: `  hearsay field clear app.v1.Control.4
  hearsay field clear app.v1.Retired -force
  hearsay field clear Control.bans -unreadable`,
	}
	f := newWriteFlags(h, c)
	c.Flags().BoolVar(&clearing.Force, "force", false, "clear even if it is unknown whether a member needs the keys")
	c.Flags().BoolVar(&clearing.Unreadable, "unreadable", false, "in a field that is in use, remove only the keys that were written with another type or rule")
	c.RunE = func(c *cobra.Command, operands []string) error {
		clearing.Name = operands[0]
		var result typedstate.Result
		err := f.send(c, fieldError, func(ctx context.Context, node *admin.Client, timeout time.Duration) (err error) {
			result, err = typedstate.ClientOf(node).Clear(ctx, clearing, typedstate.Wait{Members: f.wait, Timeout: timeout})
			return err
		})
		if err == nil {
			_, err = fmt.Fprintf(c.OutOrStdout(), "removed %d %s\n", result.Cleared, choose(result.Cleared == 1, "key", "keys"))
		}
		return err
	}
	return c
}
