package typedmaps

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// Key is the key of a map in JSON. It has one of its fields.
type Key struct {
	Text *string `json:"key,omitempty"`
	// Binary is for a key that is not UTF-8.
	Binary []byte `json:"key_base64,omitzero"`
}

// KeyOf returns the Key for any bytes.
func KeyOf(key string) Key {
	if utf8.ValidString(key) {
		return Key{Text: &key}
	}
	return Key{Binary: []byte(key)}
}

// Bytes undoes KeyOf.
func (k Key) Bytes() []byte {
	if k.Text != nil {
		return []byte(*k.Text)
	}
	return k.Binary
}

func (k Key) check() error {
	switch size := len(k.Bytes()); {
	case k.Text == nil && k.Binary == nil:
		return errorf(ErrBadRequest, `the key is missing: give "key", or "key_base64" if it is not UTF-8`)
	case k.Text != nil && k.Binary != nil:
		return errorf(ErrBadRequest, `there are two keys: give only one of "key" and "key_base64"`)
	case size > mapcalls.MaxKeyBytes:
		return errorf(ErrBadRequest, "the key has %d bytes: use up to %d", size, mapcalls.MaxKeyBytes)
	}
	return nil
}

// Version is a sharded.Version. It is a string in JSON, because many readers would round such a number.
type Version uint64

// MarshalText implements encoding.TextMarshaler.
func (v Version) MarshalText() ([]byte, error) { return strconv.AppendUint(nil, uint64(v), 16), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (v *Version) UnmarshalText(text []byte) error {
	number, err := strconv.ParseUint(string(text), 16, 64)
	if err != nil {
		return fmt.Errorf(`%.40q is no version: give that of a read, or "0" for a key that must not exist`, text)
	}
	*v = Version(number)
	return nil
}

// Condition is the version that a key must have for a write. The zero value is no condition.
type Condition struct {
	Version
	IsSet bool
}

// UnmarshalJSON refuses null, which a client would send for the version of a missing key.
func (c *Condition) UnmarshalJSON(data []byte) error {
	var text string
	if err := json.Unmarshal(data, &text); err != nil || text == "" {
		return fmt.Errorf(`if_version is %.40s: give the version of a read in double quotes, or "0" for a key that must not exist`, data)
	}
	c.IsSet = true
	return c.UnmarshalText([]byte(text))
}

// Entry is a key with its value, in the admin API and in a file.
type Entry struct {
	Key
	// Value is in the JSON mapping of protobuf.
	Value json.RawMessage `json:"value,omitempty"`
	// Encoded is the value in protobuf. It is not nil if Value is missing, or does not have all of it.
	Encoded []byte `json:"encoded,omitzero"`
	// Error says why there is no Value. A write ignores it.
	Error string `json:"error,omitempty"`
	// Expires is the time of expiry in RFC 3339, or nil for never.
	Expires *string `json:"expires,omitempty"`
	// TTL is a duration that a write can have in place of Expires.
	TTL *string `json:"ttl,omitempty"`
	// Version is for the condition of a later write. A write ignores it, and an export has none.
	Version Version `json:"version,omitzero"`
}

// EncodedEntry returns the entry for a record, without a Value.
func EncodedEntry(r mapsv1.Record) Entry {
	e := Entry{Key: KeyOf(string(r.Key)), Encoded: notNil(r.Message), Version: Version(r.Version)}
	if r.Expires != 0 {
		e.Expires = new(time.UnixMicro(int64(r.Expires)).UTC().Format(time.RFC3339Nano))
	}
	return e
}

// notNil keeps an empty message apart from a missing one.
func notNil(message []byte) []byte {
	if message == nil {
		return []byte{}
	}
	return message
}

// expiry returns the fields Expires and TTL of a mapsv1.Record.
func (e Entry) expiry() (expires uint64, ttl int64, _ error) {
	switch {
	case e.Expires != nil && e.TTL != nil:
		return 0, 0, errors.New(`it has both "expires" and "ttl": give only one`)
	case e.Expires != nil:
		at, err := notation.Expiry(*e.Expires)
		if err != nil {
			return 0, 0, fmt.Errorf(`"expires" is %.60q: %w`, *e.Expires, err)
		}
		return uint64(at.UnixMicro()), 0, nil
	case e.TTL != nil:
		duration, err := notation.Duration(*e.TTL)
		if err != nil || duration <= 0 {
			return 0, 0, fmt.Errorf(`"ttl" is %.60q: give a positive duration such as "24h", or omit it for never`, *e.TTL)
		}
		return 0, int64(duration), nil
	}
	return 0, 0, nil
}

// Line returns a document as a line of JSON. Unlike json.Marshal, it leaves <, > and & readable.
func Line(document any) []byte {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(document); err != nil {
		panic("BUG: a document is not JSON: " + err.Error())
	}
	return line.Bytes()
}
