package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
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

// sources holds the texts of changed and added files, by their paths.
type sources map[string]string

// addSwitches returns the files that differ if each mechanism has a switch. root is the folder of the repository.
func addSwitches(root string, mechanisms []mechanism) (sources, error) {
	changed := make(sources)
	for folder, list := range groupBy(mechanisms, func(m mechanism) string { return m.folder }) {
		if err := changed.addPackage(filepath.Join(root, folder), list); err != nil {
			return nil, err
		}
	}
	return changed, nil
}

// addPackage adds the switches of one package. A function with a version for each system gets them in all versions.
func (s sources) addPackage(folder string, mechanisms []mechanism) error {
	files, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil {
		return err
	}
	byFunction := groupBy(mechanisms, func(m mechanism) string { return m.function })
	var switched []string
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		functions, err := s.addFile(file, byFunction)
		if err != nil {
			return err
		}
		switched = append(switched, functions...)
	}
	var missing []error
	for _, m := range mechanisms {
		if !slices.Contains(switched, m.function) {
			missing = append(missing, fmt.Errorf("%s: there is no function %s: correct %s/%s", m.name, m.function, m.folder, listFile))
		}
	}
	return errors.Join(missing...)
}

// addFile adds the switches to the functions of a file, and returns the names of those that have got one.
func (s sources) addFile(file string, byFunction map[string][]mechanism) (switched []string, err error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), file, content, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	source := string(content)
	for _, declaration := range slices.Backward(parsed.Decls) { // an insertion moves all that follows it
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || function.Body == nil {
			continue
		}
		at := int(function.Body.Lbrace-parsed.FileStart) + 1
		for _, m := range byFunction[nameOf(function)] {
			// A switch adds no line, so that failures name the lines of the real file.
			source = fmt.Sprintf("%s if mechanismOff == %q { %s };%s", source[:at], m.name, m.off, source[at:])
			switched = append(switched, m.function)
		}
	}
	if len(switched) > 0 {
		s[file] = source
		s[filepath.Join(filepath.Dir(file), "mechanism_off.go")] = fmt.Sprintf(switchFile, parsed.Name, switchVariable)
	}
	return switched, nil
}

// nameOf returns "function" or "Type.method".
func nameOf(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return function.Name.Name
	}
	receiver, _, _ := strings.Cut(types.ExprString(function.Recv.List[0].Type), "[")
	return strings.TrimPrefix(receiver, "*") + "." + function.Name.Name
}

func groupBy(mechanisms []mechanism, key func(mechanism) string) map[string][]mechanism {
	groups := make(map[string][]mechanism)
	for _, m := range mechanisms {
		groups[key(m)] = append(groups[key(m)], m)
	}
	return groups
}

// writeOverlay writes files with the switches of the mechanisms into a folder, and returns the one for go test -overlay.
func writeOverlay(root string, mechanisms []mechanism, folder string) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	changed, err := addSwitches(root, mechanisms)
	if err != nil {
		return "", err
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
