package smallfile

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// ReadText is Read for a file that people write. It returns the result of Text.
func ReadText(name string, limit int) ([]byte, error) {
	content, err := Read(name, limit)
	return Text(content), err
}

// Text undoes what editors and shells do to a text: UTF-16, as PowerShell writes it, byte order marks, line ends
// of other systems, and the character with which DOS ends a file.
func Text(content []byte) []byte {
	if len(content) == 0 {
		return content
	}
	if order := utf16Order(content); order != nil {
		units := make([]uint16, len(content)/2)
		for i := range units {
			units[i] = order.Uint16(content[2*i:])
		}
		content = []byte(string(utf16.Decode(units)))
	}
	content = bytes.TrimSuffix(bytes.TrimLeft(content, "\ufeff"), []byte("\x1a"))
	// Files that were joined have a mark at the start of each.
	for _, end := range []string{"\r\n", "\r", "\n\ufeff"} {
		if bytes.Contains(content, []byte(end)) {
			content = bytes.ReplaceAll(content, []byte(end), []byte("\n"))
		}
	}
	return content
}

// utf16Order returns the byte order of a text in UTF-16, or nil. Without a mark, it must begin with two
// characters of ASCII.
func utf16Order(content []byte) binary.ByteOrder {
	if len(content) < 2 || len(content)%2 != 0 {
		return nil
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		isASCII := func(at int) bool { return at < len(content) && order.Uint16(content[at:])-1 < 0x7f }
		if order.Uint16(content) == 0xfeff || isASCII(0) && isASCII(2) {
			return order
		}
	}
	return nil
}
