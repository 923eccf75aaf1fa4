package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

func fieldListCommand(h host) *cobra.Command {
	var q typedstate.Query
	var asJSON bool
	c := &cobra.Command{
		Use:   "list [FIELD] [PREFIX]",
		Short: "List the fields, or the keys and values of one",
		Long: `With FIELD, prints its keys that begin with PREFIX and their values, in the order of the keys.

Without FIELD, prints each field with its type, its rules, its number of keys and a status:

  used      Running members describe the field.
  conflict  Their descriptions disagree. There is a line for each; choose one with -member.
  dropped   The field has keys, but is no longer in the schema. See "hearsay field clear".
  unknown   The field has keys, but no running member describes it.`,
		Example: "  hearsay field list\n  hearsay field list Control.bans 10.0. -json",
	}
	listingCommand(h, c, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		fields := typedstate.ClientOf(node)
		if len(operands) > 0 {
			q.Field, q.Prefix = operands[0], strings.Join(operands[1:], "")
			return fieldError(printEntries(ctx, stdout, fields, q, asJSON))
		}
		if q.Member != "" {
			return cli.Usagef("-member requires FIELD")
		}
		catalog, err := fields.Catalog(ctx, false)
		switch {
		case err != nil:
			return fieldError(err)
		case asJSON:
			return printJSON(stdout, catalog)
		}
		return printCatalog(stdout, c.ErrOrStderr(), catalog)
	})
	memberFlag(c, &q.Target)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON; with FIELD, one object per line: key, and value or error")
	return c
}

func printCatalog(stdout, stderr io.Writer, catalog typedstate.Catalog) error {
	table := terminal.NewTable(stdout, "FIELD\tTYPE\tRULES\tKEYS\tSTATUS\tMEMBERS")
	hasUnknown := false
	for _, f := range catalog.Fields {
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%s\t%s\n", cli.Word(f.Name), cli.Word(f.Type()), cli.Word(f.Rules()), f.Keys, cli.Word(string(f.Status)), someWords(f.Members))
		hasUnknown = hasUnknown || f.Status == typedstate.StatusUnknown
	}
	err := table.Flush()
	for _, gap := range catalog.Gaps {
		fmt.Fprintln(stderr, "hearsay:", terminal.Printable(gap.String()))
	}
	if hasUnknown && len(catalog.Gaps) == 0 {
		fmt.Fprintln(stderr, "hearsay: an unknown field gets its name once a service that uses it is running")
	}
	return err
}

// tableRows is the number of rows that share their widths, so that a large map is not kept in memory.
const tableRows = 1000

func printEntries(ctx context.Context, stdout io.Writer, fields typedstate.Client, q typedstate.Query, asJSON bool) error {
	table, rows := terminal.NewTable(stdout, "KEY\tVALUE"), 0
	for e, err := range fields.Entries(ctx, q) {
		switch {
		case err != nil:
		case asJSON:
			_, err = terminal.Escaped(stdout).Write(e.Line())
		default:
			fmt.Fprintf(table, "%s\t%s\n", keyColumn(e), valueColumn(e))
			rows++
			if rows%tableRows == 0 {
				err = table.Flush()
			}
		}
		if err != nil {
			return err
		}
	}
	if asJSON {
		return nil
	}
	return table.Flush()
}

func keyColumn(e typedstate.Entry) string {
	if e.Key == nil {
		return "-"
	}
	return kvWord(*e.Key)
}

func valueColumn(e typedstate.Entry) string {
	if e.Removed {
		return "removed"
	}
	return terminal.Printable(cmp.Or(string(e.Value), "unreadable: "+e.Error))
}

func fieldGetCommand(h host) *cobra.Command {
	var q typedstate.Query
	c := queryCommand(h, &cobra.Command{
		Use:   "get FIELD [KEY]",
		Short: "Print a value as JSON",
		Long: `Prints the value of a field, or of a key in a map, as one line of JSON.

Exit codes:
  0  Success.
  1  The key does not exist, or the field is not set.
  2  Invalid command line.
  5  Any other failure, such as a field that no running member describes.`,
		Example: "  hearsay field get Control.flags checkout\n  hearsay field get Control.signups",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		if err := parseTarget(&q.Target, operands); err != nil {
			return err
		}
		e, err := typedstate.ClientOf(node).Get(ctx, q)
		if err != nil {
			return fieldError(err)
		}
		_, err = fmt.Fprintln(stdout, valueColumn(e))
		return err
	})
	memberFlag(c, &q.Target)
	return withCodeForMissingKey(c)
}

func fieldWatchCommand(h host) *cobra.Command {
	var q typedstate.Query
	var asJSON bool
	c := stateWatchCommand(h, &cobra.Command{
		Use:   "watch FIELD [PREFIX]",
		Short: "Stream changes to a field",
		Long: `Prints the keys of a field that begin with PREFIX, then a line for each change, removal or expiry
until interrupted. If a key changes faster than the output is read, intermediate values are
skipped. The command keeps the schema that it started with, and fails if the node stops.`,
		Example: "  hearsay field watch Control.flags\n  hearsay field watch Control.bans 10.0. -json",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string, answered func()) error {
		q.Field, q.Prefix = operands[0], strings.Join(operands[1:], "")
		for e, err := range typedstate.ClientOf(node).Changes(ctx, q) {
			if err != nil {
				return fieldError(err)
			}
			answered()
			if asJSON {
				_, err = terminal.Escaped(stdout).Write(e.Line())
			} else if !e.Complete {
				_, err = fmt.Fprintf(stdout, "%s  %s  %s\n", time.Now().Format("15:04:05.000"), keyColumn(e), valueColumn(e))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	memberFlag(c, &q.Target)
	c.Flags().BoolVar(&asJSON, "json", false, `print each change as a JSON object: key, and value, error or removed; {"complete":true} follows the initial listing`)
	return c
}

// noteTypedState says that there is more than hearsay kv shows. It makes the node call nobody, and is silent if the node
// cannot tell.
func noteTypedState(ctx context.Context, node *admin.Client, stderr io.Writer) {
	catalog, _ := typedstate.ClientOf(node).Catalog(ctx, true)
	for _, f := range catalog.Fields {
		if f.Keys > 0 {
			fmt.Fprintln(stderr, `hearsay: services also keep typed state, which "hearsay field list" shows`)
			return
		}
	}
}
