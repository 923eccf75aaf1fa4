package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"iter"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ModulePath is the import path of this module.
const ModulePath = "github.com/hearsay-gossip/hearsay"

// Problem is a violation of a rule.
type Problem struct {
	// File is a file or folder, relative to the module's root. Line is 0 if the problem
	// concerns all of it.
	File string
	Line int
	// Message describes the problem and its remedy.
	Message string
}

// String formats the problem as a compiler does: file, line and message.
func (p Problem) String() string {
	if p.Line == 0 {
		return fmt.Sprintf("%s: %s", p.File, p.Message)
	}
	return fmt.Sprintf("%s:%d: %s", p.File, p.Line, p.Message)
}

// File is one parsed Go file. Build constraints are ignored.
type File struct {
	// Name is the path relative to the module's root, with slashes.
	Name string
	// Dir is the folder of its package.
	Dir string
	// Test is true for _test.go files. External is true if their package name ends in
	// _test.
	Test, External bool
	// Generated is true if the file has the standard header of generated code.
	Generated bool
	// AST is the syntax tree with comments.
	AST *ast.File
	// imports has an element for each of AST.Imports.
	imports []imported
}

// imported is an import of a file.
type imported struct {
	*ast.ImportSpec
	// name is the name of the package in the file.
	path, name string
}

// Package is a folder with Go files.
type Package struct {
	// Dir is relative to the module's root; "." is the root itself.
	Dir   string
	Files []*File
}

// Module contains the parsed Go files of a module.
type Module struct {
	// FileSet has the positions of all syntax trees.
	FileSet  *token.FileSet
	Packages []*Package
}

// Load reads all Go files under root. It skips nested modules and
// the folders that the go command ignores, such as testdata.
func Load(root fs.FS) (*Module, error) {
	m := &Module{FileSet: token.NewFileSet()}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		base := path.Base(name)
		isIgnored := base[0] == '.' || base[0] == '_'
		if entry.IsDir() {
			_, err := fs.Stat(root, path.Join(name, "go.mod"))
			if isNested := err == nil; isNested || isIgnored || base == "testdata" {
				return fs.SkipDir
			}
			return nil
		}
		if isIgnored || path.Ext(name) != ".go" {
			return nil
		}
		content, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		return m.parse(name, content)
	})
	return m, err
}

var generatedHeader = regexp.MustCompile(`(?m)^// Code generated .* DO NOT EDIT\.$`)

// parse adds a Go file to its package.
func (m *Module) parse(name string, source []byte) error {
	syntax, err := parser.ParseFile(m.FileSet, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	dir := path.Dir(name)
	i := slices.IndexFunc(m.Packages, func(p *Package) bool { return p.Dir == dir })
	if i < 0 {
		i = len(m.Packages)
		m.Packages = append(m.Packages, &Package{Dir: dir})
	}
	isTest := strings.HasSuffix(name, "_test.go")
	m.Packages[i].Files = append(m.Packages[i].Files, &File{
		Name:      name,
		Dir:       dir,
		Test:      isTest,
		External:  isTest && strings.HasSuffix(syntax.Name.Name, "_test"),
		Generated: generatedHeader.Match(source),
		AST:       syntax,
		imports:   importsOf(syntax),
	})
	return nil
}

func (m *Module) at(file *File, node ast.Node, format string, args ...any) Problem {
	return Problem{File: file.Name, Line: m.FileSet.Position(node.Pos()).Line, Message: fmt.Sprintf(format, args...)}
}

func (m *Module) files(keep func(*File) bool) []*File {
	var kept []*File
	for _, p := range m.Packages {
		for _, f := range p.Files {
			if keep(f) {
				kept = append(kept, f)
			}
		}
	}
	return kept
}

// nodes yields the nodes of one type in a syntax tree.
func nodes[N ast.Node](root ast.Node) iter.Seq[N] {
	return func(yield func(N) bool) {
		for node := range ast.Preorder(root) {
			if n, ok := node.(N); ok && !yield(n) {
				return
			}
		}
	}
}

// handwritten reports whether a file was written by hand.
func handwritten(f *File) bool { return !f.Generated }

// isProgram reports whether a file is no test.
func isProgram(f *File) bool { return !f.Test }

// isHandwrittenTest reports whether a file is a test that was written by hand.
func isHandwrittenTest(f *File) bool { return f.Test && !f.Generated }

func importsOf(syntax *ast.File) []imported {
	var imports []imported
	for _, spec := range syntax.Imports {
		importPath, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		name := path.Base(importPath)
		if spec.Name != nil {
			name = spec.Name.Name
		} else if len(name) > 1 && name[0] == 'v' && name[1] >= '0' && name[1] <= '9' {
			name = path.Base(path.Dir(importPath))
		}
		imports = append(imports, imported{spec, importPath, name})
	}
	return imports
}

// local returns the name of an imported package in a file, and false if the file does
// not import it.
func (f *File) local(importPath string) (string, bool) {
	for _, i := range f.imports {
		if i.path == importPath {
			return i.name, true
		}
	}
	return "", false
}

// importOf returns the import of a folder of this module, and false if the file has none.
func (f *File) importOf(dir string) (imported, bool) {
	for _, i := range f.imports {
		if folder, isOwn := own(i.path); isOwn && folder == dir {
			return i, true
		}
	}
	return imported{}, false
}

// isIn reports whether a pattern names the file or its package.
func (f *File) isIn(pattern string) bool { return pattern == f.Name || matches(pattern, f.Dir) }

// own returns the folder of a package of this module, and the import path and false
// for another module's package.
func own(importPath string) (string, bool) {
	if importPath == ModulePath {
		return ".", true
	}
	return strings.CutPrefix(importPath, ModulePath+"/")
}

// standard reports whether an import path belongs to the standard library: its first
// element has no dot.
func standard(importPath string) bool {
	first, _, _ := strings.Cut(importPath, "/")
	return !strings.Contains(first, ".")
}
