package protoset

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// The descriptors that protoc-gen-go links into a program are less complete than those of a compiler. An import is only a
// placeholder if no Go package has registered a file under its path, and a message does not know its extensions. This file builds
// a whole set from them.

// EncodeLinked is Encode for a message of protoc-gen-go. The set also has the program's extensions of all messages that a value can
// contain, and descriptor.proto if that declares one of these messages.
func EncodeLinked(root protoreflect.MessageDescriptor) string {
	b := setBuilder{messages: map[protoreflect.FullName]bool{}, used: map[string]protoreflect.FileDescriptor{}, added: map[string]bool{}}
	b.useMessage(root)
	for _, path := range slices.Sorted(maps.Keys(b.used)) {
		b.addFile(b.used[path])
	}
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(&b.set)
	if err != nil {
		panic(fmt.Sprintf("BUG: descriptor of %s: %v", root.FullName(), err))
	}
	return string(raw)
}

// setBuilder is the state of one EncodeLinked.
type setBuilder struct {
	// messages has the names of the messages that a value can contain.
	messages map[protoreflect.FullName]bool
	// used has the files that declare those messages, their extensions and their enums, by path.
	used map[string]protoreflect.FileDescriptor
	// added has the paths that addFile has seen.
	added map[string]bool
	set   descriptorpb.FileDescriptorSet
}

func (b *setBuilder) useMessage(message protoreflect.MessageDescriptor) {
	if b.messages[message.FullName()] {
		return
	}
	b.messages[message.FullName()] = true
	b.useFileOf(message)
	fields := slices.Collect(all(message.Fields()))
	protoregistry.GlobalTypes.RangeExtensionsByMessage(message.FullName(), func(t protoreflect.ExtensionType) bool {
		fields = append(fields, t.TypeDescriptor())
		return true
	})
	for _, f := range fields {
		b.useFileOf(f)
		if f.Enum() != nil {
			b.useFileOf(f.Enum())
		}
		if f.Message() != nil {
			b.useMessage(f.Message())
		}
	}
}

func (b *setBuilder) useFileOf(d protoreflect.Descriptor) {
	if file := d.ParentFile(); file != nil { // a placeholder has none
		b.used[file.Path()] = file
	}
}

// addFile adds a file after those that it needs.
func (b *setBuilder) addFile(file protoreflect.FileDescriptor) {
	isOmitted := WellKnown[file.Path()] || file.Path() == descriptorPath && b.used[descriptorPath] == nil
	if isOmitted || b.added[file.Path()] {
		return
	}
	b.added[file.Path()] = true
	raw := protodesc.ToFileDescriptorProto(file)
	usesAnnotations := slices.Contains(raw.Dependency, annotationsPath) || slices.Contains(raw.OptionDependency, annotationsPath)
	if usesAnnotations {
		b.addAnnotations()
	}
	raw.Dependency, raw.PublicDependency, raw.OptionDependency = nil, nil, nil
	raw.Service, raw.SourceCodeInfo = nil, nil
	for _, needed := range neededBy(file) {
		b.addFile(needed)
		raw.Dependency = append(raw.Dependency, needed.Path())
	}
	b.set.File = append(b.set.File, raw)
}

// addAnnotations declares hearsay's options of fields, so that package descriptor finds them. The Go package of annotations.proto
// is not from protoc-gen-go, and so registers no file.
func (b *setBuilder) addAnnotations() {
	if own, err := protoregistry.GlobalFiles.FindFileByPath(annotationsPath); err == nil {
		b.addFile(own) // the program has generated a copy
	}
	if b.added[annotationsPath] {
		return
	}
	b.added[annotationsPath] = true
	b.addFile(descriptorpb.File_google_protobuf_descriptor_proto)
	b.set.File = append(b.set.File, &descriptorpb.FileDescriptorProto{
		Name:       new(annotationsPath),
		Package:    new("hearsay.v1"),
		Dependency: []string{descriptorPath},
		Extension: []*descriptorpb.FieldDescriptorProto{{
			Name:     new("field"),
			Extendee: new(".google.protobuf.FieldOptions"),
			Number:   new(int32(annotationsNumber)),
			Label:    descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
			Type:     descriptorpb.FieldDescriptorProto_TYPE_BYTES.Enum(),
		}},
	})
}

const (
	annotationsPath = "hearsay/v1/annotations.proto"
	// annotationsNumber is the number of the extensions in that file.
	annotationsNumber = 93617
)

// neededBy returns the imports of a file that the program has, and the files of the types that it refers to. Those differ from its
// imports if a file was compiled under another path. The result is sorted by path.
func neededBy(file protoreflect.FileDescriptor) []protoreflect.FileDescriptor {
	var needed []protoreflect.FileDescriptor
	for imported := range all(file.Imports()) {
		needed = append(needed, imported.FileDescriptor)
	}
	for _, f := range fieldsIn(file) {
		needed = append(needed, f.ContainingMessage().ParentFile())
		if f.Enum() != nil {
			needed = append(needed, f.Enum().ParentFile())
		}
		if f.Message() != nil {
			needed = append(needed, f.Message().ParentFile())
		}
	}
	needed = slices.DeleteFunc(needed, func(other protoreflect.FileDescriptor) bool {
		return other == nil || other.IsPlaceholder() || other.Path() == file.Path()
	})
	slices.SortFunc(needed, func(a, b protoreflect.FileDescriptor) int { return cmp.Compare(a.Path(), b.Path()) })
	return slices.CompactFunc(needed, func(a, b protoreflect.FileDescriptor) bool { return a.Path() == b.Path() })
}

// scope is a file or a message.
type scope interface {
	Messages() protoreflect.MessageDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// fieldsIn returns the extensions that a scope declares, and all fields and extensions within its messages.
func fieldsIn(s scope) []protoreflect.FieldDescriptor {
	fields := slices.Collect(all(s.Extensions()))
	for message := range all(s.Messages()) {
		fields = append(slices.AppendSeq(fields, all(message.Fields())), fieldsIn(message)...)
	}
	return fields
}

// all yields the elements of a list of descriptors.
func all[D any](list interface {
	Len() int
	Get(i int) D
}) iter.Seq[D] {
	return func(yield func(D) bool) {
		for i := range list.Len() {
			if !yield(list.Get(i)) {
				return
			}
		}
	}
}
