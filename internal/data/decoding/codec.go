package decoding

import "github.com/hearsay-gossip/hearsay/wire"

// Calls, topics and maps take the values of an application in two forms: types that have the methods of a message, and types of
// protoc-gen-go, to which package hearsayproto adds them. A Codec hides the difference, and needs no protobuf module itself.

// Codec encodes, checks and decodes the messages of type T. It is safe for concurrent use.
type Codec[T any] struct {
	*Checker
	// Wrap gives a value the methods of a message.
	Wrap func(*T) Message
	// Append appends the encoding of a value to b. nil is the empty value, and needs no Check.
	Append func(b []byte, value *T) ([]byte, error)
}

// CodecOf returns the codec of a type that has the methods of a message.
func CodecOf[T any, Pointer interface {
	*T
	Message
	AppendTo(b []byte) []byte
}]() Codec[T] {
	return Codec[T]{
		Checker: NewChecker[T, Pointer](),
		Wrap:    func(value *T) Message { return Pointer(value) },
		Append: func(b []byte, value *T) ([]byte, error) {
			if value == nil {
				return b, nil
			}
			return Pointer(value).AppendTo(b), nil
		},
	}
}

// Adapter adds the methods of a generated message to a value of another generator. Like that, it keeps no bytes that it has decoded.
type Adapter interface {
	Message
	// Size returns the length of the encoding.
	Size() int
	// Append appends the encoding to b, unless the value has none.
	Append(b []byte) ([]byte, error)
	// MergeWithin decodes, and charges a budget.
	MergeWithin(b []byte, budget *wire.Budget) error
}

// Adapt returns the codec of a type that needs an adapter.
func Adapt[T any](adapt func(*T) Adapter) Codec[T] {
	return Codec[T]{
		Checker: &Checker{empty: func() Message { return adapt(new(T)) }, isGenerated: true},
		Wrap:    func(value *T) Message { return adapt(value) },
		Append: func(b []byte, value *T) ([]byte, error) {
			if value == nil {
				value = new(T) // it may lack a required field
			}
			b, err := adapt(value).Append(b)
			if err != nil {
				_, name := adapt(value).ProtoDescriptor()
				return nil, Invalid(name, err)
			}
			return b, nil
		},
	}
}

// Empty returns a new message.
func (c Codec[T]) Empty() Message { return c.empty() }

// IsGenerated reports whether the messages have the methods Size and MergeWithin, and keep none of the bytes that they get or return.
func (c Codec[T]) IsGenerated() bool { return c.isGenerated }

// Decode returns a new value, also after an error.
func (c Codec[T]) Decode(encoded []byte) (*T, error) {
	value := new(T)
	return value, c.Wrap(value).Unmarshal(encoded)
}
