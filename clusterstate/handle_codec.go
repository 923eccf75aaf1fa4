package clusterstate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file converts the Go values and map keys of handles (the generated accessors of fields) to the bytes that the store
// replicates, and back. The encodings are part of the wire and file formats; docs/internals/formats.md lists them.
// Decoders are strict, because the bytes may come from a member with another schema.

// ErrInvalid means that a write was rejected because other members would be unable to decode it. Either a string is
// not UTF-8, or a message is nil, violates a max_items option or exceeds the decoding limits.
var ErrInvalid = errors.New("invalid")

var (
	errNotUTF8    = errors.New("it is not UTF-8: encode it as text, or use the type bytes for a value")
	errNilMessage = errors.New("it is nil: pass an empty message, or call Remove")
	errEncoding   = errors.New("it has another type")
)

// codec converts values to the bytes of entries. The encoding depends only on the Go type.
type codec[V any] struct {
	// encode returns bytes that share no memory with the value.
	encode func(V) []byte
	// decode returns a value that the caller may change. Only its strings can share memory with the input.
	decode func(string) (V, error)
}

// message is a pointer to a generated message.
type message interface{ AppendTo([]byte) []byte }

func codecOf[V any]() codec[V] {
	var c any
	switch any(*new(V)).(type) {
	case bool:
		c = boolCodec
	case int32:
		c = codec[int32]{encodeSigned[int32], decodeSigned[int32]}
	case int64:
		c = codec[int64]{encodeSigned[int64], decodeSigned[int64]}
	case uint32:
		c = codec[uint32]{encodeUnsigned[uint32], decodeUnsigned[uint32]}
	case uint64:
		c = codec[uint64]{encodeUnsigned[uint64], decodeUnsigned[uint64]}
	case float32:
		c = floatCodec
	case float64:
		c = doubleCodec
	case string:
		c = stringCodec
	case []byte:
		c = bytesCodec
	case message:
		return messageCodec[V]()
	default:
		return enumCodec[V]()
	}
	return c.(codec[V])
}

var (
	boolCodec = codec[bool]{
		func(v bool) []byte { return wire.AppendBool(nil, v) },
		func(s string) (bool, error) { return s == "\x01", errUnless(s == "\x00" || s == "\x01", errEncoding) },
	}
	floatCodec = codec[float32]{
		func(v float32) []byte { return binary.LittleEndian.AppendUint32(nil, math.Float32bits(v)) },
		func(s string) (float32, error) {
			if len(s) != 4 {
				return 0, errEncoding
			}
			return math.Float32frombits(binary.LittleEndian.Uint32([]byte(s))), nil
		},
	}
	doubleCodec = codec[float64]{
		func(v float64) []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(v)) },
		func(s string) (float64, error) {
			if len(s) != 8 {
				return 0, errEncoding
			}
			return math.Float64frombits(binary.LittleEndian.Uint64([]byte(s))), nil
		},
	}
	stringCodec = codec[string]{
		func(v string) []byte { return []byte(v) },
		func(s string) (string, error) { return s, errUnless(utf8.ValidString(s), errNotUTF8) },
	}
	bytesCodec = codec[[]byte]{
		func(v []byte) []byte { return append([]byte(nil), v...) }, // the caller may reuse v before an Update commits
		func(s string) ([]byte, error) { return []byte(s), nil },
	}
)

func errUnless(ok bool, err error) error {
	if ok {
		return nil
	}
	return err
}

// varintOf decodes a string that is exactly one varint.
func varintOf(s string) (v uint64, ok bool) {
	for i := range len(s) {
		v |= uint64(s[i]&0x7f) << (7 * uint(i))
		if s[i] < 0x80 {
			const last = binary.MaxVarintLen64 - 1 // this byte has room for only one of the 64 bits
			if i == last && s[i] > 1 {
				return v, false
			}
			return v, i <= last && i == len(s)-1
		}
	}
	return 0, false
}

func encodeUnsigned[V uint32 | uint64](v V) []byte { return binary.AppendUvarint(nil, uint64(v)) }

func decodeUnsigned[V uint32 | uint64](s string) (V, error) {
	v, ok := varintOf(s)
	return V(v), errUnless(ok && uint64(V(v)) == v, errEncoding)
}

func encodeSigned[V int32 | int64](v V) []byte { return binary.AppendVarint(nil, int64(v)) }

func decodeSigned[V int32 | int64](s string) (V, error) {
	zigzag, ok := varintOf(s)
	v := int64(wire.UnZigZag(zigzag))
	return V(v), errUnless(ok && int64(V(v)) == v, errEncoding)
}

func enumCodec[V any]() codec[V] {
	if t := reflect.TypeFor[V](); t.Kind() != reflect.Int32 {
		panic(fmt.Sprintf("clusterstate: %v is not a schema type: let hearsay-gen create the handles", t))
	}
	return codec[V]{
		func(v V) []byte { return encodeSigned(reflect.ValueOf(v).Int()) },
		func(s string) (v V, err error) {
			number, err := decodeSigned[int32](s)
			reflect.ValueOf(&v).Elem().SetInt(int64(number))
			return v, err
		},
	}
}

func messageCodec[V any]() codec[V] {
	return codec[V]{
		func(v V) []byte { return any(v).(message).AppendTo(nil) },
		func(s string) (V, error) {
			m := reflect.New(reflect.TypeFor[V]().Elem()).Interface()
			return m.(V), m.(decoding.Message).Unmarshal([]byte(s))
		},
	}
}

func isNilMessage(v any) bool {
	_, isMessage := v.(message)
	return isMessage && reflect.ValueOf(v).IsNil()
}

// mapKey has the Go types of the keys of protobuf's maps.
type mapKey interface {
	string | bool | int32 | int64 | uint32 | uint64
}

// signBit is flipped to convert between signed and unsigned integers while keeping their order.
const signBit = 1 << 63

// numberKey encodes an integer or bool key, so that the encoded keys sort as the keys do.
func numberKey[K comparable](key K) (encoded [8]byte) {
	var v uint64
	switch key := any(key).(type) {
	case bool:
		if key {
			v = 1
		}
	case int32:
		v = uint64(key) ^ signBit
	case int64:
		v = uint64(key) ^ signBit
	case uint32:
		v = uint64(key)
	case uint64:
		v = key
	}
	binary.BigEndian.PutUint64(encoded[:], v)
	return encoded
}

func encodeKey[K comparable](key K) string {
	if text, ok := any(key).(string); ok {
		return text
	}
	encoded := numberKey(key)
	return string(encoded[:])
}

// decodeKey reverses encodeKey. It accepts only bytes that encodeKey can produce, so two stored keys never decode to the
// same key.
func decodeKey[K comparable](encoded string) (key K, ok bool) {
	if text, ok := any(&key).(*string); ok {
		*text = encoded
		return key, utf8.ValidString(encoded)
	}
	if len(encoded) != 8 {
		return key, false
	}
	v := binary.BigEndian.Uint64([]byte(encoded))
	switch key := any(&key).(type) {
	case *bool:
		*key = v != 0
	case *int32:
		*key = int32(v ^ signBit)
	case *int64:
		*key = int64(v ^ signBit)
	case *uint32:
		*key = uint32(v)
	case *uint64:
		*key = v
	}
	again := numberKey(key)
	return key, string(again[:]) == encoded
}
