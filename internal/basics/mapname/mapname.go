// Package mapname has the rule for the name of a declared sharded map. The name is also that of the map's directory and an
// argument of commands, so it must mean the same to every file system and shell. The generator checks it in schemas, and
// package sharded in declarations that a program makes itself.
package mapname

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// maxBytes is the limit of package placement for any name.
const maxBytes = 64

const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// devices are the names that no directory can have on Windows, in any case and with any extension.
var devices = strings.Fields(`con prn aux nul com1 com2 com3 com4 com5 com6 com7 com8 com9
	lpt1 lpt2 lpt3 lpt4 lpt5 lpt6 lpt7 lpt8 lpt9`)

// Check returns an error with the name and a remedy, unless a map can be declared with this name.
func Check(name string) error {
	err := remedyFor(name)
	if err != nil {
		return fmt.Errorf("invalid map name %.100q: %w", name, err)
	}
	return nil
}

func remedyFor(name string) error {
	stem, _, _ := strings.Cut(strings.ToLower(name), ".")
	switch {
	case name == "" || len(name) > maxBytes || strings.Trim(name, allowed) != "":
		return fmt.Errorf(`it also names a directory, so use 1 to %d ASCII letters, digits, dots, hyphens and underscores, `+
			`as in "links"`, maxBytes)
	case strings.Trim(name, ".") != name:
		return errors.New("it also names a directory, so do not begin or end it with a dot")
	case name[0] == '-':
		return errors.New("commands would take it for a flag, so do not begin it with a hyphen")
	case slices.Contains(devices, stem):
		return errors.New("no directory can have it on Windows, so choose another")
	}
	return nil
}
