package compat

import (
	"bytes"
	"errors"
	"fmt"
	"go/constant"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

// API returns the exported names of packages, one in each line with its type. args are
// arguments of "go list", such as "./...". Packages that users cannot import are left out.
//
// A struct has one line for itself and one for each exported field, so that a program still
// compiles after an addition. An interface that users can implement is one line with all its
// methods.
func API(args ...string) (Names, error) { return APIOf(".", args...) }

// APIOf is API for the module in another folder.
func APIOf(folder string, args ...string) (Names, error) {
	packages, err := load(folder, args)
	if err != nil {
		return nil, err
	}
	return namesOf(packages), nil
}

func namesOf(packages []*types.Package) Names {
	d := &describer{names: make(Names), public: make(map[*types.TypeName]string)}
	for _, p := range packages {
		d.findPublic(p)
	}
	for _, p := range packages {
		d.describe(p)
	}
	return d.names
}

// modulePath is the import path of the root package. Names are relative to it.
const modulePath = "github.com/hearsay-gossip/hearsay"

// relative returns the name of a package in the lines. That of the root package is hearsay.
// Packages in a folder testdata stand for code of users.
func relative(importPath string) string {
	if _, ofUser, isTest := strings.Cut(importPath, "/testdata/"); isTest {
		return ofUser
	}
	if importPath == modulePath {
		return "hearsay"
	}
	if strings.HasPrefix(importPath, modulePath+"/internal/") {
		return "internal/" + path.Base(importPath) // no program can name its folder, so it may move
	}
	return strings.TrimPrefix(importPath, modulePath+"/")
}

// isPublic reports whether a package can be imported by another module.
func isPublic(name, importPath string) bool {
	elements := strings.Split(relative(importPath), "/")
	return name != "main" && !slices.Contains(elements, "internal")
}

// load compiles packages and reads their types.
func load(folder string, args []string) ([]*types.Package, error) {
	command := exec.Command("go", append([]string{"list", "-export", "-f", "{{.Name}} {{.ImportPath}} {{.Export}}"}, args...)...)
	var problems bytes.Buffer
	command.Dir, command.Stderr = folder, &problems
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", command.Args, err, &problems)
	}
	files := make(map[string]string)
	for line := range strings.Lines(string(output)) {
		fields := strings.Fields(line)
		if len(fields) == 3 && isPublic(fields[0], fields[1]) {
			files[fields[1]] = fields[2]
		}
	}
	gc := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	var packages []*types.Package
	for _, path := range slices.Sorted(maps.Keys(files)) {
		p, err := gc.Import(path)
		if err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	if len(packages) == 0 {
		return nil, errors.New("no public package found")
	}
	return packages, nil
}

// describer collects the names of several packages.
type describer struct {
	names Names
	// public contains types by the name that users have for them. An alias makes a type of
	// an internal package public.
	public map[*types.TypeName]string
}

// findPublic finds the names of types. The name of the declaration is preferred to an alias.
func (d *describer) findPublic(p *types.Package) {
	for _, name := range p.Scope().Names() {
		object, isType := p.Scope().Lookup(name).(*types.TypeName)
		if !isType || !object.Exported() {
			continue
		}
		declared := object
		if named, ok := types.Unalias(object.Type()).(*types.Named); ok {
			declared = named.Obj()
		}
		if _, known := d.public[declared]; !known || declared == object {
			d.public[declared] = relative(p.Path()) + "." + name
		}
	}
}

// describe adds the exported names of a package.
func (d *describer) describe(p *types.Package) {
	d.names["package "+relative(p.Path())] = p.Name()
	for _, name := range p.Scope().Names() {
		object, full := p.Scope().Lookup(name), relative(p.Path())+"."+name
		if !object.Exported() {
			continue
		}
		switch object := object.(type) {
		case *types.Const:
			d.names[full] = "const " + d.text(object.Type()) + " " + valueText(name, object.Val())
		case *types.Var:
			d.names[full] = "var " + d.text(object.Type())
		case *types.Func:
			d.names[full] = d.text(object.Type())
		case *types.TypeName:
			d.describeType(full, object)
		}
	}
}

// valueText describes the value of a constant. A default can improve, and a range can become
// wider. Every other value stays.
func valueText(name string, value constant.Value) string {
	switch {
	case strings.HasPrefix(name, "Default"):
		return "of any value"
	case strings.HasPrefix(name, "Max") && value.Kind() == constant.Int:
		return "of at least " + value.ExactString()
	case strings.HasPrefix(name, "Min") && value.Kind() == constant.Int:
		return "of at most " + value.ExactString()
	}
	return "= " + value.ExactString()
}

// describeType adds a type with its fields and methods.
func (d *describer) describeType(full string, object *types.TypeName) {
	named, isNamed := types.Unalias(object.Type()).(*types.Named)
	if !isNamed {
		d.names[full] = "= " + d.text(object.Type())
		return
	}
	if first := d.public[named.Obj()]; first != full {
		d.names[full] = "= " + first
		return
	}
	parameters := d.parameters(named.TypeParams())
	switch underlying := named.Underlying().(type) {
	case *types.Struct:
		d.names[full] = "struct" + parameters
		if types.Comparable(named) {
			d.names[full+" =="] = "comparable"
		}
		for i := range underlying.NumFields() {
			if field := underlying.Field(i); field.Exported() {
				// A tag is the name of the field in JSON.
				d.names[full+"."+field.Name()] = strings.TrimSpace("field " + d.text(field.Type()) + " " + underlying.Tag(i))
			}
		}
	case *types.Interface:
		if d.describeInterface(full, parameters, underlying) {
			return
		}
	default:
		d.names[full] = "type" + parameters + " " + d.text(underlying)
	}
	d.describeMethods(full, named)
}

// describeInterface adds an interface. It reports false if the interface has an unexported
// method, so that only this module implements it. Its methods are then separate names.
func (d *describer) describeInterface(full, parameters string, t *types.Interface) bool {
	for method := range t.Methods() {
		if !method.Exported() {
			d.names[full] = "interface" + parameters + " that only this module implements"
			return false
		}
	}
	d.names[full] = "type" + parameters + " " + d.text(t)
	return true
}

// describeMethods adds the methods of a type, also those of embedded fields.
func (d *describer) describeMethods(full string, named *types.Named) {
	ofValue := types.NewMethodSet(named)
	all := ofValue
	if !types.IsInterface(named) {
		all = types.NewMethodSet(types.NewPointer(named))
	}
	for selection := range all.Methods() {
		method := selection.Obj()
		if !method.Exported() {
			continue
		}
		d.names[full+"."+method.Name()] = "method " + d.text(selection.Type())
		if ofValue != all && ofValue.Lookup(method.Pkg(), method.Name()) != nil {
			d.names[full+"."+method.Name()+" of value"] = "yes"
		}
	}
}

// typeName matches the name of a type in a line.
var typeName = regexp.MustCompile(`[\w/]+\.\w+`)

// followAliases replaces names that have become an alias. So a type can move to another
// package, and its old name with all methods and fields remains valid.
func (n Names) followAliases(released Names) Names {
	follow := func(text string) string {
		return typeName.ReplaceAllStringFunc(text, func(name string) string {
			if target, isAlias := strings.CutPrefix(n[name], "= "); isAlias && typeName.FindString(target) == target {
				return target
			}
			return name
		})
	}
	followed := make(Names)
	for name, text := range released {
		name, text = follow(name), follow(text)
		if text != "= "+name {
			followed[name] = text
		}
	}
	return followed
}
