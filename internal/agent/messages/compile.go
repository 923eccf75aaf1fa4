package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
	"github.com/hearsay-gossip/hearsay/schema"
)

// maxFileBytes is the size of the largest .proto file, as for hearsay-gen.
const maxFileBytes = 4 << 20

// problems are the errors of the compiler. Each begins with its file and line.
type problems []reporter.ErrorWithPos

func (p problems) Error() string { return p.in(".").Error() }

// in returns the error for the files of a folder.
func (p problems) in(dir string) error {
	return errors.New(errortext.Lines(len(p), func(i int) string { return dir + string(filepath.Separator) + p[i].Error() }))
}

// compile reads the .proto files of a folder. Those of protobuf and hearsay are built in, so it ignores copies of them.
func compile(folder fs.FS) (files []protoreflect.FileDescriptor, err error) {
	names, err := protoFiles(folder)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex // the compiler can still report after it has returned
	var found problems
	compiler := protocompile.Compiler{
		MaxParallelism: 1,
		Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: func(name string) (io.ReadCloser, error) {
			if isBuiltIn(name) {
				return schema.FS.Open(name)
			}
			return folder.Open(name)
		}}),
		Reporter: reporter.NewReporter(func(problem reporter.ErrorWithPos) error {
			mu.Lock()
			defer mu.Unlock()
			found = append(found, problem)
			return nil
		}, nil),
	}
	linked, err := compiler.Compile(context.Background(), names...)
	mu.Lock()
	defer mu.Unlock()
	if len(found) > 0 {
		return nil, slices.Clone(found)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: give the directory that import paths are relative to; it must contain all imported files", err)
	}
	for _, file := range linked {
		files = append(files, file)
	}
	return files, err
}

func isBuiltIn(name string) bool {
	_, err := fs.Stat(schema.FS, name)
	return err == nil || strings.HasPrefix(name, "google/protobuf/")
}

// protoFiles lists the files to compile, without the side files of editors and of macOS.
func protoFiles(folder fs.FS) (names []string, err error) {
	err = fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && entry.Name()[0] != '.' && path.Ext(name) == ".proto" && !isBuiltIn(name) {
			names = append(names, name)
		}
		return err
	})
	if err == nil && len(names) == 0 {
		err = errors.New("there is no .proto file: give the directory that contains the schema")
	}
	return names, err
}

// rpcsOf returns the rpcs of all services, by the names with which members call them.
func rpcsOf(files []protoreflect.FileDescriptor) map[string]protoreflect.MethodDescriptor {
	all := make(map[string]protoreflect.MethodDescriptor)
	for _, file := range files {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for k := range service.Methods().Len() {
				rpc := service.Methods().Get(k)
				all[fmt.Sprintf("%s/%s", service.FullName(), rpc.Name())] = rpc
			}
		}
	}
	return all
}

// descriptorSet returns the schema of a message as its generated type does: the files in its folder, with their imports.
func descriptorSet(files []protoreflect.FileDescriptor, message protoreflect.MessageDescriptor) string {
	own := message.ParentFile().Path()
	if protoset.WellKnown[own] {
		return ""
	}
	beside := slices.DeleteFunc(protoset.Closure(files), func(file protoreflect.FileDescriptor) bool { return path.Dir(file.Path()) != path.Dir(own) })
	return protoset.Encode(beside, func(protoreflect.FileDescriptor) *protoregistry.Types { return nil })
}
