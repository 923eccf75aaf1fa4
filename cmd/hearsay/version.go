package main

import (
	"cmp"
	"fmt"
	"runtime/debug"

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
			version, commit := buildVersion()
			_, err := fmt.Fprintf(c.OutOrStdout(), "version  %s\ncommit   %s\nwire     %d\n", version, commit, transport.MaxWireVersion)
			return err
		},
	}
}

// buildVersion returns the version of the module and the commit of this program. Only
// a build in a clone of the repository knows the commit.
func buildVersion() (version, commit string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown", "unknown"
	}
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			commit = setting.Value
		}
	}
	return release.Version(info.Main.Version), cmp.Or(commit, "unknown")
}
