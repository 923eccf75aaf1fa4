package main

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/mod/modfile"
)

// moduleHead begins the go.mod of the replacement. Its arguments are the versions of Go and
// of memberlist.
const moduleHead = header + `// The go command accepts the path of the replaced module here. With that path, this folder
// compiles exactly as it does in a program, and nobody can import it in another way.
module ` + original + `

go %s

replace github.com/hearsay-gossip/hearsay => ../..

replace ` + placeholder + ` => ` + original + ` %s

require (
`

// writeModule writes go.mod and go.sum of the replacement, with the versions of the bridge.
func writeModule() error {
	name := filepath.Join(bridgeFolder, "go.mod")
	content, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	bridge, err := modfile.Parse(name, content, nil)
	if err != nil {
		return err
	}
	var version, requirements string
	for _, required := range bridge.Require {
		module := required.Mod
		if module.Path == original {
			module.Path, version = placeholder, module.Version
		}
		requirements += fmt.Sprintf("\t%s %s\n", module.Path, module.Version)
	}
	content = []byte(fmt.Sprintf(moduleHead, bridge.Go.Version, version) + requirements + ")\n")
	if err := os.WriteFile(filepath.Join(outputFolder, "go.mod"), content, 0o666); err != nil {
		return err
	}

	sums, err := os.ReadFile(filepath.Join(bridgeFolder, "go.sum"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(outputFolder, "go.sum"), sums, 0o666); err != nil {
		return err
	}
	// This drops the modules that only the tests of the bridge need.
	_, err = goCommand(outputFolder, "mod", "tidy")
	return err
}
