package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/state"
)

// metadataNames describes the operands of "state set" and "state unset".
const metadataNames = `NAME is version, roles (a comma-separated list), or "labels." followed by a label name, such as
labels.shard.
` + afterRestart

func stateCommand(h host) *cobra.Command {
	return newParent(&cobra.Command{
		Use:     "state COMMAND",
		Short:   "Inspect member state and change a node's metadata",
		Long:    "Reads the state that members publish, and changes a node's version, roles and labels.",
		Example: "  hearsay state get",
	}, stateGetCommand(h), stateDumpCommand(h),
		stateChangeCommand(h, &cobra.Command{
			Use:     "set NAME=VALUE...",
			Short:   "Change the metadata of a node",
			Long:    "Changes the metadata that a node publishes.\n\n" + metadataNames,
			Example: "  hearsay state set labels.shard=7 version=1.4.2",
		}, addSet),
		stateChangeCommand(h, &cobra.Command{
			Use:     "unset NAME...",
			Short:   "Remove metadata from a node",
			Long:    "Removes metadata that a node publishes.\n\n" + metadataNames,
			Example: "  hearsay state unset labels.shard",
		}, addUnset))
}

func stateGetCommand(h host) *cobra.Command {
	var asJSON bool
	c := nodeCommand(h, &cobra.Command{
		Use:   "get [ID]",
		Short: "Print the metadata of all members, or of one",
		Long: `Prints the health, version, roles and labels of every member, or of the member with the given
ID.`,
		Example: "  hearsay state get n2",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		all := make([]admin.Metadata, 1)
		var err error
		if len(operands) == 0 {
			all, err = node.Metadata(ctx)
		} else {
			all[0], err = node.MetadataOf(ctx, operands[0])
		}
		switch {
		case err != nil:
			return err
		case asJSON:
			return printJSON(stdout, all)
		}
		return printMetadata(stdout, all)
	})
	c.Flags().BoolVar(&asJSON, "json", false, "print a JSON array of objects: id, roles, labels, version, health")
	return c
}

func printMetadata(w io.Writer, all []admin.Metadata) error {
	table := terminal.NewTable(w, "ID\tHEALTH\tVERSION\tROLES\tLABELS")
	for _, m := range all {
		var labels []string
		for _, name := range slices.Sorted(maps.Keys(m.Labels)) {
			labels = append(labels, name+"="+m.Labels[name])
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", cli.Word(m.ID), healthColumn(m.Health), cli.Word(m.Version), words(m.Roles), words(labels))
	}
	return table.Flush()
}

// stateChangeCommand returns a command that changes metadata. add adds an operand to
// the change.
func stateChangeCommand(h host, c *cobra.Command, add func(change *admin.MetadataChange, operand string) error) *cobra.Command {
	return nodeCommand(h, c, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		change := admin.MetadataChange{Labels: map[string]*string{}}
		for _, operand := range operands {
			if err := add(&change, operand); err != nil {
				return err
			}
		}
		if err := node.SetMetadata(ctx, change); err != nil {
			return err
		}
		text, err := json.Marshal(change)
		if err != nil {
			return err
		}
		return awaitAllMembers(ctx, node, stdout, "changed "+terminal.Printable(string(text)))
	})
}

// labelPrefix is the prefix of labels on the command line.
const labelPrefix = "labels."

func addSet(change *admin.MetadataChange, operand string) error {
	name, value, hasValue := strings.Cut(operand, "=")
	if !hasValue {
		return cli.Usagef("%q has no value: write it like version=1.2", operand)
	}
	return addValue(change, name, value)
}

func addValue(change *admin.MetadataChange, name, value string) error {
	switch label, isLabel := strings.CutPrefix(name, labelPrefix); {
	case name == "version":
		change.Version = &value
	case name == "roles":
		change.Roles = []string{}
		for role := range strings.SplitSeq(value, ",") {
			role = strings.TrimSpace(role)
			if role != "" {
				change.Roles = append(change.Roles, role)
			}
		}
	case isLabel:
		change.Labels[label] = &value
	default:
		return cli.Usagef("unknown name %q: give version, roles or a label such as labels.shard; use \"hearsay health\" for the health", name)
	}
	return nil
}

// addUnset adds an operand of "state unset" to a change. Only for a label does that differ from an empty value.
func addUnset(change *admin.MetadataChange, operand string) error {
	if label, isLabel := strings.CutPrefix(operand, labelPrefix); isLabel {
		change.Labels[label] = nil
		return nil
	}
	return addValue(change, operand, "")
}

const metadataType = "hearsay.v1.Metadata"

// builtInTypes are the types whose names every node knows.
var builtInTypes = []string{metadataType, "hearsay.v1.ServiceList"}

func stateDumpCommand(h host) *cobra.Command {
	var name string
	c := nodeCommand(h, &cobra.Command{
		Use:   "dump ID",
		Short: "Print the state that a member publishes",
		Long: `Lists the types of member state that a member publishes, including types whose schema the local
node does not know. SLOTS is the number of fields and map entries that are set. With -type, it
writes the state of that type as a binary protobuf message.`,
		Example: `  hearsay state dump n2
  hearsay state dump n2 -type app.v1.ServiceState |
    protoc -I schema -I third_party --decode=app.v1.ServiceState app/v1/service.proto`,
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		types, err := node.StateOf(ctx, operands[0])
		switch {
		case err != nil:
			return err
		case name == "":
			return printTypes(stdout, types)
		}
		i := slices.IndexFunc(types, func(t hearsay.EncodedState) bool { return t.TypeID == state.TypeID(name) })
		if i < 0 {
			return fmt.Errorf("%s has no state of type %s: omit -type to list all types", cli.Word(operands[0]), name)
		}
		if cli.IsTerminal(stdout) {
			stdout = terminal.Escaped(stdout)
		}
		_, err = stdout.Write(types[i].Message)
		return err
	})
	c.Flags().StringVar(&name, "type", "", "write the state of the type with this fully qualified `name` as binary protobuf")
	return c
}

func printTypes(w io.Writer, types []hearsay.EncodedState) error {
	table := terminal.NewTable(w, "TYPE\tSLOTS\tBYTES\tNAME")
	for _, t := range types {
		name := "-"
		for _, known := range builtInTypes {
			if t.TypeID == state.TypeID(known) {
				name = known
			}
		}
		fmt.Fprintf(table, "%08x\t%d\t%d\t%s\n", t.TypeID, t.Slots, len(t.Message), name)
	}
	return table.Flush()
}
