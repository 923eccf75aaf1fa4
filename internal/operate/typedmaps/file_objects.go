package typedmaps

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxObjectBytes allows for the largest JSON of a value, with its encoding and its key.
const maxObjectBytes = 16 << 20

// objectReader splits a file into its JSON objects, which may span lines, and may be the elements of one array. Unlike a
// json.Decoder, it counts lines and limits its memory. It leaves the syntax inside an object to its caller.
type objectReader struct {
	r *bufio.Reader
	// line is the line of the next byte, from 1.
	line int
	// start is the line on which the last object began, or on which next has failed.
	start int
	place place
	// object is the last object.
	object []byte
}

// place says where an objectReader is between two objects.
type place int

const (
	atStart place = iota
	inSequence
	inArray
	afterArray
)

const byteOrderMark = "\ufeff"

// newObjectReader fails for the files of other kinds that are likely to be tried.
func newObjectReader(from io.Reader) (*objectReader, error) {
	r := bufio.NewReader(from)
	head, err := r.Peek(16)
	begins := func(prefix string) bool { return bytes.HasPrefix(head, []byte(prefix)) }
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case begins("hearsay map\n"):
		return nil, errors.New("this is a binary file of Map.Export: pass it to Map.Import in the service, or export the map with this command line tool")
	case begins("\x1f\x8b"):
		return nil, errors.New("the file is compressed: unpack it with gunzip")
	case begins("\xff\xfe"), begins("\xfe\xff"), bytes.IndexByte(head, 0) >= 0:
		return nil, errors.New("the file is UTF-16 or binary: save it as JSON in UTF-8")
	case begins(byteOrderMark):
		_, _ = r.Discard(len(byteOrderMark)) // it is in the buffer
	}
	return &objectReader{r: r, line: 1, start: 1}, nil
}

func (o *objectReader) readByte() (byte, error) {
	b, err := o.r.ReadByte()
	if b == '\n' {
		o.line++
	}
	return b, err
}

// next returns the next object, which is valid until the next call, or io.EOF.
func (o *objectReader) next() ([]byte, error) {
	for {
		b, err := o.readByte()
		switch {
		case err == io.EOF && o.place == atStart: // as after an export that has failed
			return nil, errors.New("the file is empty: " + entryRemedy)
		case err == io.EOF && o.place == inArray:
			return nil, errors.New("the file is truncated, or lacks its closing ]")
		case err != nil:
			return nil, err
		case strings.IndexByte(" \t\r\n,", b) >= 0:
			continue
		}
		o.start = o.line
		switch {
		case o.place == afterArray:
			return nil, errors.New("more follows the closing ]: put all entries into one array")
		case b == '[' && o.place == atStart:
			o.place = inArray
		case b == ']' && o.place == inArray:
			o.place = afterArray
		case b == '{':
			if o.place == atStart {
				o.place = inSequence
			}
			return o.restOfObject()
		default:
			return nil, fmt.Errorf("found %q in place of a JSON object: %s", []byte{b}, entryRemedy)
		}
	}
}

// restOfObject reads from after an opening brace to the matching one.
func (o *objectReader) restOfObject() ([]byte, error) {
	o.object = append(o.object[:0], '{')
	isQuoted, isEscaped := false, false
	for depth := 1; depth > 0; {
		b, err := o.readByte()
		o.object = append(o.object, b)
		switch {
		case err == io.EOF:
			return nil, errors.New("the object does not end: the file is truncated, or lacks a closing }")
		case err != nil:
			return nil, err
		case len(o.object) > maxObjectBytes:
			return nil, fmt.Errorf("the object has more than %d MiB, or lacks a closing }: %s", maxObjectBytes>>20, entryRemedy)
		case isQuoted && b == '\n':
			o.start = o.line - 1
			return nil, errors.New(`a string does not end on its line: close its quotes, and write a line break as \n`)
		case isEscaped:
			isEscaped = false
		case b == '"':
			isQuoted = !isQuoted
		case isQuoted:
			isEscaped = b == '\\'
		case b == '{':
			depth++
		case b == '}':
			depth--
		}
	}
	return o.object, nil
}
