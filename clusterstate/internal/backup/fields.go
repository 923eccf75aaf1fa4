package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
)

// fields reads a JSON object strictly. Decoding into a struct would accept repeated names, other spellings and null.
type fields struct {
	unread map[string]json.RawMessage
	// err is the first problem.
	err error
}

// parseFields parses an object that has a number of names.
func parseFields(text []byte, names int) (*fields, error) {
	f := new(fields)
	if err := json.Unmarshal(text, &f.unread); err != nil {
		return nil, fmt.Errorf("the object is not valid JSON: %w", err)
	}
	if len(f.unread) < names {
		return nil, errors.New("the object has a field twice: remove one")
	}
	return f, nil
}

func (f *fields) has(name string) bool { return f.unread[name] != nil }

func (f *fields) fail(format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

// optional decodes a field, and reports whether it is there and not null.
func (f *fields) optional(name string, target any) bool {
	text := f.unread[name]
	delete(f.unread, name)
	if text == nil || string(text) == "null" {
		return false
	}
	if _, isTime := target.(*time.Time); isTime {
		text = bytes.Replace(text, []byte(" "), []byte("T"), 1) // RFC 3339 allows both
	}
	if text[0] == '[' || json.Unmarshal(text, target) != nil {
		f.fail("the field %q must be %s, but is %#.60q", name, expectation(target), text)
	}
	return true
}

func (f *fields) required(name string, target any) {
	if !f.optional(name, target) {
		f.fail("the field %q is missing or null: give %s", name, expectation(target))
	}
}

// end returns the first problem. A field that nothing has read is one.
func (f *fields) end() error {
	if len(f.unread) > 0 {
		f.fail("the field %.60q does not belong in this entry: correct or remove it", slices.Min(slices.Collect(maps.Keys(f.unread))))
	}
	return f.err
}

func expectation(target any) string {
	switch target.(type) {
	case *exactjson.Text, *string:
		return "a string in UTF-8"
	case *[]byte:
		return "a string in base64"
	case *time.Time:
		return `a time such as "2030-01-31T12:00:00Z"`
	case *bool:
		return "true or false"
	case *uint32:
		return "an unsigned 32-bit integer"
	}
	return "a 64-bit integer"
}
