package protoset

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

const descriptorPath = "google/protobuf/descriptor.proto"

// WellKnown are protobuf's files whose Go types are in package wire.
var WellKnown = map[string]bool{
	"google/protobuf/any.proto":        true,
	"google/protobuf/duration.proto":   true,
	"google/protobuf/empty.proto":      true,
	"google/protobuf/field_mask.proto": true,
	"google/protobuf/struct.proto":     true,
	"google/protobuf/timestamp.proto":  true,
	"google/protobuf/wrappers.proto":   true,
}

// Closure returns the files and all their imports. Each file follows its imports.
func Closure(files []protoreflect.FileDescriptor) []protoreflect.FileDescriptor {
	var all []protoreflect.FileDescriptor
	seen := map[string]bool{}
	var visit func(file protoreflect.FileDescriptor)
	visit = func(file protoreflect.FileDescriptor) {
		if seen[file.Path()] {
			return
		}
		seen[file.Path()] = true
		for i := range file.Imports().Len() {
			visit(file.Imports().Get(i).FileDescriptor)
		}
		all = append(all, file)
	}
	for _, file := range files {
		visit(file)
	}
	return all
}

// Encode returns a FileDescriptorSet of files and their imports, without comments. Each file follows its imports. It omits
// descriptor.proto and the well-known files, which every program that reads descriptors has.
//
// optionTypes returns the types of the options that a compiler may have given in parts in a file, or nil.
func Encode(files []protoreflect.FileDescriptor, optionTypes func(protoreflect.FileDescriptor) *protoregistry.Types) string {
	set := &descriptorpb.FileDescriptorSet{}
	for _, file := range Closure(files) {
		if !WellKnown[file.Path()] && file.Path() != descriptorPath {
			set.File = append(set.File, canonical(file, optionTypes(file)))
		}
	}
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(set)
	if err != nil {
		panic(fmt.Sprintf("BUG: descriptor of %d files: %v", len(files), err))
	}
	return string(raw)
}

// canonical returns a file without comments and with custom options sorted by number. Its
// encoding does not depend on the compiler.
func canonical(source protoreflect.FileDescriptor, optionTypes *protoregistry.Types) *descriptorpb.FileDescriptorProto {
	file := declarationOf(source)
	if optionTypes != nil {
		file = decodedAgain(file, optionTypes)
	}
	file = decodedAgain(file, new(protoregistry.Types)) // custom options become unknown fields
	file.SourceCodeInfo = nil
	sortUnknown(file.ProtoReflect())
	return file
}

// declarationOf returns a file as its compiler has it, if that offers it, as protocompile does. It must not be changed.
func declarationOf(file protoreflect.FileDescriptor) *descriptorpb.FileDescriptorProto {
	if imported, ok := file.(protoreflect.FileImport); ok {
		file = imported.FileDescriptor
	}
	if compiled, ok := file.(interface {
		FileDescriptorProto() *descriptorpb.FileDescriptorProto
	}); ok {
		return compiled.FileDescriptorProto()
	}
	return protodesc.ToFileDescriptorProto(file)
}

// decodedAgain returns a copy of a file, with the options that do not belong to types as unknown fields. If the
// others do not fit their types, the copy is exact.
func decodedAgain(file *descriptorpb.FileDescriptorProto, types *protoregistry.Types) *descriptorpb.FileDescriptorProto {
	again := new(descriptorpb.FileDescriptorProto)
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	if err != nil || (proto.UnmarshalOptions{Resolver: types}).Unmarshal(raw, again) != nil {
		return proto.CloneOf(file)
	}
	return again
}

// sortUnknown sorts the unknown fields of m and of its messages by number.
func sortUnknown(m protoreflect.Message) {
	var fields [][]byte
	for raw := m.GetUnknown(); len(raw) > 0; {
		_, _, n := protowire.ConsumeField(raw)
		fields = append(fields, raw[:n])
		raw = raw[n:]
	}
	slices.SortStableFunc(fields, func(a, b []byte) int {
		numberA, _, _ := protowire.ConsumeTag(a)
		numberB, _, _ := protowire.ConsumeTag(b)
		return cmp.Compare(numberA, numberB)
	})
	if len(fields) > 0 {
		m.SetUnknown(slices.Concat(fields...))
	}
	for field, v := range m.Range {
		switch {
		case field.IsList() && field.Message() != nil:
			for i := range v.List().Len() {
				sortUnknown(v.List().Get(i).Message())
			}
		case field.Message() != nil && !field.IsMap():
			sortUnknown(v.Message())
		}
	}
}
