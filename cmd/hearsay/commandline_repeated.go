package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

// lastValue is the value of a flag of which only the last use counts. It remembers all.
type lastValue struct {
	pflag.Value
	given []string
}

// Set replaces the value.
func (v *lastValue) Set(text string) error {
	err := v.Value.Set(text)
	v.given = append(v.given, v.String())
	return err
}

// watchRepeatedFlags makes a command and its subcommands warn about each value that a later flag replaces. One with its
// own PreRun reports repeatedFlags by itself.
func watchRepeatedFlags(c *cobra.Command) {
	for _, subcommand := range c.Commands() {
		watchRepeatedFlags(subcommand)
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains([]string{"string", "int", "duration"}, f.Value.Type()) {
			f.Value = &lastValue{Value: f.Value}
		}
	})
	if c.PreRun == nil {
		c.PreRun = func(c *cobra.Command, _ []string) {
			for _, warning := range repeatedFlags(c.Flags()) {
				fmt.Fprintln(c.ErrOrStderr(), "warning:", warning)
			}
		}
	}
}

// repeatedFlags returns a warning for each value that a later flag has replaced.
func repeatedFlags(flags *pflag.FlagSet) (warnings []config.Problem) {
	flags.Visit(func(f *pflag.Flag) {
		value, ok := f.Value.(*lastValue)
		if !ok {
			return
		}
		remedy := "give it once"
		if f.Name == "config" {
			remedy = "to merge files, put them in one directory and give -config DIRECTORY"
		}
		for _, text := range value.given {
			if text != "" && text != value.String() {
				warnings = append(warnings, config.Problem{
					Source:  "-" + f.Name + " " + text,
					Message: fmt.Sprintf("is ignored, because a later -%s replaces it: %s", f.Name, remedy),
				})
			}
		}
	})
	return warnings
}
