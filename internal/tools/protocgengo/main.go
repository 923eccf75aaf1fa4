// Protocgengo runs the generator of protoc-gen-go without protoc, for the messages of tests:
//
//	protocgengo FOLDER PACKAGE FILE...
//
// It reads the files from FOLDER, or else from hearsay's schema, and writes their code into the current folder, whose import path
// is PACKAGE.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/bufbuild/protocompile"
	gengo "google.golang.org/protobuf/cmd/protoc-gen-go/internal_gengo"
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
	"github.com/hearsay-gossip/hearsay/schema"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: protocgengo FOLDER PACKAGE FILE...")
		os.Exit(2)
	}
	request, err := compile(os.DirFS(os.Args[1]), os.Args[2], os.Args[3:])
	if err == nil {
		err = generate(request)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "protocgengo:", err)
		os.Exit(1)
	}
}

// Package protocompile knows no edition after 2023. So a file of 2024 is compiled as one of 2023, and cannot use the new keywords.
var edition2023, edition2024 = []byte(`edition = "2023";`), []byte(`edition = "2024";`)

// compile returns the request that protoc would send.
func compile(folder fs.FS, goPackage string, names []string) (*pluginpb.CodeGeneratorRequest, error) {
	read := func(name string) ([]byte, error) {
		if text, err := fs.ReadFile(folder, name); err == nil {
			return text, nil
		}
		return schema.FS.ReadFile(name)
	}
	open := func(name string) (io.ReadCloser, error) {
		text, err := read(name)
		return io.NopCloser(bytes.NewReader(bytes.Replace(text, edition2024, edition2023, 1))), err
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: open})}
	compiled, err := compiler.Compile(context.Background(), names...)
	if err != nil {
		return nil, err
	}
	var files []protoreflect.FileDescriptor
	for _, file := range compiled {
		files = append(files, file)
	}
	request := &pluginpb.CodeGeneratorRequest{FileToGenerate: names}
	for _, file := range protoset.Closure(files) {
		raw := protodesc.ToFileDescriptorProto(file)
		if slices.Contains(names, file.Path()) {
			if raw.Options == nil {
				raw.Options = &descriptorpb.FileOptions{}
			}
			raw.Options.GoPackage = &goPackage
		}
		if text, _ := read(file.Path()); bytes.Contains(text, edition2024) { // the standard imports have no text
			raw.Edition = descriptorpb.Edition_EDITION_2024.Enum()
		}
		request.ProtoFile = append(request.ProtoFile, raw)
	}
	return request, nil
}

func generate(request *pluginpb.CodeGeneratorRequest) error {
	plugin, err := protogen.Options{}.New(request)
	if err != nil {
		return err
	}
	for _, file := range plugin.Files {
		if file.Generate {
			gengo.GenerateFile(plugin, file)
		}
	}
	response := plugin.Response()
	if response.Error != nil {
		return errors.New(response.GetError())
	}
	for _, file := range response.File {
		if err := os.WriteFile(path.Base(file.GetName()), []byte(file.GetContent()), 0o666); err != nil {
			return err
		}
	}
	return nil
}
