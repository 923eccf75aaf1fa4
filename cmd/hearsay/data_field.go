package main

import (
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

func fieldCommand(h host) *cobra.Command {
	return newParent(&cobra.Command{
		Use:   "field COMMAND",
		Short: "Read and write the typed cluster state of services",
		Long: `Reads and writes the cluster state that services declare in their schemas, through an agent
started with -kv or through a service's own admin API. The node asks the running members for
their schemas, so it needs no .proto files.

FIELD is the name of a message and one of its fields, such as app.v1.Control.flags. The package
may be left out. A map also takes a KEY. Values are JSON, in the protobuf JSON mapping. Put --
before a key or value that begins with a dash.`,
		Example: `  hearsay field list
  hearsay field set Control.flags checkout true
  hearsay field remove Control.bans 10.0.0.7`,
	}, fieldListCommand(h), fieldGetCommand(h), fieldSetCommand(h), fieldAddCommand(h), fieldRemoveCommand(h), fieldWatchCommand(h), fieldClearCommand(h))
}

func memberFlag(c *cobra.Command, target *typedstate.Target) {
	c.Flags().StringVar(&target.Member, "member", "", "use only the schema of the member with this `ID`, for when members disagree")
}

// parseTarget reads the operands FIELD [KEY].
func parseTarget(target *typedstate.Target, operands []string) error {
	target.Field = operands[0]
	if len(operands) > 1 {
		target.Key = &operands[1]
		if !utf8.ValidString(operands[1]) {
			return cli.Usagef("KEY %q: give a UTF-8 string", operands[1])
		}
	}
	return nil
}

// fieldError gives an error of a request for typed state its remedy and its exit code.
func fieldError(err error) error {
	if isRefusedWith(err, admin.CodeBadRequest) {
		return cli.Usagef("%v", err)
	}
	return kvError(err)
}
