package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/internal/basics/release"
	"github.com/hearsay-gossip/hearsay/transport"
)

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version, the commit and the wire version",
		Long: `Prints the version of this binary, the commit it was built from, and its wire protocol version.
Nodes with the same wire version can form a cluster.`,
		Example: "  hearsay version",
		RunE: func(c *cobra.Command, _ []string) error {
			version, commit := release.Build()
			_, err := fmt.Fprintf(c.OutOrStdout(), "version  %s\ncommit   %s\nwire     %d\n", version, commit, transport.MaxWireVersion)
			return err
		},
	}
}
