package backup

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
)

// fields decodes the members of one JSON object. Decoding into a struct would accept other spellings and null, and a misread
// backup would overwrite good data. Call required or optional for each expected name, and then end for the error.
type fields struct {
	// unread has the members that have not been decoded yet, by name.
	unread map[string]json.RawMessage
	// err is the first problem, or nil.
	err error
}

func (f *fields) has(name string) bool { return f.unread[name] != nil }

// fail records a problem, unless there is an earlier problem.
func (f *fields) fail(format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

// optional decodes the named member into the pointer target, and reports whether the member exists and is not null.
func (f *fields) optional(name string, target any) bool {
	text := f.unread[name]
	delete(f.unread, name)
	if text == nil || string(text) == "null" {
		return false
	}
	isValid := text[0] != '[' // json.Unmarshal would accept an array of numbers for a []byte
	if isValid {
		isValid = json.Unmarshal(text, target) == nil
	}
	if !isValid {
		f.fail("the field %q must be %s, but is %#.60q", name, expectation(target), text)
	}
	return true
}

// required is optional, but records a problem if the member is missing or null.
func (f *fields) required(name string, target any) {
	if !f.optional(name, target) {
		f.fail("the field %q is missing or null: give %s", name, expectation(target))
	}
}

// end returns the first problem. A member that the caller has not asked for is a problem too.
func (f *fields) end() error {
	if len(f.unread) > 0 {
		f.fail("the field %.60q does not belong in this entry: correct or remove it", slices.Min(slices.Collect(maps.Keys(f.unread))))
	}
	return f.err
}

// expectation describes, for an error, the JSON that target accepts.
func expectation(target any) string {
	switch target.(type) {
	case *exactjson.Text, *string:
		return "a string in UTF-8"
	case *[]byte:
		return "a string in base64"
	case *bool:
		return "true or false"
	case *uint32:
		return "an unsigned 32-bit integer"
	}
	return "a 64-bit integer"
}
