package main

import (
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

func kvCommand(h host) *cobra.Command {
	return newParent(&cobra.Command{
		Use:   "kv COMMAND",
		Short: "Read and write shared values and counters",
		Long: `Reads and writes cluster state through an agent started with -kv. Any member can write any key,
and keys outlive the member that wrote them. A key is a string of up to 256 bytes, and holds
either a value (arbitrary bytes) or a counter. Put -- before a key or value that begins with a
dash.

Reads are served from the agent's local replica, so they can miss recent writes by other
members. There is no compare-and-set: if two members set a key concurrently, all members converge
on one of the values. To run a program on one host at a time, use "hearsay lock".

Each command waits up to -timeout for the agent to load the state. While the agent's view is
stale, commands use its local state and print a warning to standard error.`,
		Example: `  hearsay kv set ban/10.0.0.7 abuse -for 1h -wait all
  hearsay kv get ban/10.0.0.7
  hearsay kv list ban/`,
	}, kvSetCommand(h), kvGetCommand(h), kvListCommand(h), kvRemoveCommand(h), kvAddCommand(h), kvWatchCommand(h), kvExportCommand(h), kvImportCommand(h))
}

func checkKey(key string) error {
	if key == "" || !utf8.ValidString(key) {
		return cli.Usagef("KEY %q: give a non-empty UTF-8 string", key)
	}
	return nil
}

// kvError gives an error of a request for cluster state its remedy and its exit code.
func kvError(err error) error {
	if isRefusedWith(err, admin.CodeTooFew) || isRefusedWith(err, admin.CodeUnconfirmed) {
		return cli.WithCode(exitNotConverged, err.Error())
	}
	return err
}
