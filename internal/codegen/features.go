package codegen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// The parts of the messages for files that are neither proto3 nor edition 2023.
const (
	syntaxAdvice = `write syntax = "proto3"; at the top`
	// adapterAdvice needs no change of the file, which may be a public standard.
	adapterAdvice       = "move the file out of the schema, generate it with protoc-gen-go, and use its types " + adapterUse
	adapterUse          = "in maps, topics and calls with package hearsayproto"
	laterEditionRefused = `edition %q is not supported: ` + adapterAdvice + `; or write edition = "2023"; if it needs nothing newer`
)

func (ps *Problems) refuseProto2(file protoreflect.FileDescriptor) {
	syntax := protoreflect.SourcePath{12} // a field of FileDescriptorProto
	refusal := "proto2 is not supported"
	if file.SourceLocations().ByPath(syntax).Path == nil {
		refusal = "a file without a syntax line is proto2, which is not supported"
	}
	lacking := lackingInProto3(protoutil.ProtoFromFileDescriptor(file))
	if slices.ContainsFunc(fieldsIn(file), hasImportedProto2Type) {
		lacking = append(lacking, "types of other proto2 files")
	}
	if len(lacking) == 0 {
		ps.atPath(file, syntax, fmt.Sprintf("%s: %s; or %s", refusal, syntaxAdvice, adapterAdvice))
		return
	}
	ps.atPath(file, syntax, fmt.Sprintf("%s, and proto3 lacks the file's %s: %s", refusal, strings.Join(lacking, ", "), adapterAdvice))
}

func hasImportedProto2Type(d protoreflect.FieldDescriptor) bool {
	t := namedType(d)
	return t != nil && t.ParentFile().Syntax() == protoreflect.Proto2 && t.ParentFile().Path() != d.ParentFile().Path()
}

// lackingInProto3 names what keeps a proto2 file, which need not be linked, from becoming proto3.
func lackingInProto3(file *descriptorpb.FileDescriptorProto) (lacking []string) {
	note := func(feature string, isUsed bool) {
		if isUsed && !slices.Contains(lacking, feature) {
			lacking = append(lacking, feature)
		}
	}
	var visit func(m *descriptorpb.DescriptorProto)
	visit = func(m *descriptorpb.DescriptorProto) {
		for _, f := range m.GetField() {
			note("required fields", f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED)
			note("groups", f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP)
			note("default values", f.DefaultValue != nil || slices.ContainsFunc(f.GetOptions().GetUninterpretedOption(), isDefaultOption))
		}
		note("extensions", len(m.GetExtensionRange()) > 0)
		for _, f := range m.GetExtension() {
			note("extensions", !strings.Contains(f.GetExtendee(), "google.protobuf."))
		}
		for _, e := range m.GetEnumType() {
			note("enums that do not begin with 0", len(e.GetValue()) > 0 && e.GetValue()[0].GetNumber() != 0)
		}
		for _, nested := range m.GetNestedType() {
			visit(nested)
		}
	}
	visit(&descriptorpb.DescriptorProto{NestedType: file.GetMessageType(), EnumType: file.GetEnumType(), Extension: file.GetExtension()})
	return lacking
}

func isDefaultOption(option *descriptorpb.UninterpretedOption) bool {
	return len(option.GetName()) == 1 && option.GetName()[0].GetNamePart() == "default"
}

// checkFeatures adds a problem for all that an edition can express and proto3 cannot, and for fields whose
// types have no Go code.
func (b *builder) checkFeatures(file protoreflect.FileDescriptor) {
	// Only protoc and buf can read a later edition.
	if edition := protoutil.ProtoFromFileDescriptor(file).GetEdition(); edition > descriptorpb.Edition_EDITION_2023 {
		at := protoreflect.SourcePath{14} // a field of FileDescriptorProto
		b.problems.atPath(file, at, fmt.Sprintf(laterEditionRefused, strings.TrimPrefix(edition.String(), "EDITION_")))
		return
	}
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
		return fmt.Sprintf("type %s is proto2, which is not supported: declare your own type, use bytes for an encoded message, "+
			"or generate both files with protoc-gen-go and use their types %s", t.FullName(), adapterUse)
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
