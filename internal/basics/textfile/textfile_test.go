package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"
)

func inUTF16(text string, order unicode.Endianness) string {
	encoded, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(text)
	return encoded
}

func TestMarksAndLineEndsAreHonoured(t *testing.T) {
	text := strings.Repeat("é 🙂\u200c\n", 1000) // more than a buffer of the decoder
	for content, want := range map[string]string{
		"": "", "a": "a", "\ufeff": "", "\ufeff" + text: text, "\ufeff\ufffd": "\ufffd", "a\r\nb\rc\n": "a\nb\nc\n",
		inUTF16(text, unicode.LittleEndian): text, inUTF16(text, unicode.BigEndian): text,
	} {
		if got, err := Decode([]byte(content)); string(got) != want || err != nil {
			t.Errorf("%.20q: %.20q, %v", content, got, err)
		}
	}
	got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(inUTF16(text, unicode.LittleEndian)))))
	if string(got) != text || err != nil {
		t.Errorf("byte by byte: %.20q, %v", got, err)
	}
}

func TestNothingIsGuessedOrReplaced(t *testing.T) {
	wide := inUTF16("a\nb", unicode.LittleEndian)
	for content, want := range map[string]Error{
		"a\ncaf\xe9": {2, errNotUTF8}, "\ufeffa\rcaf\xe9": {2, errNotUTF8}, wide[2:]: {1, errZeroByte}, "\xff\xfe\x00\x00a\x00\x00\x00": {1, errZeroByte},
		wide + "\x00\xd8c\x00": {2, errNotUTF16}, wide + "c": {2, errNotUTF16}, "\ufeffa\n\ufeffb": {2, errJoined},
	} {
		if _, err := Decode([]byte(content)); err == nil || err.Error() != want.Error() {
			t.Errorf("%q: %v, want %v", content, err, &want)
		}
	}
}
