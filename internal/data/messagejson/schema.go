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
}

// Parse is dynamic.Parse for a schema whose values need JSON.
func Parse(set string) (*Schema, error) {
	schema, err := dynamic.Parse(set)
	if err != nil {
		return nil, err
	}
	return &Schema{schema, sync.OnceValues(func() (*dynamicpb.Types, error) {
		types, err := link(set)
		if err != nil {
			return nil, fmt.Errorf("the schema is invalid: %w", err)
		}
		return types, nil
	})}, nil
}

// message returns the descriptor of a message, and the types to which it can refer.
func (s *Schema) message(name string) (*dynamicpb.Types, protoreflect.MessageDescriptor, error) {
	types, err := s.types()
	if err != nil {
		return nil, nil, err
	}
	found, err := types.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, nil, fmt.Errorf("the schema has no message %.200q", name)
	}
	return types, found.Descriptor(), nil
}

func (s *Schema) marshal(st style, name string, encoded []byte) ([]byte, error) {
	types, d, err := s.message(name)
	if err != nil {
		return nil, err
	}
	return marshal(types, st, d, encoded)
}

// example returns the JSON of an empty message. A required field is null in it.
func (s *Schema) example(st style, name string) ([]byte, error) {
	types, d, err := s.message(name)
	if err != nil {
		return nil, err
	}
	return toJSON(types, st, dynamicpb.NewMessage(d))
}

func (s *Schema) unmarshal(st style, name string, text []byte, maxBytes int) ([]byte, error) {
	types, d, err := s.message(name)
	if err != nil {
		return nil, err
	}
	return unmarshal(types, st, d, text, maxBytes)
}
