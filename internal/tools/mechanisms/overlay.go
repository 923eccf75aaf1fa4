package main

import (
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
)

// switchVariable is the environment variable with the name of the mechanism that is off. As the choice is made at
// run time, the code is compiled once for all mechanisms.
const switchVariable = "TEST_MECHANISM_OFF"

// switchFile is added to each package with a mechanism.
const switchFile = `package %s

import "os"

var mechanismOff = os.Getenv(%q)
`

// addSwitch returns the source of the mechanism's file, with a switch for the mechanism.
func (m *mechanism) addSwitch(source string) (string, error) {
	parts := strings.Split(source, "\n"+m.at)
	if len(parts) != 2 {
		return "", fmt.Errorf("%s has %d functions that begin with %q, want 1", m.file, len(parts)-1, m.at)
	}
	signature, body, _ := strings.Cut(parts[1], "{")
	// It adds no line, so that failures name the lines of the real file.
	return fmt.Sprintf("%s\n%s%s{ if mechanismOff == %q { %s };%s", parts[0], m.at, signature, m.name, m.code, body), nil
}

// sources holds the texts of changed and added files, by their paths.
type sources map[string]string

// add adds the switch of a mechanism. root is the folder of the module.
func (s sources) add(root string, m mechanism) error {
	path := filepath.Join(root, m.file)
	if s[path] == "" {
		original, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		s[path] = string(original)
	}
	changed, err := m.addSwitch(s[path])
	if err != nil {
		return err
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), m.file, changed, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	s[path] = changed
	s[filepath.Join(filepath.Dir(path), "mechanism_off.go")] = fmt.Sprintf(switchFile, parsed.Name, switchVariable)
	return nil
}

// writeOverlay writes files with the switches of all mechanisms into a folder, and returns the one for go test -overlay.
func writeOverlay(root string, suites []suite, folder string) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	changed := make(sources)
	for _, s := range suites {
		for _, m := range s.mechanisms {
			if err := changed.add(root, m); err != nil {
				return "", fmt.Errorf("%s: %w: correct internal/tools/mechanisms/table.go", m.name, err)
			}
		}
	}
	replace := make(map[string]string)
	for path, source := range changed {
		file := filepath.Join(folder, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
			return "", err
		}
		replace[path] = file
	}
	content, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(folder, "overlay.json")
	return overlay, os.WriteFile(overlay, content, 0o600)
}
