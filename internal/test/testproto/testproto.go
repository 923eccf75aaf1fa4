package testproto

import (
	"io"
	"io/fs"
	"testing"
	"testing/fstest"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
	"github.com/hearsay-gossip/hearsay/schema"
)

// Compile returns a file of a folder, and its FileDescriptorSet as generated code has it.
func Compile(t testing.TB, folder fs.FS, name string) (protoreflect.FileDescriptor, string) {
	t.Helper()
	open := func(path string) (io.ReadCloser, error) {
		if file, err := schema.FS.Open(path); err == nil {
			return file, nil
		}
		return folder.Open(path)
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: open})}
	files, err := compiler.Compile(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return files[0], protoset.Encode([]protoreflect.FileDescriptor{files[0]}, func(protoreflect.FileDescriptor) *protoregistry.Types { return nil })
}

// ControlName is the message of Control.
const ControlName = "app.v1.Control"

// Control returns what ProtoDescriptor would for a message with some fields and nested types.
func Control(t testing.TB, body string) (set, name string) {
	t.Helper()
	text := `syntax = "proto3"; package app.v1; import "google/protobuf/timestamp.proto"; import "hearsay/v1/annotations.proto";
		message Control {` + body + `}`
	_, set = Compile(t, fstest.MapFS{"control.proto": {Data: []byte(text)}}, "control.proto")
	return set, ControlName
}
