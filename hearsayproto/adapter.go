package hearsayproto

import (
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Maps, topics and calls know only the methods of hearsay's generated messages. This file gives them to a proto.Message.

// schema is what the adapters of one type share. It is immutable.
type schema struct {
	// set and name are the results of ProtoDescriptor.
	set  string
	name string
	// root is the shape of the message itself.
	root     *shape
	maxItems itemLimits
	// err says why the type cannot be used. Only name is then set.
	err error
}

func newSchema(empty proto.Message) *schema {
	if !empty.ProtoReflect().IsValid() { // as with dynamicpb.Message, or a struct that embeds a pointer
		return &schema{name: fmt.Sprintf("%T", empty), err: errors.New("its zero value is no message: use a type of protoc-gen-go")}
	}
	d := empty.ProtoReflect().Descriptor()
	set := protoset.EncodeLinked(d)
	return &schema{set: set, name: string(d.FullName()), root: shapeOf(d), maxItems: readItemLimits(set)}
}

func codecOf[T any, Pointer Message[T]]() decoding.Codec[T] {
	// A package's variables are set before its init functions have registered its messages and extensions.
	shared := sync.OnceValue(func() *schema { return newSchema(Pointer(new(T))) })
	return decoding.Adapt(func(value *T) decoding.Adapter { return adapter{Pointer(value), shared} })
}

var (
	// Equal values have equal bytes, so that an update which changes nothing writes nothing, and a simulation repeats.
	encoder = proto.MarshalOptions{Deterministic: true}
	// A lazy field would keep its input, and be checked only when it is read. The depth is left to charge, which does not count
	// the entries of maps.
	decoder = proto.UnmarshalOptions{Merge: true, NoLazyDecoding: true, RecursionLimit: 2*wire.DefaultDepth + 2}
)

// adapter implements decoding.Adapter.
type adapter struct {
	message proto.Message
	schema  func() *schema
}

func (a adapter) ProtoDescriptor() (set, name string) { return a.schema().set, a.schema().name }

func (a adapter) Size() int {
	if a.schema().err != nil {
		return 0
	}
	return encoder.Size(a.message)
}

func (a adapter) Append(b []byte) ([]byte, error) {
	if err := a.schema().err; err != nil {
		return nil, err
	}
	b, err := encoder.MarshalAppend(b, a.message)
	return b, translate(err)
}

func (a adapter) Unmarshal(b []byte) error {
	if err := a.schema().err; err != nil {
		return err
	}
	proto.Reset(a.message)
	_, err := decoding.Merge(a, b)
	return err
}

func (a adapter) MergeWithin(b []byte, budget *wire.Budget) error {
	s := a.schema()
	if s.err != nil {
		return s.err
	}
	if err := charge(s.root, b, budget); err != nil {
		return err
	}
	if err := decoder.Unmarshal(b, a.message); err != nil {
		return translate(err)
	}
	if len(s.maxItems) > 0 && !s.maxItems.allow(a.message.ProtoReflect()) {
		return wire.ErrLimit
	}
	return nil
}

// translate returns the error that a generated message has for the same cause, if there is one.
func translate(err error) error {
	if _, isUTF8 := err.(interface{ InvalidUTF8() bool }); isUTF8 {
		return wire.ErrUTF8
	}
	return err
}
