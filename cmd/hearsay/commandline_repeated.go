package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Of a repeated flag, pflag keeps the last value. That suits a number, but whoever gives two files, IDs or keys expects both to
// count: "keygen retire -keep a -keep b" would delete the key a.

// overridable are the flags with a text for which a later value is meant to replace an earlier one.
var overridable = []string{"admin", "log", "metrics", "web"}

// singleValue is the value of a flag that refuses to be replaced.
type singleValue struct {
	pflag.Value
	remedy string
	// given is empty until the flag is set.
	given string
}

// Set sets the value.
func (v *singleValue) Set(text string) error {
	if v.given != "" && v.given != text {
		return fmt.Errorf("it would replace %q: %s", v.given, v.remedy)
	}
	v.given = text
	return v.Value.Set(text)
}

// refuseRepeatedFlags makes a command and its subcommands refuse a second text for a flag.
func refuseRepeatedFlags(c *cobra.Command) {
	for _, subcommand := range c.Commands() {
		refuseRepeatedFlags(subcommand)
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() != "string" || slices.Contains(overridable, f.Name) {
			return
		}
		remedy := "give the flag once"
		if f.Name == "config" {
			remedy = "to merge files, put them in one directory and give -config DIRECTORY"
		}
		f.Value = &singleValue{Value: f.Value, remedy: remedy}
	})
}
