package decoding

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/hearsay-gossip/hearsay/wire"
)

// Encoders accept every value, but decoders do not. This file lets a writer refuse a value that its readers would refuse. It runs
// their decoder, so the two cannot disagree.

// A message keeps the largest values that it has ever decoded, so a Checker drops it after this many bytes of input.
const maxReuseBytes = 2 << 20

// Checker checks the encoded messages of one type. It is safe for concurrent use.
type Checker struct {
	empty func() Message
	// isGenerated is true if a message keeps none of its input, and can be reused.
	isGenerated bool
	// unused has values of type *scratch. Decoding into them allocates only the strings that differ from the last time.
	unused sync.Pool
}

// scratch is a message whose content nobody reads.
type scratch struct {
	Message
	// decoded is the number of bytes that it has decoded so far.
	decoded int
	budget  wire.Budget
}

// Unmarshal reuses the memory of a message that can do so.
func (s *scratch) Unmarshal(b []byte) error {
	m, ok := s.Message.(interface {
		UnmarshalWithin(b []byte, budget *wire.Budget) error
	})
	if !ok {
		return s.Message.Unmarshal(b)
	}
	_, err := within(m.UnmarshalWithin, b, &s.budget)
	return err
}

// NewChecker returns the checker for messages of type T.
func NewChecker[T any, Pointer interface {
	*T
	Message
}]() *Checker {
	return &Checker{empty: func() Message { return Pointer(new(T)) }, isGenerated: IsGenerated[T]()}
}

// IsGenerated reports whether T is a message of hearsay's generator. A type that embeds one is not, because it can replace
// its methods.
func IsGenerated[T any]() bool {
	if t := reflect.TypeFor[T](); t.Kind() == reflect.Struct {
		for i := range t.NumField() {
			if t.Field(i).Anonymous {
				return false
			}
		}
	}
	_, ok := any((*T)(nil)).(generated)
	return ok
}

// Check returns an error if Unmarshal refuses an encoded message. The error names the type, and matches that of the decoder.
// Check neither keeps nor changes encoded.
func (c *Checker) Check(encoded []byte) error {
	if !c.isGenerated {
		return tryDecoding(c.empty(), bytes.Clone(encoded))
	}
	s, ok := c.unused.Get().(*scratch)
	if !ok {
		s = &scratch{Message: c.empty()}
	}
	err := tryDecoding(s, encoded)
	s.decoded += len(encoded)
	if s.decoded < maxReuseBytes {
		c.unused.Put(s)
	}
	return err
}

func tryDecoding(m Message, encoded []byte) error {
	err := m.Unmarshal(encoded)
	if err != nil {
		_, name := m.ProtoDescriptor()
		return Invalid(name, err)
	}
	return nil
}

// Invalid returns the error of a writer for that of a decoder. name is the full name of the message.
func Invalid(name string, cause error) error {
	if errors.Is(cause, wire.ErrUTF8) {
		return fmt.Errorf("the message is not a valid %s: %w: cut text only between characters, or use the type bytes", name, cause)
	}
	return fmt.Errorf("the message is not a valid %s: %w", name, cause)
}
