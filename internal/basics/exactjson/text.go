package exactjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"
)

// Text is a key or a value.
type Text string

// ErrNotText is the error for a Text that is not UTF-8.
var ErrNotText = errors.New("a key or value is not valid UTF-8: keys must be text; send other values as base64")

// UnmarshalJSON refuses bytes that are not UTF-8, and halves of surrogate pairs.
func (t *Text) UnmarshalJSON(data []byte) error {
	if err := json.Unmarshal(data, (*string)(t)); err != nil {
		return err
	}
	replacement := []byte(string(utf8.RuneError))
	found := bytes.Count([]byte(*t), replacement)
	if found == 0 {
		return nil
	}
	escapes := bytes.ToLower(bytes.ReplaceAll(data, []byte(`\\`), []byte(" ")))
	if found > bytes.Count(data, replacement)+bytes.Count(escapes, []byte(`\ufffd`)) {
		return ErrNotText
	}
	return nil
}
