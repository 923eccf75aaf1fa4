package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
)

func kvExportCommand(h host) *cobra.Command {
	var isBackup bool
	c := listingCommand(h, &cobra.Command{
		Use:   "export",
		Short: "Export all cluster state as JSON, including custom types",
		Long: `Prints one JSON object per line: first the values and counters, in the format of "list -json",
then the entries of all other types, with type and field as numbers, and key and value in base64.
A first and a last line let "hearsay kv import" notice if any are missing. Delete these two lines
if you add or remove entries.

With -backup, all entries have the second form and are from one instant.

If the command fails, the output is incomplete.`,
		Example: "  hearsay kv export > state.ndjson\n  hearsay kv export -backup > backup.ndjson",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, _ []string) error {
		lines := node.ExportKV
		if isBackup {
			lines = node.BackupKV
		}
		return kvError(printExport(stdout, lines(ctx)))
	})
	c.Flags().BoolVar(&isBackup, "backup", false, "print every entry as it is stored, from one instant")
	return c
}

// printExport closes an object only when it knows what follows. So the output of a command that fails or is killed ends in
// the middle of an object, and an import cannot take it for a whole export.
func printExport(w io.Writer, lines iter.Seq2[json.RawMessage, error]) error {
	ending := ""
	for line, err := range lines {
		if err != nil {
			return err
		}
		last := len(line) - 1
		if _, err := fmt.Fprintf(terminal.Escaped(w), "%s%s", ending, line[:last]); err != nil {
			return err
		}
		ending = string(line[last:]) + "\n"
	}
	_, err := io.WriteString(w, ending)
	return err
}
