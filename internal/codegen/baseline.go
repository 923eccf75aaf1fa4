package codegen

import (
	"errors"
	"go/scanner"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
)

// maxDescriptorBytes is the largest size of a generated file with a descriptor that is read as a baseline.
const maxDescriptorBytes = 64 << 20

// baselinePackage is a Go package that was generated from an earlier version of a schema.
type baselinePackage struct {
	dir string
	// sources are the .proto files of the package, linked to their imports of that time.
	sources []protoreflect.FileDescriptor
	// err says why the sources are unknown.
	err error
}

func sourcesOf(packages []baselinePackage) (sources []protoreflect.FileDescriptor) {
	for _, pkg := range packages {
		sources = append(sources, pkg.sources...)
	}
	return sources
}

// findOutput returns the output folder of a plugin that runs in the folder start. Code belongs where its import path leads,
// in a module around or below start. If that gives no answer, it returns start, below which the code may be anywhere.
func findOutput(start string, model *Model) string {
	for _, pkg := range model.Packages {
		root, isMirrored := strings.CutSuffix(pkg.Path, "/"+pkg.Dir)
		if !isMirrored && pkg.Dir != "." {
			continue
		}
		if folder := findFolder(start, root); folder != "" {
			return folder
		}
	}
	return start
}

// findFolder returns the folder with an import path, which need not exist, or "". It tries each end of the path in start and above.
func findFolder(start, importPath string) string {
	absolute, _ := filepath.Abs(start) // without it, only start is tried
	parts := strings.Split(importPath, "/")
	for range strings.Count(absolute, string(filepath.Separator)) + 1 {
		for i := range len(parts) + 1 {
			if folder := filepath.Join(start, filepath.Join(parts[i:]...)); FolderPath(folder) == importPath {
				return folder
			}
		}
		start = filepath.Join(start, "..")
	}
	return ""
}

// readBaseline returns the generated packages in fsys. Those in the folders of the model come first.
func readBaseline(fsys fs.FS, model *Model) []baselinePackage {
	var dirs []string
	for _, pkg := range model.Packages {
		dirs = append(dirs, pkg.Dir)
	}
	// The output folder can be a whole module, with folders that are unreadable and none of our business.
	_ = fs.WalkDir(fsys, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
		case entry.IsDir() && (entry.Name()[0] == '.' || entry.Name() == "testdata" || name == "vendor"):
			return fs.SkipDir
		case entry.Name() == descriptorFile+codeEnding && !slices.Contains(dirs, path.Dir(name)):
			dirs = append(dirs, path.Dir(name))
		}
		return nil
	})
	var packages []baselinePackage
	for _, dir := range dirs {
		pkg := readPackage(fsys, dir)
		if !errors.Is(pkg.err, fs.ErrNotExist) {
			packages = append(packages, pkg)
		}
	}
	return packages
}

// readPackage reads the file of emitDescriptor in a folder.
func readPackage(fsys fs.FS, dir string) baselinePackage {
	code, err := fs.ReadFile(fsys, path.Join(dir, descriptorFile+codeEnding))
	if err != nil {
		return baselinePackage{dir: dir, err: err}
	}
	sources, err := sourcesIn(code)
	return baselinePackage{dir: dir, sources: sources, err: err}
}

var errNoDescriptor = errors.New("it is not as the generator wrote it")

// sourcesIn returns the .proto files from which a file of emitDescriptor was generated.
func sourcesIn(code []byte) ([]protoreflect.FileDescriptor, error) {
	encoded, ok := descriptorIn(code)
	set := new(descriptorpb.FileDescriptorSet)
	if !ok || proto.Unmarshal(encoded, set) != nil {
		return nil, errNoDescriptor
	}
	files, err := linkSet(set)
	if err != nil {
		return nil, err
	}
	_, names, _ := strings.Cut(string(code), headerStart+" from ")
	names, _, _ = strings.Cut(names, headerEnd)
	sources := slices.DeleteFunc(files, func(file protoreflect.FileDescriptor) bool {
		return !strings.Contains(", "+names+", ", ", "+file.Path()+", ")
	})
	if len(sources) == 0 {
		return nil, errNoDescriptor
	}
	return sources, nil
}

// descriptorIn returns the value of the constant descriptorConst in Go code, which is a sum of string literals.
func descriptorIn(code []byte) (encoded []byte, ok bool) {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(code)), code, nil, 0)
	for _, kind, text := tokens.Scan(); text != descriptorConst; _, kind, text = tokens.Scan() {
		if kind == token.EOF {
			return nil, false
		}
	}
	_, operator, _ := tokens.Scan()
	for operator == token.ASSIGN || operator == token.ADD {
		_, _, literal := tokens.Scan()
		part, err := strconv.Unquote(literal)
		if err != nil {
			return nil, false
		}
		encoded = append(encoded, part...)
		_, operator, _ = tokens.Scan()
	}
	return encoded, operator == token.SEMICOLON
}

// linkSet links a result of protoset.Encode, with the files of protobuf that it omits.
func linkSet(set *descriptorpb.FileDescriptorSet) ([]protoreflect.FileDescriptor, error) {
	registry := new(protoregistry.Files)
	for file := range protoregistry.GlobalFiles.RangeFiles {
		if protoset.WellKnown[file.Path()] || file == descriptorpb.File_google_protobuf_descriptor_proto {
			if err := registry.RegisterFile(file); err != nil {
				return nil, err
			}
		}
	}
	var files []protoreflect.FileDescriptor
	for _, raw := range set.GetFile() {
		file, err := protodesc.NewFile(raw, registry)
		if err == nil {
			err = registry.RegisterFile(file)
		}
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
