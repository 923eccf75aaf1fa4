package exactjson

import (
	"reflect"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// CanDecode reports whether the strings of a JSON document decode without loss: it is UTF-8, and has no half of a surrogate pair.
func CanDecode(document []byte) bool {
	for i := 0; i < len(document); i++ {
		if document[i] != '\\' {
			continue
		}
		first := escapedRune(document[i:])
		if utf16.IsSurrogate(first) {
			i += escapeBytes
			second := escapedRune(document[i:])
			if utf16.DecodeRune(first, second) == utf8.RuneError {
				return false
			}
		}
		i++ // the escaped character may be a backslash
	}
	return utf8.Valid(document)
}

const escapeBytes = len(`\u0000`)

// escapedRune returns the value of the \u escape at the start of a text, or 0.
func escapedRune(text []byte) rune {
	if len(text) < escapeBytes || string(text[:2]) != `\u` {
		return 0
	}
	value, _ := strconv.ParseUint(string(text[2:escapeBytes]), 16, 16)
	return rune(value)
}

// CanEncode reports whether all exported strings in a value are UTF-8. The value must have no cycle.
func CanEncode(value any) bool { return canEncode(reflect.ValueOf(value)) }

func canEncode(v reflect.Value) bool {
	ok := true
	switch v.Kind() {
	case reflect.String:
		return utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
		return canEncode(v.Elem())
	case reflect.Slice, reflect.Map:
		if v.Type().Elem().Kind() == reflect.Uint8 && v.Kind() == reflect.Slice {
			return true
		}
		for key, element := range v.Seq2() {
			ok = ok && canEncode(key) && canEncode(element)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Type().Field(i)
			if field.IsExported() || field.Anonymous {
				ok = ok && canEncode(v.Field(i))
			}
		}
	}
	return ok
}
