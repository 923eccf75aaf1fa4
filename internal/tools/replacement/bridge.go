package main

import (
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// copyBridge returns the Go files of a folder, without tests, as files of the replacement. It
// also returns the names that they declare.
func copyBridge(folder string) (files map[string]string, declared []string, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: run the command in the root of the repository", err)
	}
	files = make(map[string]string)
	for _, entry := range entries {
		name := entry.Name()
		if filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, filepath.Join(folder, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, nil, err
		}
		if err := rename(file); err != nil {
			return nil, nil, fmt.Errorf("%s/%s: %w", folder, name, err)
		}
		var source strings.Builder
		if err := format.Node(&source, positions, file); err != nil {
			return nil, nil, err
		}
		files[name] = source.String()
		declared = append(declared, declaredNames(file)...)
	}
	return files, declared, nil
}

// rename moves a file into the package memberlist, and lets it import the original under the
// placeholder. The comment of the old package is dropped.
func rename(file *ast.File) error {
	file.Name.Name = "memberlist"
	file.Comments = slices.DeleteFunc(file.Comments, func(c *ast.CommentGroup) bool { return c == file.Doc })
	file.Doc = nil
	for _, spec := range file.Imports {
		path, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		if slices.Contains(strings.Split(path, "/"), "internal") {
			return fmt.Errorf("programs compile the replacement as %s, which may not import %s: use a public package", original, path)
		}
		if path == original {
			spec.Path.Value = strconv.Quote(placeholder)
		}
	}
	return nil
}

// declaredNames returns the names that a file adds to its package.
func declaredNames(file *ast.File) (names []string) {
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				names = append(names, d.Name.Name)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch s := spec.(type) {
				case *ast.TypeSpec:
					names = append(names, s.Name.Name)
				case *ast.ValueSpec:
					for _, name := range s.Names {
						names = append(names, name.Name)
					}
				}
			}
		}
	}
	return names
}
