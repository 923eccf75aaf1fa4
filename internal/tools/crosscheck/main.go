// Command crosscheck type-checks the module with its tests for other systems. It compiles
// nothing, and ignores the functions of other modules, so that a system takes seconds.
//
//	go run ./internal/tools/crosscheck darwin/arm64 windows/amd64
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	folder := flag.String("C", ".", "the `folder` of the module")
	flag.Parse()
	count := 0
	for _, platform := range flag.Args() {
		errors, err := check(*folder, platform)
		if err != nil {
			fmt.Fprintf(os.Stderr, "crosscheck: %s: %v\n", platform, err)
			os.Exit(1)
		}
		for _, err := range errors {
			fmt.Fprintf(os.Stderr, "%s: %v\n", platform, err)
		}
		count += len(errors)
	}
	if count > 0 {
		os.Exit(1)
	}
}

func check(folder, platform string) (errors []packages.Error, err error) {
	system, architecture, isPair := strings.Cut(platform, "/")
	if !isPair {
		return nil, fmt.Errorf("want a system and an architecture, such as linux/arm64")
	}
	root, err := filepath.Abs(folder)
	if err != nil {
		return nil, err
	}
	found, err := packages.Load(&packages.Config{
		Mode:  packages.LoadAllSyntax,
		Dir:   root,
		Tests: true,
		Env:   append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+architecture),
		ParseFile: func(files *token.FileSet, name string, source []byte) (*ast.File, error) {
			file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
			if file != nil && !strings.HasPrefix(name, root+string(filepath.Separator)) {
				removeBodies(file)
			}
			return file, err
		},
	}, "./...")
	if err != nil {
		return nil, err
	}
	checked := 0
	for _, p := range found {
		if strings.HasSuffix(p.PkgPath, ".test") {
			continue // the main function of a test, which go generates
		}
		checked++
		errors = append(errors, p.Errors...)
	}
	if checked == 0 {
		return nil, fmt.Errorf("no package found")
	}
	fmt.Printf("%s: %d packages, %d errors\n", platform, checked, len(errors))
	return errors, nil
}

// removeBodies removes the bodies of all functions.
func removeBodies(file *ast.File) {
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok {
			f.Body = nil
		}
	}
}
