package dynamic

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
)

// maxJSONValues limits the memory for a text. Each value that is not zero takes a byte of an entry, which has 64 KiB.
const maxJSONValues = 1 << 19

var errNotText = errors.New("a string is not valid UTF-8")

// parseJSON returns a text as nil, bool, json.Number, string, []any or map[string]any. Unlike json.Unmarshal, it refuses
// repeated names and invalid strings, instead of changing them.
func parseJSON(text []byte) (any, error) {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return nil, fmt.Errorf("it is not JSON: %w", err)
	}
	r := treeReader{text: text, decoder: json.NewDecoder(bytes.NewReader(text))}
	r.decoder.UseNumber()
	return r.value(0)
}

// treeReader reads a text whose syntax is valid.
type treeReader struct {
	text    []byte
	decoder *json.Decoder
	values  int
}

func (r *treeReader) value(depth int) (any, error) {
	r.values++
	if r.values > maxJSONValues || depth > maxJSONDepth {
		return nil, fmt.Errorf("it has more than %d values, or more than %d levels", maxJSONValues, maxJSONDepth)
	}
	start := r.decoder.InputOffset()
	token, err := r.decoder.Token()
	switch token {
	case json.Delim('['):
		return r.array(depth + 1)
	case json.Delim('{'):
		return r.object(depth + 1)
	}
	if _, isString := token.(string); isString {
		quoted := bytes.TrimLeft(r.text[start:r.decoder.InputOffset()], ",: \t\r\n")
		if new(exactjson.Text).UnmarshalJSON(quoted) != nil {
			return nil, errNotText
		}
	}
	return token, err
}

func (r *treeReader) array(depth int) (any, error) {
	var array []any
	for r.decoder.More() {
		element, err := r.value(depth)
		if err != nil {
			return nil, err
		}
		array = append(array, element)
	}
	_, err := r.decoder.Token()
	return array, err
}

func (r *treeReader) object(depth int) (any, error) {
	object := make(map[string]any)
	for r.decoder.More() {
		token, err := r.value(depth)
		if err != nil {
			return nil, err
		}
		name := token.(string)
		if _, isRepeated := object[name]; isRepeated {
			return nil, fmt.Errorf("%.100q is given twice", name)
		}
		if object[name], err = r.value(depth); err != nil {
			return nil, err
		}
	}
	_, err := r.decoder.Token()
	return object, err
}
