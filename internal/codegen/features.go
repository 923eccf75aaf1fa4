package codegen

import (
	"fmt"

	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// The messages for files that are not proto3.
const (
	noSyntaxRefused = "a file without a syntax line is proto2, which is not supported: " + syntaxAdvice
	proto2Refused   = "proto2 is not supported: " + syntaxAdvice
	syntaxAdvice    = `write syntax = "proto3"; at the top`
)

func (ps *Problems) refuseProto2(file protoreflect.FileDescriptor) {
	syntax := protoreflect.SourcePath{12} // a field of FileDescriptorProto
	if file.SourceLocations().ByPath(syntax).Path == nil {
		ps.atPath(file, syntax, noSyntaxRefused)
		return
	}
	ps.atPath(file, syntax, proto2Refused)
}

// checkFeatures adds a problem for all that an edition can express and proto3 cannot, and for fields whose
// types have no Go code.
func (b *builder) checkFeatures(file protoreflect.FileDescriptor) {
	for _, d := range extensionsIn(file) {
		if !isOption(d) {
			b.problems.at(d, "extension %s: only options can be extensions: declare the field in %s", d.FullName(), d.ContainingMessage().FullName())
		}
	}
	for _, d := range fieldsIn(file) {
		if reason := unsupported(d); reason != "" {
			b.problems.at(d, "field %s: %s", d.FullName(), reason)
		}
	}
}

// unsupported returns why there is no code for a field, with the remedy, or "".
func unsupported(d protoreflect.FieldDescriptor) string {
	t := namedType(d)
	enum, isEnum := t.(protoreflect.EnumDescriptor)
	switch {
	case t != nil && unsupportedType(t) != "":
		return unsupportedType(t)
	case isEnum && enum.IsClosed():
		return fmt.Sprintf("closed enums are not supported: write option features.enum_type = OPEN; in %s", t.FullName())
	case d.Cardinality() == protoreflect.Required:
		return "required fields are not supported: write features.field_presence = EXPLICIT"
	case d.Kind() == protoreflect.GroupKind:
		return "groups are not supported: write features.message_encoding = LENGTH_PREFIXED"
	case d.HasDefault():
		return "default values are not supported: remove the option default"
	case skipsUTF8(d) || d.IsMap() && (skipsUTF8(d.MapKey()) || skipsUTF8(d.MapValue())):
		return "strings must be UTF-8: write features.utf8_validation = VERIFY, or use bytes"
	}
	return ""
}

// unsupportedType returns why there is no code for a message or an enum, with the remedy, or "".
func unsupportedType(t protoreflect.Descriptor) string {
	message, isMessage := t.(protoreflect.MessageDescriptor)
	switch {
	case isOptionsFile(t.ParentFile().Path()):
		return fmt.Sprintf("type %s belongs to an option and has no Go code: declare your own type", t.FullName())
	case t.ParentFile().Syntax() == protoreflect.Proto2:
		return fmt.Sprintf("type %s is proto2, which is not supported: declare your own type, or use bytes for an encoded message", t.FullName())
	case isMessage && message.IsMapEntry():
		return fmt.Sprintf("type %s is the entry of a map and has no Go code: declare your own type", t.FullName())
	}
	return ""
}

func skipsUTF8(d protoreflect.FieldDescriptor) bool {
	if d.Kind() != protoreflect.StringKind || d.Syntax() != protoreflect.Editions {
		return false
	}
	value, err := protoutil.ResolveFeature(d, new(descriptorpb.FeatureSet).ProtoReflect().Descriptor().Fields().ByName("utf8_validation"))
	return err == nil && value.Enum() == descriptorpb.FeatureSet_NONE.Number()
}
