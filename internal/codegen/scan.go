package codegen

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
)

// scan finds all missing imports in syntax trees. The compiler reports only the first one. It also finds
// editions that the compiler cannot parse.
type scan struct {
	problems Problems
	seen     map[string]bool
	// refused has the files of another edition.
	refused map[string]bool
	// needsProto2 has the files with something that proto3 lacks.
	needsProto2 map[string]bool
}

func scanFiles(fsys fs.FS, files []string) (*scan, error) {
	s := &scan{seen: map[string]bool{}, refused: map[string]bool{}, needsProto2: map[string]bool{}}
	for _, file := range files {
		if err := s.file(fsys, file); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// file scans a file and its imports in the schema folder.
func (s *scan) file(fsys fs.FS, name string) error {
	if s.seen[name] || isOptionsFile(name) {
		return nil
	}
	s.seen[name] = true
	source, err := open(fsys, name)
	if err != nil {
		return err
	}
	defer source.Close()
	// The compiler reports syntax errors.
	quiet := reporter.NewReporter(func(reporter.ErrorWithPos) error { return nil }, nil)
	tree, _ := parser.Parse(name, source, reporter.NewHandler(quiet))
	if tree == nil {
		return nil
	}
	if e := tree.Edition; e != nil && e.Edition.AsString() != "2023" {
		// The compiler would report only the keywords of that edition, as syntax errors.
		at := tree.NodeInfo(e.Edition).Start()
		message := fmt.Sprintf(laterEditionRefused, e.Edition.AsString())
		s.problems, s.refused[name] = append(s.problems, Problem{File: name, Line: at.Line, Column: at.Col, Message: message}), true
		return nil
	}
	if unlinked, _ := parser.ResultFromAST(tree, false, reporter.NewHandler(quiet)); unlinked != nil {
		s.needsProto2[name] = len(lackingInProto3(unlinked.FileDescriptorProto())) > 0
	}
	for _, decl := range tree.Decls {
		node, ok := decl.(*ast.ImportNode)
		if !ok || !s.imported(fsys, tree, node) {
			continue
		}
		if target := node.Name.AsString(); isFile(fsys, target) {
			if err := s.file(fsys, target); err != nil {
				return err
			}
		}
	}
	return nil
}

func isFile(fsys fs.FS, name string) bool {
	_, err := fs.Stat(fsys, name)
	return err == nil
}

// imported reports whether the imported file exists. Otherwise it adds a problem.
func (s *scan) imported(fsys fs.FS, tree *ast.FileNode, node *ast.ImportNode) bool {
	target := node.Name.AsString()
	message := fmt.Sprintf("import %q: no such file in the schema directory: if it is DIR/%[1]s, add the flag -I DIR", target)
	if target != path.Clean(target) || !fs.ValidPath(target) {
		message = fmt.Sprintf("import %q: write the path relative to the schema directory, without . and ..", target)
	} else if exists(fsys, target) {
		return true
	}
	at := tree.NodeInfo(node).Start()
	s.problems = append(s.problems, Problem{File: tree.Name(), Line: at.Line, Column: at.Col, Message: message})
	return false
}

// isBuiltIn reports whether the compiler contains a file of protobuf.
func isBuiltIn(file string) bool {
	_, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(file)
	return err == nil
}

func exists(fsys fs.FS, file string) bool {
	if isBuiltIn(file) {
		return true
	}
	source, err := open(fsys, file)
	if err == nil {
		source.Close()
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// withoutMissing removes the compiler's problems about imports that the scan also
// reports, and those in files of another edition.
func (s *scan) withoutMissing(found Problems) Problems {
	return slices.DeleteFunc(found, func(p Problem) bool {
		return s.refused[p.File] || slices.ContainsFunc(s.problems, func(m Problem) bool {
			return m.File == p.File && m.Line == p.Line
		})
	})
}

// withSyntaxAdvice completes the problems of fields without a label, which suggest a file that was meant as proto3.
func (s *scan) withSyntaxAdvice(found Problems) Problems {
	for i, p := range found {
		switch {
		case !strings.Contains(p.Message, "proto2 requires"): // another problem
		case s.needsProto2[p.File]:
			found[i].Message += ": add the label, then " + adapterAdvice
		default:
			found[i].Message += ": " + syntaxAdvice
		}
	}
	return found
}
