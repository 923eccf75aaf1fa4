package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// warnAboutRepeatedFlags warns about a flag that takes one text and has got several. Only the last one counts.
func warnAboutRepeatedFlags(c *cobra.Command, args []string) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(c.Flags())
	_ = flags.ParseAll(args, func(f *pflag.Flag, value string) error { // cobra has reported errors
		if f.Value.Type() != "string" || value == f.Value.String() {
			return nil
		}
		remedy := "give it once"
		if f.Name == "config" {
			remedy = "to merge files, put them in one directory and give -config DIRECTORY"
		}
		fmt.Fprintf(c.ErrOrStderr(), "warning: -%s %q is ignored, because a later -%[1]s replaces it: %[3]s\n", f.Name, notation.Abridge(value), remedy)
		return nil
	})
}
