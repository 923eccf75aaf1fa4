package messages

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// builtIn are the files that descriptions omit. A description cannot define their types again: package protojson
// recognizes them by name, and panics if they have other fields.
var builtIn = []protoreflect.FileDescriptor{
	anypb.File_google_protobuf_any_proto,
	descriptorpb.File_google_protobuf_descriptor_proto,
	durationpb.File_google_protobuf_duration_proto,
	emptypb.File_google_protobuf_empty_proto,
	fieldmaskpb.File_google_protobuf_field_mask_proto,
	structpb.File_google_protobuf_struct_proto,
	timestamppb.File_google_protobuf_timestamp_proto,
	wrapperspb.File_google_protobuf_wrappers_proto,
}

// maxNameBytes limits the sum of the full names in a schema, each of which repeats the names around it.
const maxNameBytes = 32 << 20

// linked is a message with the types to which it can refer.
type linked struct {
	message protoreflect.MessageDescriptor
	*dynamicpb.Types
}

// link decodes a schema, and finds a message in it.
func link(set, name string) (*linked, error) {
	files, err := filesOf(set)
	if err != nil {
		return nil, fmt.Errorf("the schema of %s is invalid: %w", name, plain(err))
	}
	found, _ := files.FindDescriptorByName(protoreflect.FullName(name))
	message, ok := found.(protoreflect.MessageDescriptor)
	if !ok {
		return nil, fmt.Errorf("the schema has no message %s", name)
	}
	return &linked{message, dynamicpb.NewTypes(files)}, nil
}

func filesOf(set string) (*protoregistry.Files, error) {
	var decoded descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal([]byte(set), &decoded); err != nil {
		return nil, err
	}
	if nameBytes(decoded.ProtoReflect(), 0) > maxNameBytes {
		return nil, errors.New("its names are too long")
	}
	files := new(protoregistry.Files)
	for _, file := range builtIn {
		_ = files.RegisterFile(file) // they differ
	}
	for _, raw := range decoded.GetFile() {
		if _, err := files.FindFileByPath(raw.GetName()); err == nil {
			continue
		}
		file, err := protodesc.NewFile(raw, files)
		if err == nil {
			err = files.RegisterFile(file)
		}
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// nameBytes returns an upper limit for the length of all full names in a part of a schema.
func nameBytes(part protoreflect.Message, prefix int64) int64 {
	for _, name := range []protoreflect.Name{"package", "name"} {
		if f := part.Descriptor().Fields().ByName(name); f != nil && f.Kind() == protoreflect.StringKind {
			prefix += int64(len(part.Get(f).String()) + 1)
		}
	}
	sum := prefix
	for f, v := range part.Range {
		for i := 0; f.IsList() && f.Message() != nil && i < v.List().Len(); i++ {
			sum += nameBytes(v.List().Get(i).Message(), prefix)
		}
	}
	return sum
}
