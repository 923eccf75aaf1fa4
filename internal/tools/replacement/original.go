package main

import (
	"fmt"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// library is one version of memberlist.
type library struct {
	Types *types.Package
	// testHelpers are the folders of its module that its tests import.
	testHelpers []string
}

// load returns the memberlist that the module in a folder requires.
func load(folder string) (library, error) {
	loaded, err := packages.Load(&packages.Config{Dir: folder, Mode: packages.NeedTypes}, original)
	if err != nil {
		return library{}, err
	}
	if errors := loaded[0].Errors; len(errors) > 0 {
		return library{}, fmt.Errorf("loading memberlist in %s: %w", folder, errors[0])
	}
	imports, err := goCommand(folder, "list", "-f", `{{join .TestImports " "}} {{join .XTestImports " "}}`, original)
	if err != nil {
		return library{}, err
	}
	l := library{Types: loaded[0].Types}
	for _, imported := range strings.Fields(imports) {
		if helper, ok := strings.CutPrefix(imported, original+"/"); ok {
			l.testHelpers = append(l.testHelpers, helper)
		}
	}
	return l, nil
}

// emptyPackage returns a Go file that stands in for a helper of memberlist's tests.
func emptyPackage(folder string) string {
	return fmt.Sprintf(`// Package %[1]s is empty. The tests of the original import it under the path that the
// replacement has taken over, and "go mod tidy" fails in a program if it is missing.
package %[1]s
`, path.Base(folder))
}

// aliases returns a Go file that offers the exported names of memberlist, except the given ones.
func aliases(from *types.Package, except []string) (string, error) {
	imports := map[string]bool{placeholder: true}
	qualify := func(p *types.Package) string {
		if p == from {
			return "" // the type has an alias
		}
		imports[p.Path()] = true
		return p.Name()
	}

	var body strings.Builder
	for _, name := range from.Scope().Names() {
		object := from.Scope().Lookup(name)
		if !object.Exported() || slices.Contains(except, name) {
			continue
		}
		fmt.Fprintf(&body, "\n// %[1]s is [memberlist.%[1]s] of the original.\n", name)
		switch object := object.(type) {
		case *types.TypeName:
			fmt.Fprintf(&body, "type %[1]s = memberlist.%[1]s\n", name)
		case *types.Const:
			fmt.Fprintf(&body, "const %[1]s = memberlist.%[1]s\n", name)
		case *types.Func:
			body.WriteString(forward(object, qualify))
		default:
			return "", fmt.Errorf("memberlist exports the variable %s, and Go has no alias for a variable: declare it in %s", name, bridgeFolder)
		}
	}

	head := "package memberlist\n\n//lint:file-ignore SA1019 Deprecated names need an alias, too.\n\nimport (\n"
	for _, imported := range slices.Sorted(maps.Keys(imports)) {
		head += fmt.Sprintf("%q\n", imported)
	}
	return head + ")\n" + body.String(), nil
}

// forward returns a function that calls the one of memberlist with the same name.
func forward(function *types.Func, qualify types.Qualifier) string {
	signature := function.Signature()
	var arguments []string
	for parameter := range signature.Params().Variables() {
		arguments = append(arguments, parameter.Name())
	}
	call := "memberlist." + function.Name() + "(" + strings.Join(arguments, ", ")
	if signature.Variadic() {
		call += "..."
	}
	if signature.Results().Len() > 0 {
		call = "return " + call
	}
	return fmt.Sprintf("func %s%s {\n%s)\n}\n", function.Name(), strings.TrimPrefix(types.TypeString(signature, qualify), "func"), call)
}
