// Package descriptor decodes the descriptors in generated code for protobuf's reflection.
package descriptor

import (
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	// These imports register the well-known files. Generated descriptors omit them.
	_ "google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/emptypb"
	_ "google.golang.org/protobuf/types/known/fieldmaskpb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"
)

// Message is implemented by all generated messages.
type Message interface {
	// ProtoDescriptor returns an encoded FileDescriptorSet and the full name of the
	// message.
	ProtoDescriptor() (set, name string)
}

// registries caches decoded descriptor sets by their encoding.
var registries sync.Map // string → *protoregistry.Files

// described caches the last result of WithTypes for each name. Without it, each call would hash a whole descriptor set.
var described sync.Map // string → *description

type description struct {
	// set tells messages of the same name apart. Comparing it costs nothing if it is the same constant.
	set     string
	message protoreflect.MessageDescriptor
	types   Types
}

// Of returns the descriptor of a generated message.
func Of(m Message) (protoreflect.MessageDescriptor, error) {
	found, _, err := WithTypes(m)
	return found, err
}

// Types resolves the message types in a google.protobuf.Any.
type Types interface {
	protoregistry.MessageTypeResolver
	protoregistry.ExtensionTypeResolver
}

// WithTypes returns the descriptor of a generated message, and the types to which its
// schema can refer: the types of the schema and its imports, and the well-known types.
func WithTypes(m Message) (protoreflect.MessageDescriptor, Types, error) {
	set, name := m.ProtoDescriptor()
	if cached, ok := described.Load(name); ok {
		if d := cached.(*description); d.set == set {
			return d.message, d.types, nil
		}
	}
	files, err := registry(set)
	if err != nil {
		return nil, nil, fmt.Errorf("descriptor of %s: %w", name, err)
	}
	found, err := resolver{files}.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return nil, nil, fmt.Errorf("descriptor of %s: %w", name, err)
	}
	message, ok := found.(protoreflect.MessageDescriptor)
	if !ok {
		return nil, nil, fmt.Errorf("descriptor of %s: not a message", name)
	}
	d := &description{set, message, types{dynamicpb.NewTypes(files)}}
	described.Store(name, d)
	return d.message, d.types, nil
}

// find searches with own, and with global if that finds nothing.
func find[K, V any](key K, own, global func(K) (V, error)) (V, error) {
	found, err := own(key)
	if errors.Is(err, protoregistry.NotFound) {
		return global(key)
	}
	return found, err
}

// types searches a schema first, and then the types that are linked into the program.
type types struct{ *dynamicpb.Types }

func (t types) FindMessageByName(name protoreflect.FullName) (protoreflect.MessageType, error) {
	return find(name, t.Types.FindMessageByName, protoregistry.GlobalTypes.FindMessageByName)
}

func (t types) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	return find(url, t.Types.FindMessageByURL, protoregistry.GlobalTypes.FindMessageByURL)
}

func registry(set string) (*protoregistry.Files, error) {
	if files, ok := registries.Load(set); ok {
		return files.(*protoregistry.Files), nil
	}
	var decoded descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal([]byte(set), &decoded); err != nil {
		return nil, err
	}
	files := new(protoregistry.Files)
	for _, raw := range decoded.GetFile() {
		file, err := protodesc.NewFile(raw, resolver{files})
		if err != nil {
			return nil, err
		}
		if err := files.RegisterFile(file); err != nil {
			return nil, err
		}
	}
	registries.Store(set, files)
	return files, nil
}

// resolver searches a descriptor set first, and then the files that are linked into the
// program. Generated descriptors omit the files of protobuf.
type resolver struct{ files *protoregistry.Files }

func (r resolver) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	return find(path, r.files.FindFileByPath, protoregistry.GlobalFiles.FindFileByPath)
}

func (r resolver) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	return find(name, r.files.FindDescriptorByName, protoregistry.GlobalFiles.FindDescriptorByName)
}
