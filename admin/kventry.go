package admin

import (
	"encoding/json"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
)

// KVEntry is a key of the message hearsay.kv.v1.KV, with its value or its counter. If two members have created
// one of each at the same time, the value hides the counter. Its JSON is that of the API.
type KVEntry struct {
	Key string
	// Value is nil for a counter. An empty value is not nil.
	Value []byte
	// ExpiresAt is when the value expires, or zero if it does not.
	ExpiresAt time.Time
	// Counter is nil for a value.
	Counter *int64
}

// MarshalJSON encodes a value in UTF-8 as text, and any other one in base64.
func (e KVEntry) MarshalJSON() ([]byte, error) { return json.Marshal(kvLineOf(KVChange{Entry: e})) }

// UnmarshalJSON decodes the result of MarshalJSON.
func (e *KVEntry) UnmarshalJSON(data []byte) error {
	var change KVChange
	err := change.UnmarshalJSON(data)
	*e = change.Entry
	return err
}

// KVChange is an element of the stream of Client.KVChanges.
type KVChange struct {
	// Entry is the present state of a key that has changed.
	Entry KVEntry
	// Removed reports that the key was removed or has expired. Entry then has only the key.
	Removed bool
	// Complete reports that the stream has delivered every key that existed when it opened. Entry is then empty.
	Complete bool
}

// MarshalJSON returns a line of the stream.
func (c KVChange) MarshalJSON() ([]byte, error) { return json.Marshal(kvLineOf(c)) }

// UnmarshalJSON decodes the result of MarshalJSON.
func (c *KVChange) UnmarshalJSON(data []byte) error {
	var line kvLine
	if err := json.Unmarshal(data, &line); err != nil {
		return err
	}
	*c = line.change()
	return nil
}

// kvLine is the JSON of an entry and of a change.
type kvLine struct {
	Key *string `json:"key,omitempty"`
	kvValue
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	Counter   *int64    `json:"counter,omitempty"`
	Removed   bool      `json:"removed,omitempty"`
	Complete  bool      `json:"complete,omitempty"`
}

func (l kvLine) change() KVChange {
	c := KVChange{KVEntry{Value: l.bytes(), ExpiresAt: l.ExpiresAt, Counter: l.Counter}, l.Removed, l.Complete}
	if l.Key != nil {
		c.Entry.Key = *l.Key
	}
	return c
}

func kvLineOf(c KVChange) kvLine {
	if c.Complete {
		return kvLine{Complete: true}
	}
	return kvLine{&c.Entry.Key, kvValueOf(c.Entry.Value), c.Entry.ExpiresAt, c.Entry.Counter, c.Removed, false}
}

// kvValue is a value in JSON. It has one of its fields, or none if there is no value.
type kvValue struct {
	Text   *exactjson.Text `json:"value,omitempty"`
	Base64 []byte          `json:"base64,omitzero"`
}

func kvValueOf(value []byte) kvValue {
	if value == nil || !utf8.Valid(value) {
		return kvValue{Base64: value}
	}
	return kvValue{Text: new(exactjson.Text(value))}
}

func (v kvValue) bytes() []byte {
	if v.Text != nil {
		return append([]byte{}, *v.Text...)
	}
	return v.Base64
}
