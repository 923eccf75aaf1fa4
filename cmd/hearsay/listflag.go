package main

import (
	"strings"

	"github.com/spf13/pflag"
)

// list is entries for values without commas, of which one use may give several.
func (f settingFlags) list(name, key, help string) {
	f.entries(name, key, help)
	flag := f.Lookup(name)
	flag.Value = commaSeparated{flag.Value}
}

// commaSeparated passes each part of its text on to the value of a repeatable flag.
type commaSeparated struct{ pflag.Value }

// Set implements pflag.Value.
func (c commaSeparated) Set(text string) error {
	for entry := range strings.SplitSeq(text, ",") {
		if err := c.Value.Set(strings.TrimSpace(entry)); err != nil {
			return err
		}
	}
	return nil
}
