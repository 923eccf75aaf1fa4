package dynamic

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
)

// This file reads JSON for fromjson.go, as a tree of nil, bool, json.Number, string, jsonArray and jsonObject. The last two stay
// text until they are read, because a decoded list takes dozens of times the memory of its text.

type (
	// jsonArray is the text of a valid array, from bracket to bracket.
	jsonArray []byte
	// jsonObject is the text of a valid object, from brace to brace.
	jsonObject []byte
)

var errNotText = errors.New("a string is not valid UTF-8")

// parseJSON returns the tree of a text, and shares its memory. Unlike json.Unmarshal, it refuses invalid strings, instead of
// changing them.
func parseJSON(text []byte) (any, error) {
	switch {
	case !json.Valid(text):
		return nil, fmt.Errorf("it is not JSON: %w", json.Unmarshal(text, new(json.RawMessage)))
	case !exactjson.CanDecode(text):
		return nil, errNotText
	}
	for _, depth := range separators(text) {
		if depth > maxJSONDepth+1 { // the innermost level may be empty
			return nil, fmt.Errorf("it has more than %d levels", maxJSONDepth)
		}
	}
	return treeOf(bytes.TrimSpace(text)), nil
}

// treeOf returns the tree of a valid text without white space around it.
func treeOf(text []byte) any {
	switch text[0] {
	case '[':
		return jsonArray(text)
	case '{':
		return jsonObject(text)
	case '"':
		var s string
		_ = json.Unmarshal(text, &s) // it is valid
		return s
	case 't', 'f':
		return text[0] == 't'
	case 'n':
		return nil
	}
	return json.Number(text)
}

// separators yields the position of each comma, colon and closing bracket or brace that ends a value or a name, and the number
// of arrays and objects around that.
func separators(text []byte) iter.Seq2[int, int] {
	return func(yield func(position, depth int) bool) {
		depth, isQuoted := 0, false
		for i := 0; i < len(text); i++ {
			switch c := text[i]; {
			case c == '\\':
				i++
			case c == '"':
				isQuoted = !isQuoted
			case isQuoted: // a string can contain any character
			case c == '[' || c == '{':
				depth++
			case c == ',' || c == ':':
				if !yield(i, depth) {
					return
				}
			case c == ']' || c == '}':
				if !yield(i, depth) {
					return
				}
				depth--
			}
		}
	}
}

// partsOf yields the elements of an array, or the names and values of an object in turn.
func partsOf(text []byte) iter.Seq[any] {
	return func(yield func(any) bool) {
		start := 1
		for end, depth := range separators(text) {
			if depth > 1 {
				continue
			}
			part := bytes.TrimSpace(text[start:end])
			if len(part) == 0 || !yield(treeOf(part)) {
				return
			}
			start = end + 1
		}
	}
}

// members yields the names and values in the order of the text. A name may be repeated.
func (o jsonObject) members() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		name, hasName := "", false
		for part := range partsOf(o) {
			if !hasName {
				name = part.(string)
			} else if !yield(name, part) {
				return
			}
			hasName = !hasName
		}
	}
}

// excerptOf returns the beginning of a tree as JSON on one line, for an error.
func excerptOf(tree any) string {
	var text bytes.Buffer
	switch v := tree.(type) {
	case jsonArray:
		_ = json.Compact(&text, v) // it is valid
	case jsonObject:
		_ = json.Compact(&text, v)
	case string:
		_ = json.NewEncoder(&text).Encode(fmt.Sprintf("%.60s", v))
	default:
		_ = json.NewEncoder(&text).Encode(v)
	}
	return fmt.Sprintf("%.60s", bytes.TrimSpace(text.Bytes()))
}
