package codegen

import (
	"cmp"
	"fmt"
	"go/token"
	"path"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/mod/module"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// ImportPath is the import path and the name of a Go package.
type ImportPath struct {
	Path string
	Name string
}

var validImportPath = regexp.MustCompile(`^[A-Za-z0-9._~-]+(/[A-Za-z0-9._~-]+)*$`)

// ParseImportPath parses "path" or "path;name", the form of go_package options. The default
// name is the last element of the path.
func ParseImportPath(s string) (ImportPath, error) {
	p, name, named := strings.Cut(s, ";")
	if !validImportPath.MatchString(p) {
		return ImportPath{}, fmt.Errorf("%q is not a Go import path", p)
	}
	if !named {
		name = strings.NewReplacer("-", "_", ".", "_", "~", "_").Replace(path.Base(p))
	}
	if !token.IsIdentifier(name) || name == "_" {
		return ImportPath{}, fmt.Errorf("%q is not a Go package name: add a name after a semicolon, as in %q", name, p+";name")
	}
	return ImportPath{Path: p, Name: name}, nil
}

// place is the Go package of a file.
type place struct {
	ImportPath
	// isCertain: the package is meant for this generator. That of protobuf's go_package may be of another one.
	isCertain bool
}

// placeFiles finds the Go package of each file. Well-known files belong to package wire. For other files it is,
// in this order: the flag -M, hearsay's option, the folder to which the file is generated if its import path is
// known, protobuf's option.
func (b *builder) placeFiles(files []protoreflect.FileDescriptor) {
	var inFolder []protoreflect.FileDescriptor
	names := map[string]string{} // by import path
	for _, file := range files {
		given, isCertain := b.givenPackage(file)
		if !isCertain && b.settings.Root != "" && (b.requested[file.Path()] || isProtobufs(file.Path())) {
			inFolder = append(inFolder, file)
			continue
		}
		at, err := ParseImportPath(given)
		switch {
		case err == nil:
		case given == "":
			b.problems.at(file, "no Go package: add option go_package = %q;, or use %s", b.suggestedPackage(file), b.suggestedFlag(file))
		default:
			b.atPackage(file, "Go package: %v", err)
		}
		if err != nil { // with a placeholder, the problems of the fields are found too
			at, isCertain = ImportPath{Path: "unknown.invalid/" + path.Dir(file.Path())}, true
		}
		b.places[file.Path()], names[at.Path] = place{at, isCertain}, at.Name
	}
	for _, file := range inFolder {
		at := b.folderPath(file)
		if given, err := ParseImportPath(goPackageOption(file)); err == nil && (given.Name == "main" || given.Path == at) {
			names[at] = cmp.Or(names[at], given.Name)
		}
		names[at] = cmp.Or(names[at], packageName(file))
		b.places[file.Path()], b.requested[file.Path()] = place{ImportPath{at, names[at]}, true}, true
	}
}

// givenPackage returns the Go package that flags or options give to a file, or "".
func (b *builder) givenPackage(file protoreflect.FileDescriptor) (given string, isCertain bool) {
	if wellKnown[file.Path()] {
		return wirePath, true
	}
	if given, ok := b.settings.Packages[file.Path()]; ok {
		return given, true
	}
	if value, ok := b.option(file, optionGoPackage); ok {
		return value.String(), true
	}
	given = goPackageOption(file)
	return given, isHearsays(file.Path()) || b.isGeneratedElsewhere(file, given)
}

// isMappedToFolder reports whether the flag -M gives a file the package at its place in the output folder. Then it
// is generated, even if it is only imported.
func (b *builder) isMappedToFolder(file protoreflect.FileDescriptor) bool {
	at, err := ParseImportPath(b.settings.Packages[file.Path()])
	return err == nil && !wellKnown[file.Path()] && at.Path == b.folderPath(file)
}

// isGeneratedElsewhere reports whether another run has written the package that is given to a file.
func (b *builder) isGeneratedElsewhere(file protoreflect.FileDescriptor, given string) bool {
	at, _, _ := strings.Cut(given, ";")
	return b.settings.HasCode != nil && at != b.folderPath(file) && module.CheckImportPath(at) == nil && b.settings.HasCode(at)
}

func goPackageOption(file protoreflect.FileDescriptor) string {
	options, _ := file.Options().(*descriptorpb.FileOptions)
	return options.GetGoPackage()
}

// folderPath returns the import path of the folder to which a file is generated, or an example of one.
func (b *builder) folderPath(file protoreflect.FileDescriptor) string {
	return path.Join(cmp.Or(b.settings.Root, b.settings.Module, "example.com/app/gen"), path.Dir(file.Path()))
}

// specialNames are names of packages that Go does not import.
var specialNames = newScope("main", "init", "documentation")

var majorVersion = regexp.MustCompile(`^v\d`)

// packageName returns the name in the option go_package, or else one such as appv1 for the protobuf package acme.app.v1.
func packageName(file protoreflect.FileDescriptor) string {
	at, name, isNamed := strings.Cut(goPackageOption(file), ";")
	if !isNamed {
		name = path.Base(at)
	}
	own := string(file.Package().Name())
	if majorVersion.MatchString(own) {
		own = string(file.Package().Parent().Name()) + own
	}
	for _, name := range []string{name, own} {
		if parsed, err := ParseImportPath(strings.Trim(name, ".")); err == nil && !specialNames[parsed.Name] {
			return parsed.Name
		}
	}
	return own + "pb"
}

// suggestedPackage returns a value for -M. The name is the same for all files of a protobuf package, unless they are
// generated already.
func (b *builder) suggestedPackage(file protoreflect.FileDescriptor) string {
	if name := b.places[file.Path()].Name; name != "" && name != "main" && b.requested[file.Path()] {
		return b.folderPath(file) + ";" + name
	}
	if _, err := ParseImportPath(b.folderPath(file)); err == nil {
		return b.folderPath(file)
	}
	return b.folderPath(file) + ";" + string(file.Package().Name()) + "pb"
}

func (b *builder) suggestedFlag(file protoreflect.FileDescriptor) string {
	if b.settings.isPlugin {
		return fmt.Sprintf(`the option %s`, quoted("M"+file.Path()+"="+b.suggestedPackage(file)))
	}
	return fmt.Sprintf(`the flag -M %s`, quoted(file.Path()+"="+b.suggestedPackage(file)))
}

// quoted returns an argument as a shell and go generate need it.
func quoted(argument string) string {
	if strings.ContainsAny(argument, "; ") {
		return strconv.Quote(argument)
	}
	return argument
}

// atPackage adds a problem at the option go_package, or else at the first option of a file.
func (b *builder) atPackage(file protoreflect.FileDescriptor, format string, args ...any) {
	at := protoreflect.SourcePath{8, 11} // fields of FileDescriptorProto and FileOptions
	if _, isCertain := b.givenPackage(file); isCertain {
		at = at[:1]
	}
	b.problems.atPath(file, at, fmt.Sprintf(format, args...))
}

// checkImports adds a problem for each import of a file's code or tests that would not compile.
func (b *builder) checkImports(file protoreflect.FileDescriptor) {
	from := b.places[file.Path()]
	if b.settings.Tests && b.requested[file.Path()] {
		b.checkPath(file)
	}
	for _, r := range b.references(file) {
		other := r.to.ParentFile()
		to, hasCode := b.places[other.Path()]
		outside, _, isInternal := strings.Cut(to.Path+"/", "/internal/")
		switch {
		case !hasCode || to.Path == from.Path && b.requested[file.Path()]:
		case b.isForeign(other, from.Path):
			b.problems.at(r.from, "%s %s: type %s needs code generated by hearsay, but %q probably comes from another generator: generate %s too, with %s",
				r.kind, r.from.FullName(), r.to.FullName(), to.Path, other.Path(), b.suggestedFlag(other))
		case to.Path == from.Path:
		case to.Name == "main" || isInternal && !strings.HasPrefix(from.Path+"/", outside+"/"):
			b.problems.at(r.from, "%s %s: Go does not let %q import %q, which is internal or a program: move %s to another package",
				r.kind, r.from.FullName(), from.Path, to.Path, r.to.FullName())
		default:
			b.checkPath(other)
		}
	}
}

// checkPath adds a problem if the code of a file cannot be imported by the path of its package.
func (b *builder) checkPath(file protoreflect.FileDescriptor) {
	at := b.places[file.Path()]
	isInFolder := b.settings.Root != "" && b.requested[file.Path()]
	err := module.CheckImportPath(at.Path)
	if strings.Contains(at.Path, "/vendor/") {
		err = fmt.Errorf("the Go tools import nothing from %q, because of the name vendor", at.Path)
	}
	switch {
	case at.Name == "": // it has a problem already
	case isInFolder && at.Path != b.folderPath(file) && !b.isGeneratedElsewhere(file, at.Path):
		b.atPackage(file, "the Go package is %q, but its code is written to %q: change -out, write %q, or use %s",
			at.Path, b.folderPath(file), b.suggestedPackage(file), b.suggestedFlag(file))
	case isInFolder && err != nil:
		b.problems.at(file, "%v: rename the directory", err)
	case err != nil || !strings.ContainsAny(at.Path, "./") && at.Path != b.folderPath(file):
		b.atPackage(file, "%q is not a Go import path: begin with the path of your module, as in %q, or use %s", at.Path, b.suggestedPackage(file), b.suggestedFlag(file))
	}
}

// isForeign reports whether nothing says that the Go package of an imported file has code of this generator. A
// plugin runs once for each folder, so it also trusts the packages of the importer's owner.
func (b *builder) isForeign(file protoreflect.FileDescriptor, importer string) bool {
	at := b.places[file.Path()]
	switch {
	case at.isCertain || sees(file, optionsFile) || sees(file, annotationsFile):
		return false
	case b.requested[file.Path()] && b.settings.ByImportPath:
		return false
	case b.requested[file.Path()] || b.settings.isPlugin:
		return owner.FindString(at.Path) != owner.FindString(importer)
	}
	return true
}

// owner matches the start of an import path that the modules of one organisation share.
var owner = regexp.MustCompile(`^((github\.com|gitlab\.com|bitbucket\.org)/)?[^/]*`)
