package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

func mapWatchCommand(h host) *cobra.Command {
	m := newMapRun(h, &cobra.Command{
		Use:   "watch MAP [PREFIX]",
		Short: "Stream changes to the keys of a map",
		Long: `Prints the keys that begin with PREFIX, then a line for each change, removal or expiry until
interrupted. If a key changes faster than the output is read, intermediate values are skipped.
The command continues through restarts of other members, and fails if its own node stops.

With -json, {"complete":true} follows the initial listing. A line with "failure" says that some
changes are delayed, until the next such line with "complete".`,
		Example: "  hearsay map watch links\n  hearsay map watch links team/ -json",
	}, (*mapRun).watch)
	m.command.Flags().BoolVar(&m.asJSON, "json", false, "print each change as a JSON object: key, and value, expires and version, or removed")
	return m.command
}

func (m *mapRun) watch(ctx context.Context, operands []string) error {
	request := typedmaps.ChangesRequest{Target: m.target, Prefix: strings.Join(operands[1:], "")}
	if !utf8.ValidString(request.Prefix) {
		return cli.Usagef("PREFIX %q: give a UTF-8 string", request.Prefix)
	}
	if _, err := m.maps.Codec(ctx, m.target); err != nil { // it waits for the node's cluster, within -timeout
		return err
	}
	failure := admin.ErrDisconnected
	for change, err := range m.node.MapChanges(ctx, request) {
		if err == nil {
			err = m.printChange(m.command.OutOrStdout(), change)
		}
		if err != nil {
			failure = err
			break
		}
	}
	if ctx.Err() != nil {
		return nil // interrupted
	}
	if !errors.Is(failure, admin.ErrDisconnected) {
		return failure
	}
	return fmt.Errorf("the node has stopped, or the output was not read: start the command again\n%w", failure)
}

func (m *mapRun) printChange(w io.Writer, change typedmaps.Change) (err error) {
	text := "removed"
	switch {
	case m.asJSON:
		_, err = terminal.Escaped(w).Write(typedmaps.Line(change))
		return err
	case change.Failure != "":
		m.note("some changes are delayed: %s", change.Failure)
		return nil
	case change.Complete:
		return nil
	case !change.Removed:
		text = terminal.Printable(cmp.Or(string(change.Value), "unreadable: "+change.Error))
	}
	if change.Expires != nil {
		text += " until " + cli.Word(*change.Expires)
	}
	_, err = fmt.Fprintf(w, "%s  %s  %s\n", time.Now().Format("15:04:05.000"), kvWord(string(change.Bytes())), text)
	return err
}
