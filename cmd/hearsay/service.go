package main

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
)

// afterRestart says what becomes of a change at run time.
const afterRestart = "The change is lost on restart, unless the node is an agent with -data-dir or -changes-file."

func serviceCommand(h host) *cobra.Command {
	set := nodeCommand(h, &cobra.Command{
		Use:     "set NAME=ADDRESS...",
		Short:   "Add or update a node's services",
		Long:    "Adds or updates services on a node. ADDRESS is a port, or an IP address and port.\n" + afterRestart,
		Example: "  hearsay service set http=8080 grpc=10.0.0.7:9090",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		changes := make(map[string]string)
		for _, operand := range operands {
			name, address, _ := strings.Cut(operand, "=")
			changes[name] = address
			if address == "" {
				return cli.Usagef("%q has no address: write it like http=8080", operand)
			}
		}
		if err := node.UpdateServices(ctx, changes); err != nil {
			return err
		}
		return awaitAllMembers(ctx, node, stdout, "published "+words(operands))
	})
	unset := nodeCommand(h, &cobra.Command{
		Use:     "unset NAME...",
		Short:   "Remove services from a node",
		Long:    "Removes services from a node.\n" + afterRestart,
		Example: "  hearsay service unset grpc",
	}, func(ctx context.Context, node *admin.Client, stdout io.Writer, operands []string) error {
		changes := make(map[string]string)
		for _, name := range operands {
			changes[name] = ""
			if strings.Contains(name, "=") {
				return cli.Usagef("%q has an address: give only the name", name)
			}
		}
		if err := node.UpdateServices(ctx, changes); err != nil {
			return err
		}
		return awaitAllMembers(ctx, node, stdout, "removed "+words(operands))
	})
	return newParent(&cobra.Command{
		Use:     "service COMMAND",
		Short:   "Change the services of a running node",
		Long:    `Changes the services that a node publishes. To list them, run "hearsay members -wide".`,
		Example: "  hearsay service set http=8080",
	}, set, unset)
}
