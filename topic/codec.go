package topic

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
)

// This file converts between the values of a Topic and records, the form in which messages are queued and sent. Protobuf would
// silently misread a field whose type differs between publisher and subscriber. So a record carries the types of the fields that
// it uses, in the encoding of package layout, and the subscriber compares them with its own schema.

// record is an encoded message. It is immutable, so queues share it. Its parts are:
//
//	kind    one byte: kindBytes, or the result of layout.Message.Kind
//	length  the size of fields, as a varint
//	fields  the types of the fields that the value uses
//	value   the application's encoded message
type record []byte

// kindBytes is the kind of a record with plain bytes, which have no schema.
const kindBytes = 0

// newRecord copies the parts into a record. It fails if the value exceeds MaxBytes, or the record would not fit into a batch.
func newRecord(kind byte, fields, value []byte) (record, error) {
	size := 1 + binary.MaxVarintLen32 + len(fields) + len(value)
	if len(value) > MaxBytes || size+recordOverhead > maxBatchBytes {
		return nil, tooLargeError(len(value))
	}
	r := append(make(record, 0, size), kind)
	r = binary.AppendUvarint(r, uint64(len(fields)))
	return append(append(r, fields...), value...), nil
}

// parse returns the parts of a record, which share its memory. Errors in this file call the message "it", because they are
// appended to the text of hub.reportUnreadable.
func (r record) parse() (kind byte, fields, value []byte, err error) {
	if len(r) > 0 {
		if length, n := binary.Uvarint(r[1:]); n > 0 && length <= uint64(len(r)-1-n) {
			rest := r[1+n:]
			return r[0], rest[:length], rest[length:], nil
		}
	}
	return 0, nil, nil, errors.New("it is malformed")
}

// cost returns the number of bytes that the record counts towards the limits of queues and batches.
func (r record) cost() int { return len(r) + recordOverhead }

// tooLargeError is the size in bytes of a message that is too large. It matches hearsay.ErrTooLarge, but has its own text, because
// the text of that error names the limit of calls.
type tooLargeError int

func (tooLargeError) Unwrap() error { return hearsay.ErrTooLarge }

func (e tooLargeError) Error() string {
	return fmt.Sprintf("the message has %d bytes, and the limit is %d: publish a key by which subscribers fetch the data", int(e), MaxBytes)
}

// codec converts between values and records. Its results share no memory with its arguments.
type codec[T any] interface {
	encode(*T) (record, error)
	decode(record) (*T, error)
	// describe returns the type that the node tells other members of (hub_describe.go).
	describe() description
}

// bytesCodec is the codec of [Bytes]. It checks no types.
type bytesCodec struct{}

func (bytesCodec) describe() description { return description{} }

func (bytesCodec) encode(value *[]byte) (record, error) { return newRecord(kindBytes, nil, *value) }

func (bytesCodec) decode(r record) (*[]byte, error) {
	_, _, value, err := r.parse()
	return new(bytes.Clone(value)), err
}

// encodedCodec is a part of the codecs of typed topics. Its values are encoded messages, so it only adds and checks their types.
type encodedCodec struct {
	// schema is the ProtoDescriptor of a message. A type of protoc-gen-go may have none yet when its topic is declared.
	schema func() (set, name string)
	// types parses the schema at the first use, and not when a program starts.
	types func() *layout.Message
}

func newEncodedCodec(schema func() (set, name string)) encodedCodec {
	return encodedCodec{schema, sync.OnceValue(func() *layout.Message { return layout.Parse(schema()) })}
}

func (c encodedCodec) describe() description {
	set, message := c.schema()
	return description{set, message}
}

func (c encodedCodec) encode(value *[]byte) (record, error) {
	return newRecord(c.types().Kind(), c.types().Append(nil, *value), *value)
}

func (c encodedCodec) decode(r record) (*[]byte, error) {
	value, err := c.check(r)
	return new(bytes.Clone(value)), err
}

// check returns the value within a record, or an error if this codec's schema would misread the value.
func (c encodedCodec) check(r record) ([]byte, error) {
	kind, fields, encoded, err := r.parse()
	switch own := c.types().Kind(); {
	case err != nil:
		return nil, err
	case kind == kindBytes:
		return nil, errors.New("it has plain bytes instead of a typed message")
	case kind != own:
		return nil, fmt.Errorf("it is %s instead of %s", layout.KindName(kind), layout.KindName(own))
	}
	if conflict, ok := c.types().Check(string(fields)); !ok {
		return nil, fmt.Errorf("it has %v", conflict)
	}
	return encoded, nil
}

// dynamicCodec is the codec of [Encoded]. It refuses a value that generated code would refuse.
type dynamicCodec struct {
	encodedCodec
	// message parses the schema at the first use. It returns nil if that does not describe the message.
	message func() *dynamic.Type
}

func newDynamicCodec(descriptorSet, messageName string) dynamicCodec {
	schema := func() (set, name string) { return descriptorSet, messageName }
	return dynamicCodec{newEncodedCodec(schema), sync.OnceValue(func() *dynamic.Type { return dynamic.ParseType(schema()) })}
}

func (c dynamicCodec) encode(value *[]byte) (record, error) {
	r, err := c.encodedCodec.encode(value)
	if err != nil || c.message() == nil {
		return r, err
	}
	if err := c.message().Check(*value); err != nil {
		return nil, decoding.Invalid(c.message().Name, err)
	}
	return r, nil
}

// messageCodec is the codec of [New]. It encodes and decodes messages, and leaves their types to an encodedCodec.
type messageCodec[T any] struct {
	encoded  encodedCodec
	messages decoding.Codec[T]
}

func (c messageCodec[T]) describe() description { return c.encoded.describe() }

func (c messageCodec[T]) encode(value *T) (record, error) {
	encoded, err := c.messages.Append(nil, value)
	if err != nil {
		return nil, err
	}
	r, err := c.encoded.encode(&encoded)
	if err != nil {
		return nil, err
	}
	return r, c.messages.Check(encoded)
}

func (c messageCodec[T]) decode(r record) (*T, error) {
	encoded, err := c.encoded.check(r)
	if err != nil {
		return nil, err
	}
	return c.messages.Decode(encoded)
}
