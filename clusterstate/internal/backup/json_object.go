package backup

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
)

// This file has the JSON syntax of imports, for json.go. The type objects cuts the input into objects, and the type fields
// decodes the members of one object. Both are stricter than encoding/json, because a misread backup would overwrite good
// data.

// maxObjectBytes is enough for the largest entry with an escape for each byte.
const maxObjectBytes = 8 * ledger.MaxEntryBytes

var errCutShort = fmt.Errorf("%w: it ends too early", ErrIncomplete)

// objects reads flat JSON objects, which either follow each other or form one array. Unlike a json.Decoder, it counts lines
// and limits its memory.
type objects struct {
	in *bufio.Reader
	// line is the line on which the present object or unexpected byte begins, from 1. Errors name it.
	line int
	// newlines counts the line breaks read so far.
	newlines int
	// isArray is true if the input begins with "[".
	isArray bool
	// text has the present object. The buffer is reused.
	text []byte
}

// each calls use with each object, up to the first error.
func (o *objects) each(use func(*fields) error) error {
	c, err := o.skipSpace()
	o.isArray = c == '['
	if o.isArray {
		return o.eachElement(use)
	}
	for ; err == nil; c, err = o.skipSpace() {
		if err := o.readObject(c, use); err != nil {
			return err
		}
	}
	return nil
}

// eachElement does the work of each for an array, whose opening bracket has been read.
func (o *objects) eachElement(use func(*fields) error) error {
	for isFirst := true; ; isFirst = false {
		c, err := o.skipSpace()
		switch {
		case err != nil:
			return errCutShort
		case c == ']':
			if _, err := o.skipSpace(); err != io.EOF {
				return errors.New("there is more after the end of the array: import one file at a time")
			}
			return nil
		case !isFirst && c != ',':
			return errors.New("a comma is missing between two entries")
		case !isFirst:
			if c, err = o.skipSpace(); err != nil {
				return errCutShort
			}
		}
		if err := o.readObject(c, use); err != nil {
			return err
		}
	}
}

// skipSpace returns the next byte that is no white space.
func (o *objects) skipSpace() (byte, error) {
	for {
		switch c, err := o.in.ReadByte(); {
		case err != nil:
			return 0, err
		case c == '\n':
			o.newlines++
		case c != ' ' && c != '\t' && c != '\r':
			o.line = o.newlines + 1
			return c, nil
		}
	}
}

// readObject reads the object that begins with the byte first.
func (o *objects) readObject(first byte, use func(*fields) error) error {
	if first != '{' {
		return fmt.Errorf(`found %q instead of a JSON object: give a kv.db, or the output of "hearsay kv export" or "consul kv export"`,
			[]byte{first})
	}
	o.text = append(o.text[:0], first)
	names := 0
	isInString := false
	isEscaped := false
	for len(o.text) < maxObjectBytes {
		c, err := o.in.ReadByte()
		if err != nil {
			return errCutShort
		}
		o.text = append(o.text, c)
		switch {
		case c == '\n' && isInString:
			return errors.New(`a string is not closed: write a line break in it as \n`)
		case c == '\n':
			o.newlines++
		case isEscaped:
			isEscaped = false
		case c == '"':
			isInString = !isInString
		case isInString:
			isEscaped = c == '\\'
		case c == ':':
			names++
		case c == '{':
			return errors.New(`the object is not closed, or contains another one: give entries such as {"key":"a","value":"text"}`)
		case c == '}':
			f, err := parseFields(o.text, names)
			if err != nil {
				return err
			}
			return use(f)
		}
	}
	return fmt.Errorf("the entry is %w: the limit is %d bytes: remove it, or split it into several keys",
		ledger.ErrTooLarge, ledger.MaxEntryBytes)
}

// fields decodes the members of one JSON object. Decoding into a struct would accept repeated names, other spellings and
// null. Call required or optional for each expected name, and then end for the error.
type fields struct {
	// unread has the members that have not been decoded yet, by name.
	unread map[string]json.RawMessage
	// err is the first problem, or nil.
	err error
}

// parseFields parses an object. names is the number of members that the caller has counted in text; a smaller map reveals a
// repeated name.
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
	if _, isTime := target.(*time.Time); isTime {
		text = bytes.Replace(text, []byte(" "), []byte("T"), 1) // RFC 3339 allows both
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
	case *time.Time:
		return `a time such as "2030-01-31T12:00:00Z"`
	case *bool:
		return "true or false"
	case *uint32:
		return "an unsigned 32-bit integer"
	}
	return "a 64-bit integer"
}
