package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// maxObjectBytes is enough for the largest entry with an escape for each byte.
const maxObjectBytes = 8 * ledger.MaxEntryBytes

var errCutShort = fmt.Errorf("%w: it ends too early", ErrIncomplete)

// objects cuts a series or an array of flat JSON objects apart. Unlike a json.Decoder, it counts lines and limits its memory.
type objects struct {
	in *bufio.Reader
	// line is the line of the present object or of an error, from 1.
	line, newlines int
	isArray        bool
	text           []byte
}

// each calls a function with each object.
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
		return fmt.Errorf(`found %q instead of a JSON object: give a kv.db, or the output of "hearsay kv export" or "consul kv export"`, []byte{first})
	}
	o.text = append(o.text[:0], first)
	names, isInString, isEscaped := 0, false, false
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
	return fmt.Errorf("the entry is %w: the limit is %d bytes: remove it, or split it into several keys", ledger.ErrTooLarge, ledger.MaxEntryBytes)
}
