package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// Aliases checks that the documentation of exported aliases is complete, because go doc
// shows neither the fields nor the methods of an alias. The comment must list the
// exported fields of a struct as Go code. It may also list methods, with their
// signature. The constants of an enumeration must be declared beside the alias, with
// its type.
func Aliases(m *Pass) {
	for _, p := range m.Packages {
		if slices.Contains(strings.Split(p.Dir, "/"), "internal") {
			continue
		}
		for _, alias := range p.types() {
			original, ok := m.resolve(alias)
			if !ok || !alias.Assign.IsValid() || !alias.Name.IsExported() {
				continue
			}
			for _, message := range differences(alias, original) {
				m.report(alias.file, alias, "%s: %s", alias.Name.Name, message)
			}
		}
	}
}

// differences describes the errors in the documentation of an alias.
func differences(alias, original declaredType) []string {
	code := "package p\n"
	for line := range strings.Lines(alias.Doc.Text()) {
		if strings.HasPrefix(line, "\t") {
			code += line
		}
	}
	syntax, err := parser.ParseFile(token.NewFileSet(), "", code, parser.SkipObjectResolution)
	if err != nil {
		return []string{fmt.Sprintf("the code in the comment has an error: %v", err)}
	}
	comment := declaredType{pkg: &Package{Files: []*File{{AST: syntax}}}, TypeSpec: &ast.TypeSpec{Name: alias.Name}}
	for _, documented := range comment.pkg.types() {
		comment = documented
	}

	var found []string
	if fields := original.fields(); !slices.Equal(comment.fields(), fields) {
		found = append(found, "list these fields in the comment, in this order: "+strings.Join(fields, "; "))
	}
	for _, method := range comment.methods() {
		if !slices.Contains(original.methods(), method) {
			found = append(found, "the comment lists a method that does not exist: "+method)
		}
	}
	for _, constant := range original.constants() {
		if !slices.Contains(alias.constants(), constant) {
			found = append(found, "declare the constant "+constant+" with this type")
		}
	}
	return found
}

// declaredType is the declaration of a type. Doc is set in groups and single
// declarations.
type declaredType struct {
	*ast.TypeSpec
	pkg  *Package
	file *File
}

// types returns the types that a package declares outside tests.
func (p *Package) types() []declaredType {
	var declared []declaredType
	for _, f := range p.Files {
		for _, decl := range f.AST.Decls {
			group, ok := decl.(*ast.GenDecl)
			if !ok || group.Tok != token.TYPE || f.Test {
				continue
			}
			for _, spec := range group.Specs {
				spec := *spec.(*ast.TypeSpec)
				if !group.Lparen.IsValid() {
					spec.Doc = group.Doc
				}
				declared = append(declared, declaredType{&spec, p, f})
			}
		}
	}
	return declared
}

// resolve returns the type that an alias stands for, and false for a type of another
// module.
func (m *Module) resolve(t declaredType) (declaredType, bool) {
	if !t.Assign.IsValid() {
		return t, true
	}
	dir, name := t.pkg.Dir, types.ExprString(t.Type)
	if qualifier, base, ok := strings.Cut(name, "."); ok {
		dir, name = t.file.ownImports()[qualifier], base
	}
	for _, p := range m.Packages {
		if p.Dir != dir {
			continue
		}
		for _, other := range p.types() {
			if other.Name.Name == name {
				return m.resolve(other)
			}
		}
	}
	return declaredType{}, false
}

// ownImports returns the folders of the imported packages of this module, by name.
func (f *File) ownImports() map[string]string {
	folders := make(map[string]string)
	for _, i := range f.imports {
		if folder, ok := own(i.path); ok {
			folders[i.name] = folder
		}
	}
	return folders
}

// fields returns the exported fields of a struct, such as "ID string". Types of this
// module have no package name.
func (t declaredType) fields() []string {
	structure, ok := t.Type.(*ast.StructType)
	if !ok {
		return nil
	}
	var fields []string
	for _, field := range structure.Fields.List {
		typeName := types.ExprString(field.Type)
		for name := range t.file.ownImports() {
			typeName = regexp.MustCompile(`\b`+name+`\.`).ReplaceAllString(typeName, "")
		}
		if len(field.Names) == 0 && ast.IsExported(typeName) {
			fields = append(fields, typeName)
		}
		for _, name := range field.Names {
			if name.IsExported() {
				fields = append(fields, name.Name+" "+typeName)
			}
		}
	}
	return fields
}

// methods returns the methods of a type, such as "Get(id string) (Member, bool)".
func (t declaredType) methods() []string {
	var methods []string
	for _, f := range t.pkg.Files {
		for _, decl := range f.AST.Decls {
			function, ok := decl.(*ast.FuncDecl)
			if ok && receiverName(function) == t.Name.Name {
				signature := strings.TrimPrefix(types.ExprString(function.Type), "func")
				methods = append(methods, function.Name.Name+signature)
			}
		}
	}
	return methods
}

// constants returns the exported constants that a package declares with the type.
func (t declaredType) constants() []string {
	var constants []string
	for _, f := range t.pkg.Files {
		for _, decl := range f.AST.Decls {
			group, ok := decl.(*ast.GenDecl)
			if !ok || group.Tok != token.CONST || f.Test {
				continue
			}
			isOfType := false
			for _, spec := range group.Specs {
				spec := spec.(*ast.ValueSpec)
				if spec.Type != nil || len(spec.Values) > 0 { // otherwise the spec repeats the one above
					isOfType = spec.Type != nil && types.ExprString(spec.Type) == t.Name.Name
				}
				for _, name := range spec.Names {
					if isOfType && name.IsExported() {
						constants = append(constants, name.Name)
					}
				}
			}
		}
	}
	return constants
}
