package messagejson

import (
	"fmt"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
)

// Schema converts the values of package dynamic. It is safe for concurrent use.
type Schema struct {
	*dynamic.Schema
	// types links the schema at the first conversion.
	types func() (*dynamicpb.Types, error)
	// linked caches the results of message.
	linked sync.Map // string → *linkedType
}

// Parse is dynamic.Parse for a schema whose values need JSON.
func Parse(set string) (*Schema, error) {
	schema, err := dynamic.Parse(set)
	if err != nil {
		return nil, err
	}
	return &Schema{Schema: schema, types: sync.OnceValues(func() (*dynamicpb.Types, error) {
		types, err := link(set)
		if err != nil {
			return nil, fmt.Errorf("the schema is invalid: %w", err)
		}
		return types, nil
	})}, nil
}

// linkedType is a type of messages in the forms of the protobuf module.
type linkedType struct {
	descriptor protoreflect.MessageDescriptor
	// types has those to which a message can refer.
	types *dynamicpb.Types
	// requiresNothing is set if no message can lack a required field. A conversion then need not search for one.
	requiresNothing bool
}

// message returns the type with a full name.
func (s *Schema) message(name string) (*linkedType, error) {
	if t, ok := s.linked.Load(name); ok {
		return t.(*linkedType), nil
	}
	types, err := s.types()
	if err != nil {
		return nil, err
	}
	found, err := types.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, fmt.Errorf("the schema has no message %.200q", name)
	}
	t := &linkedType{found.Descriptor(), types, requiresNothing(found.Descriptor())}
	s.linked.Store(name, t)
	return t, nil
}

// requiresNothing reports whether a message and all within it have neither required fields nor extensions, which could have some.
func requiresNothing(root protoreflect.MessageDescriptor) bool {
	isFound := map[protoreflect.MessageDescriptor]bool{root: true}
	for queue := []protoreflect.MessageDescriptor{root}; len(queue) > 0; queue = queue[1:] {
		d := queue[0]
		if d.RequiredNumbers().Len() > 0 || d.ExtensionRanges().Len() > 0 {
			return false
		}
		for i := range d.Fields().Len() {
			if inner := d.Fields().Get(i).Message(); inner != nil && !isFound[inner] {
				isFound[inner] = true
				queue = append(queue, inner)
			}
		}
	}
	return true
}

func (s *Schema) marshal(st style, name string, encoded []byte) ([]byte, error) {
	t, err := s.message(name)
	if err != nil {
		return nil, err
	}
	return marshal(t, st, encoded)
}

// example returns the JSON of an empty message. A required field is null in it.
func (s *Schema) example(st style, name string) ([]byte, error) {
	t, err := s.message(name)
	if err != nil {
		return nil, err
	}
	return toJSON(t.types, st, dynamicpb.NewMessage(t.descriptor))
}

func (s *Schema) unmarshal(st style, name string, text []byte, maxBytes int) ([]byte, error) {
	t, err := s.message(name)
	if err != nil {
		return nil, err
	}
	return unmarshal(t, st, text, maxBytes)
}
