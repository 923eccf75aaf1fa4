package topic

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/wire"
)

// record is an encoded message with its field types, as topicv1.Batch describes it. It is immutable.
type record []byte

// kindBytes marks plain bytes. The other kinds are those of package layout.
const kindBytes = 0

func newRecord(kind byte, fields, value []byte) (record, error) {
	size := 1 + binary.MaxVarintLen32 + len(fields) + len(value)
	if len(value) > MaxBytes || size+recordOverhead > maxBatchBytes {
		return nil, tooLargeError(len(value))
	}
	r := append(make(record, 0, size), kind)
	r = binary.AppendUvarint(r, uint64(len(fields)))
	return append(append(r, fields...), value...), nil
}

func (r record) split() (kind byte, fields, value []byte, err error) {
	if len(r) > 0 {
		if length, n := binary.Uvarint(r[1:]); n > 0 && length <= uint64(len(r)-1-n) {
			rest := r[1+n:]
			return r[0], rest[:length], rest[length:], nil
		}
	}
	return 0, nil, nil, errors.New("it is malformed")
}

// cost is the share of the record in the limits of queues and batches.
func (r record) cost() int { return len(r) + recordOverhead }

// tooLargeError has the size of a message. It matches the error of calls, whose text names another limit.
type tooLargeError int

func (tooLargeError) Unwrap() error { return hearsay.ErrTooLarge }

func (e tooLargeError) Error() string {
	return fmt.Sprintf("the message has %d bytes, and the limit is %d: publish a key by which subscribers fetch the data", int(e), MaxBytes)
}

// codec converts between values and records. Its results share no memory with its arguments.
type codec[T any] interface {
	encode(*T) (record, error)
	decode(record) (*T, error)
}

type bytesCodec struct{}

func (bytesCodec) encode(value *[]byte) (record, error) { return newRecord(kindBytes, nil, *value) }

func (bytesCodec) decode(r record) (*[]byte, error) {
	_, _, value, err := r.split()
	return new(bytes.Clone(value)), err
}

// encodedCodec adds and checks the types of messages that are encoded already.
type encodedCodec struct {
	// types parses the schema at the first use, and not when a program starts.
	types func() *layout.Message
}

func newEncodedCodec(descriptorSet, messageName string) encodedCodec {
	return encodedCodec{sync.OnceValue(func() *layout.Message { return layout.Parse(descriptorSet, messageName) })}
}

func (c encodedCodec) encode(value *[]byte) (record, error) {
	return newRecord(c.types().Kind(), c.types().Append(nil, *value), *value)
}

func (c encodedCodec) decode(r record) (*[]byte, error) {
	value, err := c.check(r)
	return new(bytes.Clone(value)), err
}

// check returns the value within a record, unless it would be misread.
func (c encodedCodec) check(r record) ([]byte, error) {
	kind, fields, encoded, err := r.split()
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

type messageCodec[T any, Pointer hearsay.Message[T]] struct{ encoded encodedCodec }

func (c messageCodec[T, Pointer]) encode(value *T) (record, error) {
	return c.encoded.encode(new(Pointer(value).AppendTo(nil)))
}

func (c messageCodec[T, Pointer]) decode(r record) (*T, error) {
	encoded, err := c.encoded.check(r)
	if err != nil {
		return nil, err
	}
	value := new(T)
	return value, unmarshal(Pointer(value), encoded)
}

// unmarshal decodes with the limits of a call's request.
func unmarshal(message interface{ Unmarshal([]byte) error }, encoded []byte) error {
	err := message.Unmarshal(encoded)
	if errors.Is(err, wire.ErrLimit) {
		_, err = decoding.Merge(message, encoded)
	}
	return err
}
