package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Error names the first line of a file that is not text.
type Error struct {
	// Line counts from 1.
	Line int
	// Cause includes the remedy.
	Cause error
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Cause) }

var (
	errNotUTF8  = errors.New("the text is not UTF-8: save the file as UTF-8")
	errNotUTF16 = errors.New("the text in UTF-16 is damaged: restore it, and save the file as UTF-8")
	errZeroByte = errors.New("the text has a zero byte, as in binary data or in UTF-16 without a byte order mark: save the file as UTF-8")
	errJoined   = errors.New("the line begins with a byte order mark, as in files that were joined: remove the mark")
)

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Decode returns the text of a file in UTF-8, with \n as the end of each line. An error is an *Error, and comes with as much
// of the file as could be decoded.
func Decode(content []byte) ([]byte, error) {
	decoded, err := io.ReadAll(NewReader(bytes.NewReader(content)))
	text := []byte(lineEnds.Replace(string(decoded)))
	number := 0
	for line := range bytes.Lines(text) {
		number++
		switch {
		case !utf8.Valid(line):
			return text, &Error{number, errNotUTF8}
		case bytes.HasPrefix(line, []byte("\ufeff")): // a parser of PEM would skip the block behind it
			return text, &Error{number, errJoined}
		}
	}
	if err != nil {
		return text, &Error{1 + bytes.Count(text, []byte("\n")), err}
	}
	return text, nil
}

// NewReader decodes a file of any size. It keeps the line ends, and leaves it to its caller to refuse bytes that are not UTF-8.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, checked{unicode.BOMOverride(transform.Nop)})
}

// checked fails at a zero byte, and where its decoder has replaced damaged UTF-16 by U+FFFD.
type checked struct{ transform.Transformer }

// Transform implements transform.Transformer.
func (c checked) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = c.Transformer.Transform(dst, src, atEOF)
	text := dst[:written]
	if zero := bytes.IndexByte(text, 0); zero >= 0 {
		return zero, read, errZeroByte
	}
	isUTF8 := bytes.HasSuffix(src[:read], text) // it passes unchanged, and may have U+FFFD itself
	if replaced := bytes.Index(text, []byte("\ufffd")); replaced >= 0 && !isUTF8 {
		return replaced, read, errNotUTF16
	}
	return written, read, err
}
