package main

// This file does the work of protoc: it compiles the schema of a subject, and runs the three generators on it as plugins.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

// A plugin is a generator with its options.
type plugin struct {
	name    string
	folder  string // for its code, relative to the module
	options []string
}

// generate writes the code of a subject into the module. schema is the folder of its file.
func generate(ctx context.Context, module, schema string, s subject) error {
	resolver := protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{schema}})
	compiled, err := (&protocompile.Compiler{Resolver: resolver}).Compile(ctx, s.file)
	if err != nil {
		return err
	}
	files := appendWithImports(nil, compiled[0])

	vtOptions := []string{"features=size+marshal+unmarshal+pool"}
	for _, message := range s.pooled {
		vtOptions = append(vtOptions, "pool="+s.GooglePackage()+"."+message)
	}
	for _, p := range []plugin{
		{"protoc-gen-hearsay", s.hearsayFolder(), []string{"tests=false"}},
		{"protoc-gen-go", s.googleFolder(), nil},
		{"protoc-gen-go-vtproto", s.googleFolder(), vtOptions},
	} {
		if err := p.run(ctx, module, files); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// appendWithImports adds a file after all that it imports, unless the list has it.
func appendWithImports(files []*descriptorpb.FileDescriptorProto, file protoreflect.FileDescriptor) []*descriptorpb.FileDescriptorProto {
	if slices.ContainsFunc(files, func(f *descriptorpb.FileDescriptorProto) bool { return f.GetName() == file.Path() }) {
		return files
	}
	for i := range file.Imports().Len() {
		files = appendWithImports(files, file.Imports().Get(i).FileDescriptor)
	}
	return append(files, protoutil.ProtoFromFileDescriptor(file))
}

// request asks for the code of all files but protobuf's own, which each codec has in its library.
func (p plugin) request(files []*descriptorpb.FileDescriptorProto) *pluginpb.CodeGeneratorRequest {
	request := &pluginpb.CodeGeneratorRequest{ProtoFile: files}
	options := append([]string{"module=" + generatedModule}, p.options...)
	for _, file := range files {
		if name := file.GetName(); !strings.HasPrefix(name, "google/protobuf/") {
			request.FileToGenerate = append(request.FileToGenerate, name)
			options = append(options, "M"+name+"="+packageOf(p.folder, name)+";pb")
		}
	}
	request.Parameter = new(strings.Join(options, ","))
	return request
}

func (p plugin) run(ctx context.Context, module string, files []*descriptorpb.FileDescriptorProto) error {
	request, err := proto.Marshal(p.request(files))
	if err != nil {
		return err
	}
	command := exec.CommandContext(ctx, filepath.Join(module, "bin", p.name))
	command.Stdin, command.Stderr = bytes.NewReader(request), os.Stderr
	answer, err := command.Output()
	if err != nil {
		return err
	}
	response := new(pluginpb.CodeGeneratorResponse)
	if err := proto.Unmarshal(answer, response); err != nil {
		return err
	}
	if response.Error != nil {
		return errors.New(response.GetError())
	}
	for _, file := range response.GetFile() {
		if err := writeFile(filepath.Join(module, file.GetName()), []byte(file.GetContent())); err != nil {
			return err
		}
	}
	return nil
}
