package main

import (
	"errors"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
)

func kvCommand(h host) *cobra.Command {
	return newParent(&cobra.Command{
		Use:   "kv COMMAND",
		Short: "Read and write values and counters that all members share",
		Long: `kv reads and writes cluster state through an agent that runs with -kv. Any member can write
any key, and a key outlives its writer. A key is text of at most 256 bytes. It is either a
value, which has any bytes, or a counter.

Reads are answered by the agent alone, so they can miss the latest writes of other members.
There are no locks and no compare-and-set: if two members set a key at the same time, one
value wins on all of them. Put -- before a key or value that begins with a dash.

Each command waits for up to -timeout until the agent has loaded the state. While the agent's
view is stale, the commands use the state that it has, and say so on standard error.`,
		Example: `  hearsay kv set ban/10.0.0.7 abuse -for 1h -wait all
  hearsay kv get ban/10.0.0.7
  hearsay kv list ban/`,
	}, kvSetCommand(h), kvGetCommand(h), kvListCommand(h), kvRemoveCommand(h), kvAddCommand(h), kvWatchCommand(h), kvExportCommand(h))
}

func checkKey(key string) error {
	if key == "" || !utf8.ValidString(key) {
		return usagef("KEY %q: give a text in UTF-8 that is not empty", key)
	}
	return nil
}

// kvError gives an error of a request for cluster state its remedy and its exit code.
func kvError(err error) error {
	refusal, isRefused := errors.AsType[*admin.Error](err)
	if !isRefused {
		return err
	}
	switch refusal.Code {
	case admin.CodeNotFound:
		return errors.New("the node runs an earlier version of hearsay, without cluster state: upgrade it, and start it with -kv")
	case admin.CodeTooFew, admin.CodeUnconfirmed:
		return &codeError{exitNotConverged, err.Error()}
	}
	return err
}
