package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
)

// PackageDocs checks that every package has a package comment in doc.go. Commands and
// packages with a single file may have it in another file.
func PackageDocs(m *Pass) {
	for _, p := range m.Packages {
		programs := slices.DeleteFunc(slices.Clone(p.Files), func(f *File) bool { return f.Test })
		if len(programs) == 0 || !slices.ContainsFunc(programs, handwritten) {
			continue
		}
		documented := func(f *File) bool {
			return f.AST.Doc != nil && (path.Base(f.Name) == "doc.go" || len(programs) == 1 || f.AST.Name.Name == "main")
		}
		if !slices.ContainsFunc(programs, documented) {
			m.reportWhole(p.Dir, "no package comment in doc.go")
		}
	}
}

// Exported checks that every exported declaration of a library has a comment.
func Exported(m *Pass) {
	for _, f := range m.files(handwritten) {
		if f.Test || f.AST.Name.Name == "main" {
			continue
		}
		for i, decl := range f.AST.Decls {
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				if decl.Name.IsExported() && (decl.Recv == nil || ast.IsExported(receiverName(decl))) && !commented(m, f, i) {
					m.report(f, decl, "%s has no comment", decl.Name.Name)
				}
			case *ast.GenDecl:
				undocumented(m, f, decl)
			}
		}
	}
}

// commented reports whether the declaration at index i, a function, has a comment.
// Methods with the same name on consecutive lines share one comment.
func commented(m *Pass, f *File, i int) bool {
	function := f.AST.Decls[i].(*ast.FuncDecl)
	if function.Doc != nil || i == 0 {
		return function.Doc != nil
	}
	above, ok := f.AST.Decls[i-1].(*ast.FuncDecl)
	line := m.FileSet.Position(function.Pos()).Line
	return ok && above.Name.Name == function.Name.Name && m.FileSet.Position(above.End()).Line == line-1 && commented(m, f, i-1)
}

// undocumented reports a problem for each exported name in decl that has no comment. A
// comment on a group of constants or variables covers all of them.
func undocumented(m *Pass, f *File, decl *ast.GenDecl) {
	for _, spec := range decl.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			if spec.Name.IsExported() && spec.Doc == nil && (decl.Doc == nil || decl.Lparen != token.NoPos) {
				m.report(f, spec, "%s has no comment", spec.Name.Name)
			}
			// The comment of an interface with a single method describes that method.
			if methods, ok := spec.Type.(*ast.InterfaceType); ok && spec.Name.IsExported() && len(methods.Methods.List) > 1 {
				undocumentedMethods(m, f, spec.Name.Name, methods)
			}
		case *ast.ValueSpec:
			if decl.Doc != nil || spec.Doc != nil || spec.Comment != nil {
				continue
			}
			for _, name := range spec.Names {
				if name.IsExported() {
					m.report(f, spec, "%s has no comment", name.Name)
				}
			}
		}
	}
}

func undocumentedMethods(m *Pass, f *File, typeName string, methods *ast.InterfaceType) {
	for _, method := range methods.Methods.List {
		for _, name := range method.Names {
			if name.IsExported() && method.Doc == nil && method.Comment == nil {
				m.report(f, method, "%s.%s has no comment", typeName, name.Name)
			}
		}
	}
}

// receiverName returns the name of the type that a method belongs to, and "" for a function.
func receiverName(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return ""
	}
	name, _, _ := strings.Cut(types.ExprString(function.Recv.List[0].Type), "[")
	return strings.Trim(name, "(*)")
}
