package codegen

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// BuildOptions are the options of Build.
type BuildOptions struct {
	// Packages maps the path of a .proto file to its Go package, "path" or "path;name".
	// It takes precedence over the options in the file.
	Packages map[string]string
	// ByImportPath writes a package to the folder of its import path instead of the
	// folder of its .proto files.
	ByImportPath bool
	// Module is a prefix of all import paths that ByImportPath omits from folders.
	Module string
	// Root is the import path of the output folder, if it is known. It decides the paths of all generated packages.
	Root string
	// HasCode reports whether a package has code of this generator already. It may be nil.
	HasCode func(importPath string) bool
}

// SetPackage sets the Go package of a .proto file, "path" or "path;name".
func (o *BuildOptions) SetPackage(file, pkg string) error {
	if _, err := ParseImportPath(pkg); err != nil {
		return err
	}
	if o.Packages == nil {
		o.Packages = map[string]string{}
	}
	o.Packages[path.Clean(file)] = pkg
	return nil
}

// Build converts a schema to a model. If the generator does not support the schema, the
// error is of type Problems.
func Build(schema *Schema, options Options) (*Model, error) {
	b := newBuilder(options)
	files := b.selectFiles(schema)
	b.placeFiles(files)
	for _, file := range files {
		b.file(file)
		b.checkFeatures(file)
		b.checkImports(file)
	}
	b.buildDeclarations(files)
	b.acyclic(files)
	if err := b.problems.errOrNil(); err != nil {
		return nil, err
	}
	b.measure()
	return &Model{Packages: b.result(files)}, nil
}

// builder is the state of Build.
type builder struct {
	problems  Problems
	settings  Options
	requested map[string]bool // paths of the .proto files to generate code for

	byPath map[string]*Package // by import path
	byDir  map[string]*Package // by folder, only packages to write
	places map[string]place    // by the path of a .proto file
	ofFile map[string]*Package // by the path of a .proto file
	names  map[*Package]scope  // used identifiers
	files  map[*Package]scope  // used file names

	folders map[string]string // the folders to write and those above them, by their path in lower case

	typeIDs   map[uint32]protoreflect.FullName // of replicated state
	methodIDs map[uint32]protoreflect.FullName // of rpcs
	enums     map[protoreflect.FullName]*Enum
	messages  map[protoreflect.FullName]*Message
	pending   []declared
}

func newBuilder(options Options) *builder {
	return &builder{
		settings:  options,
		folders:   map[string]string{},
		places:    map[string]place{},
		requested: map[string]bool{},
		byPath:    map[string]*Package{},
		byDir:     map[string]*Package{},
		names:     map[*Package]scope{},
		files:     map[*Package]scope{},
		ofFile:    map[string]*Package{},
		typeIDs:   map[uint32]protoreflect.FullName{},
		methodIDs: map[uint32]protoreflect.FullName{},
		enums:     map[protoreflect.FullName]*Enum{},
		messages:  map[protoreflect.FullName]*Message{},
	}
}

// buildDeclarations builds all that the files declare, once each has a package. The order of the steps decides which declaration
// keeps a contested Go name, so it never changes.
func (b *builder) buildDeclarations(files []protoreflect.FileDescriptor) {
	b.declare(files)
	b.define()
	b.clusterStates()
	b.services(files)
	b.topics(files)
	b.shardedMaps(files)
}

// addScopes starts the sets of used names for a new package.
func (b *builder) addScopes(pkg *Package) {
	b.names[pkg], b.files[pkg] = newScope(), newScope(descriptorFile)
}

// declared is a message with a name but without fields.
type declared struct {
	message    *Message
	descriptor protoreflect.MessageDescriptor
}

// file adds a file to its Go package.
func (b *builder) file(file protoreflect.FileDescriptor) {
	at := b.places[file.Path()].ImportPath
	dir := b.dir(file, at)
	pkg := b.byPath[at.Path]
	if pkg == nil {
		pkg = &Package{Path: at.Path, Name: at.Name, Dir: dir}
		b.byPath[at.Path] = pkg
		b.addScopes(pkg)
	}
	if pkg.Name != at.Name {
		b.problems.at(file, "Go package %q has the name %q here and %q in %s: give both files the same go_package", at.Path, at.Name, pkg.Name, pkg.Sources[0])
	}
	if b.requested[file.Path()] {
		if err := module.CheckFilePath(path.Join(strings.TrimLeft(dir, "./"), descriptorFile)); err != nil {
			b.problems.at(file, "the Go tools reject a module with the directory %s: %v: rename the directory", dir, errors.Unwrap(err))
		}
		b.checkCase(file, dir)
		if pkg.Dir != dir {
			b.problems.at(file, "Go package %q is in two directories: move this file to the directory of %s", at.Path, pkg.Sources[0])
		}
		if other := cmp.Or(b.byDir[dir], pkg); other != pkg {
			b.problems.at(file, "two Go packages in one directory: %q here and %q in %s: give both files the same go_package, or move one", at.Path, other.Path, other.Sources[0])
		} else {
			b.byDir[dir] = pkg
		}
	}
	pkg.Sources = append(pkg.Sources, file.Path())
	b.ofFile[file.Path()] = pkg
}

// checkCase adds a problem if a folder, or one above it, differs from another one only in its letter case. Windows and
// macOS take them for one folder, and go get refuses the whole module.
func (b *builder) checkCase(file protoreflect.FileDescriptor, dir string) {
	for ; dir != path.Dir(dir); dir = path.Dir(dir) {
		if other := cmp.Or(b.folders[strings.ToLower(dir)], dir); other != dir {
			b.problems.at(file, "the Go tools reject a module with the directories %s and %s, which differ only in case: rename one", other, dir)
			return
		}
		b.folders[strings.ToLower(dir)] = dir
	}
}

// dir returns the output folder of a file.
func (b *builder) dir(file protoreflect.FileDescriptor, at ImportPath) string {
	switch {
	case !b.settings.ByImportPath:
		return path.Dir(file.Path())
	case b.settings.Module == "":
		return at.Path
	}
	below, ok := strings.CutPrefix(at.Path+"/", b.settings.Module+"/")
	if !ok && b.requested[file.Path()] {
		b.problems.at(file, "Go package %q is not in the module %q", at.Path, b.settings.Module)
	}
	return path.Clean(below)
}

// acyclic adds a problem if Go packages import each other. Protobuf allows this if their
// files do not import each other.
func (b *builder) acyclic(files []protoreflect.FileDescriptor) {
	imports := map[*Package][]*Package{}
	for _, file := range files {
		from := b.ofFile[file.Path()]
		imports[from] = append(imports[from], b.imported(file)...)
	}
	var reaches func(from, to *Package, seen map[*Package]bool) bool
	reaches = func(from, to *Package, seen map[*Package]bool) bool {
		if from == to {
			return true
		}
		if seen[from] {
			return false
		}
		seen[from] = true
		return slices.ContainsFunc(imports[from], func(next *Package) bool { return reaches(next, to, seen) })
	}
	for _, file := range files {
		from := b.ofFile[file.Path()]
		for _, to := range b.imported(file) {
			if reaches(to, from, map[*Package]bool{}) {
				b.problems.at(file, "the Go packages %q and %q import each other: put their files into one package", from.Path, to.Path)
			}
		}
	}
}

// imported returns the other Go packages that have the types of a file's fields and rpcs.
func (b *builder) imported(file protoreflect.FileDescriptor) []*Package {
	var list []*Package
	for _, r := range b.references(file) {
		if to := b.ofFile[r.to.ParentFile().Path()]; to != nil && to != b.ofFile[file.Path()] && !slices.Contains(list, to) {
			list = append(list, to)
		}
	}
	return list
}

// result returns the packages to write, with their descriptors.
func (b *builder) result(files []protoreflect.FileDescriptor) []*Package {
	list := slices.SortedFunc(maps.Values(b.byDir), func(a, b *Package) int { return strings.Compare(a.Dir, b.Dir) })
	for _, pkg := range list {
		slices.Sort(pkg.Sources)
		pkg.Descriptor = descriptorSet(files, pkg.Sources)
	}
	return list
}
