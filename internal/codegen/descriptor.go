package codegen

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// descriptorFile is the name of the file with a package's descriptor, without the ending.
const descriptorFile = "descriptor"

// descriptorSet returns an encoded FileDescriptorSet of the named files and their imports,
// without comments. Each file follows its imports. It omits descriptor.proto and the well-known files,
// which every program that reads descriptors has.
func descriptorSet(files []protoreflect.FileDescriptor, names []string) string {
	set := &descriptorpb.FileDescriptorSet{}
	named := slices.DeleteFunc(slices.Clone(files), func(file protoreflect.FileDescriptor) bool { return !slices.Contains(names, file.Path()) })
	for _, file := range closure(named) {
		if !wellKnown[file.Path()] && file.Path() != descriptorpb.File_google_protobuf_descriptor_proto.Path() {
			set.File = append(set.File, canonical(file))
		}
	}
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(set)
	if err != nil {
		panic(fmt.Sprintf("BUG: descriptor of %v: %v", names, err))
	}
	return string(raw)
}

// canonical returns a file without comments and with custom options sorted by number. Its
// encoding does not depend on the compiler.
func canonical(source protoreflect.FileDescriptor) *descriptorpb.FileDescriptorProto {
	file := protoutil.ProtoFromFileDescriptor(source)
	if sees(source, annotationsFile) { // protoc can send a message of options in parts
		file = decodedAgain(file, optionTypes()[annotationsFile])
	}
	file = decodedAgain(file, new(protoregistry.Types)) // custom options become unknown fields
	file.SourceCodeInfo = nil
	sortUnknown(file.ProtoReflect())
	return file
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
			for element := range each(v.List()) {
				sortUnknown(element.Message())
			}
		case field.Message() != nil && !field.IsMap():
			sortUnknown(v.Message())
		}
	}
}
