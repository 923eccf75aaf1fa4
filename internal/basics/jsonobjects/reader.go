package jsonobjects

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/basics/textfile"
)

// The errors to which a caller adds the remedy for its format.
var (
	ErrTruncated = errors.New("the file is truncated, or lacks a closing } or ]")
	ErrTooLarge  = errors.New("the object is too large")
	ErrNoObject  = errors.New("found something else instead of a JSON object")
	ErrNotUTF8   = errors.New("the object is not valid UTF-8")
)

// Object is one object of a file.
type Object struct {
	// Text is the object as it was written. It is valid until the next one is read.
	Text []byte
	// Fields has its members by name.
	Fields map[string]json.RawMessage
}

// Reader reads one file.
type Reader struct {
	decoder *json.Decoder
	input   *window
	place   place
	// line is the result of Line.
	line int
}

// place says where a Reader is between two objects.
type place int

const (
	atStart place = iota
	inSequence
	inArray
	afterArray
)

// NewReader returns a Reader for objects of up to maxBytes. It decodes the file with package textfile.
func NewReader(file io.Reader, maxBytes int) *Reader {
	input := &window{from: textfile.NewReader(file), maxBytes: maxBytes, line: 1}
	return &Reader{decoder: json.NewDecoder(input), input: input, line: 1}
}

// Line returns the line, from 1, on which the last object began, or on which Next has failed.
func (r *Reader) Line() int { return r.line }

// IsArray reports whether the objects are the elements of an array.
func (r *Reader) IsArray() bool { return r.place == inArray || r.place == afterArray }

// Next returns the next object, or io.EOF after the last one.
func (r *Reader) Next() (Object, error) {
	for {
		token, err := r.decoder.Token()
		if err == io.EOF && r.place != inArray {
			return Object{}, io.EOF
		}
		r.input.skipSpace()
		if r.place == inArray {
			r.input.skipComma()
		}
		r.line = r.input.line
		switch {
		case r.place == afterArray:
			return Object{}, errors.New("more follows the closing ]: put all entries into one array, or import one file at a time")
		case token == json.Delim('[') && r.place == atStart:
			r.place = inArray
			r.input.advanceTo(r.decoder.InputOffset())
		case token == json.Delim(']'):
			r.place = afterArray
			r.input.advanceTo(r.decoder.InputOffset())
		case token == json.Delim('{'):
			if r.place == atStart {
				r.place = inSequence
			}
			return r.restOfObject()
		default:
			return Object{}, r.input.explainStart(err)
		}
	}
}

// restOfObject reads from after an opening brace to the matching one.
func (r *Reader) restOfObject() (Object, error) {
	fields := make(map[string]json.RawMessage)
	for {
		token, err := r.decoder.Token()
		if err != nil {
			return Object{}, r.input.explainObject(err)
		}
		name, isName := token.(string)
		if !isName {
			break
		}
		var value json.RawMessage
		if err := r.decoder.Decode(&value); err != nil {
			return Object{}, r.input.explainObject(err)
		}
		if fields[name] != nil {
			return Object{}, fmt.Errorf("%.100q is given twice: remove one", name)
		}
		fields[name] = value
	}
	text := r.input.advanceTo(r.decoder.InputOffset())
	if !exactjson.CanDecode(text) {
		return Object{}, ErrNotUTF8
	}
	return Object{text, fields}, nil
}

// window is the input of the decoder. It keeps the bytes from the start of the present object on, and limits their number.
type window struct {
	from     io.Reader
	maxBytes int
	kept     bytes.Buffer
	// offset and line are the position of the first kept byte.
	offset int64
	line   int
}

// Read implements io.Reader.
func (w *window) Read(p []byte) (int, error) {
	room := w.maxBytes - w.kept.Len()
	if room <= 0 {
		return 0, ErrTooLarge
	}
	n, err := w.from.Read(p[:min(len(p), room)])
	w.kept.Write(p[:n])
	return n, err
}

// advanceTo drops the bytes before an offset, and returns them.
func (w *window) advanceTo(offset int64) []byte {
	dropped := w.kept.Next(int(offset - w.offset))
	w.offset = offset
	w.line += bytes.Count(dropped, []byte("\n"))
	return dropped
}

// skipSpace drops the white space at the start.
func (w *window) skipSpace() {
	rest := bytes.TrimLeft(w.kept.Bytes(), " \t\r\n")
	w.advanceTo(w.offset + int64(w.kept.Len()-len(rest)))
}

// skipComma drops the comma before an element of an array, and the white space after it.
func (w *window) skipComma() {
	if bytes.HasPrefix(w.kept.Bytes(), []byte(",")) {
		w.advanceTo(w.offset + 1)
		w.skipSpace()
	}
}

// explainStart returns the error for a token that begins no object. err is that of the decoder, or nil.
func (w *window) explainStart(err error) error {
	_, isSyntax := errors.AsType[*json.SyntaxError](err)
	if err != nil && !isSyntax {
		return w.explainObject(err)
	}
	found, _, _ := bytes.Cut(w.kept.Bytes(), []byte("\n"))
	switch {
	case bytes.HasPrefix(found, []byte("\ufeff")):
		return errors.New("another file begins here, with a byte order mark: import one file at a time")
	case bytes.HasPrefix(found, []byte("{")):
		return errors.New("a comma is missing between two entries, or stands before the first")
	case bytes.HasPrefix(found, []byte(",")), bytes.HasPrefix(found, []byte("]")):
		return errors.New("a comma or bracket is misplaced: write the entries without commas between them, or like [{…}, {…}]")
	}
	return fmt.Errorf("%w, %.20q", ErrNoObject, found)
}

// explainObject returns the error for an object at which the decoder has failed.
func (w *window) explainObject(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return ErrTruncated
	}
	if _, isSyntax := errors.AsType[*json.SyntaxError](err); !isSyntax {
		return err
	}
	// The offset in the decoder's error lacks the bytes that Token has consumed.
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(w.kept.Bytes(), new(json.RawMessage)))
	if !ok {
		return err
	}
	before := w.kept.Bytes()[:syntax.Offset-1]
	if lines := bytes.Count(before, []byte("\n")); lines > 0 {
		return fmt.Errorf("the object is not closed, or line %d is not JSON: %w", w.line+lines, syntax)
	}
	return fmt.Errorf("the object is not JSON: %w", syntax)
}
