package sharded

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file encodes what a Map keeps in its Store for a key: the byte valueFormat, and then a MapValue with the
// application's encoded message and its time of expiry. That time is in microseconds since 1970, and 0 means never.

// The limits of a Map. A MapPage with the largest value, its key and the next key fits into fragmentBytes.
const (
	maxMapKeyBytes   = mapcalls.MaxKeyBytes
	maxMapValueBytes = mapcalls.MaxValueBytes
)

// valueFormat is the byte before a MapValue in the Store. No protobuf message and no text begins with it.
const valueFormat = 1

var errValueFormat = errors.New("the data has an unknown format, as from a later version or another service: upgrade all members, or replace or delete the key")

func encodeValue(v shardedv1.MapValue) []byte {
	return v.AppendTo(append(make([]byte, 0, 1+v.Size()), valueFormat))
}

// decodeValue returns a value whose message may point into saved.
func decodeValue(saved []byte) (v shardedv1.MapValue, err error) {
	if len(saved) == 0 || saved[0] != valueFormat {
		return v, errValueFormat
	}
	message, rest := cutMessage(saved[1:])
	if err := v.Unmarshal(rest); err != nil {
		return v, fmt.Errorf("the data is damaged (%w): replace or delete the key", err)
	}
	if len(v.Message) == 0 {
		v.Message = message
	}
	return v, nil
}

// expiryOfValue returns the time of expiry in a result of Store.Save.
func expiryOfValue(saved []byte) uint64 {
	v, err := decodeValue(saved)
	if err != nil {
		return 0 // so data that cannot be read is kept
	}
	return v.Expires
}

// isPlaceholder reports whether a result of Store.Save stands for a missing key (map_unique.go).
func isPlaceholder(saved []byte) bool {
	v, err := decodeValue(saved)
	return err == nil && v.IsPlaceholder
}

// messageTag begins the application's message in a MapValue or MapPut: field 1, with a length.
const messageTag = 1<<3 | 2

// cutMessage splits an encoded MapValue or MapPut into the application's message and the other fields, without the copy that
// Unmarshal makes. Unless an intact message comes first, all is left in rest.
func cutMessage(encoded []byte) (message, rest []byte) {
	if len(encoded) == 0 || encoded[0] != messageTag {
		return nil, encoded
	}
	message, next := wire.Bytes(encoded, 1)
	if next < 0 {
		return nil, encoded
	}
	return message, encoded[next:]
}

// expiryAfter returns the MapValue.Expires for a time to live.
func expiryAfter(ttl time.Duration, now time.Time) uint64 {
	if ttl <= 0 {
		return 0
	}
	return keyindex.Micros(now) + uint64(ttl.Microseconds())
}

// ttlUntil undoes expiryAfter. A time that has just passed does not become "never".
func ttlUntil(expires uint64, now time.Time) time.Duration {
	switch {
	case expires == 0:
		return 0
	case expires <= keyindex.Micros(now):
		return time.Nanosecond
	}
	return time.Duration(min(expires-keyindex.Micros(now), uint64(math.MaxInt64/time.Microsecond))) * time.Microsecond
}

// invalidInput returns the error of an operation whose input has failed a check.
func invalidInput(method string, cause error) error {
	return methods.NotCalled(method, inputError{cause})
}

// inputError matches ErrInvalid, and has the text of its cause.
type inputError struct{ error }

func (e inputError) Is(target error) bool { return target == ErrInvalid }
func (e inputError) Unwrap() error        { return e.error }

func checkTTL(ttl time.Duration) error {
	if ttl < 0 {
		return fmt.Errorf("the TTL is %v: give a positive time, or 0 for no expiry", ttl)
	}
	return nil
}

func checkKey(key string) error {
	if len(key) > maxMapKeyBytes {
		return fmt.Errorf("%w: the key has %d bytes: use up to %d", hearsay.ErrTooLarge, len(key), maxMapKeyBytes)
	}
	return nil
}

// codec adds the size limit of a Map to the codec of an application's messages.
type codec[T any] struct{ messages decoding.Codec[T] }

func (c codec[T]) empty() decoding.Message { return c.messages.Empty() }

func (c codec[T]) name() string {
	_, name := c.empty().ProtoDescriptor()
	return name
}

// encode treats nil as an empty message. It refuses what decode would refuse.
func (c codec[T]) encode(m *T) ([]byte, error) {
	encoded, err := c.messages.Append(nil, m)
	if err != nil || m == nil {
		return nil, err
	}
	return encoded, c.check(encoded)
}

// size returns the length of an encoded message, which may be nil.
func (c codec[T]) size(m *T) int {
	if m == nil {
		return 0
	}
	if sized, ok := c.messages.Wrap(m).(interface{ Size() int }); ok {
		return sized.Size()
	}
	encoded, _ := c.messages.Append(nil, m) // encode reports the error
	return len(encoded)
}

// encodePut returns the MapPut rest, into which it encodes a message of about a size directly. It refuses what decode would refuse.
func (c codec[T]) encodePut(m *T, size int, rest shardedv1.MapPut) ([]byte, error) {
	head := append(make([]byte, 0, 1+wire.SizeBytes(size)+rest.Size()), messageTag, 0)
	put, err := c.messages.Append(head, m)
	if err != nil {
		return nil, err
	}
	if err := c.check(put[len(head):]); err != nil {
		return nil, err
	}
	return rest.AppendTo(wire.EndLength(put, len(head))), nil
}

// check refuses what decode would refuse.
func (c codec[T]) check(encoded []byte) error {
	if err := c.checkSize(encoded); err != nil {
		return err
	}
	return c.messages.Check(encoded)
}

func (c codec[T]) checkSize(encoded []byte) error {
	if len(encoded) > maxMapValueBytes {
		return fmt.Errorf("%w: the %s has %d bytes: use up to %d", hearsay.ErrTooLarge, c.name(), len(encoded), maxMapValueBytes)
	}
	return nil
}

func (c codec[T]) decode(encoded []byte) (*T, error) {
	if err := c.checkSize(encoded); err != nil {
		return nil, err
	}
	m, err := c.messages.Decode(encoded)
	if err != nil {
		return nil, fmt.Errorf("the message is not a valid %s: %w", c.name(), err)
	}
	return m, nil
}

func (c codec[T]) decodeSaved(saved []byte) (m *T, expires uint64, err error) {
	v, err := decodeValue(saved)
	if err != nil {
		return nil, 0, err
	}
	m, err = c.decode(v.Message)
	return m, v.Expires, err
}
