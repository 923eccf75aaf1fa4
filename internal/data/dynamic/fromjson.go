package dynamic

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
)

// This file converts JSON to values. It encodes each message as soon as it has read it, and stops at a limit for the encoding. So
// the memory depends on that limit, and not on the length of the text.

// ErrTooLarge means that the encoding of a message exceeds a limit.
var ErrTooLarge = errors.New("the encoded message is too large")

// maxFieldBytes is the limit of FromJSON. It is twice the size of an entry of cluster state.
const maxFieldBytes = 128 << 10

// FromJSON returns one value of a field of cluster state for its JSON. Fields have their JSON names or those of the schema.
func (s *Schema) FromJSON(f *Field, text []byte) (any, error) {
	if f.Kind == KindMessage {
		encoded, err := s.EncodeJSON(f.Type, text, maxFieldBytes)
		if err != nil {
			return nil, err
		}
		return f.Type.Decode(encoded)
	}
	tree, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	return scalarFromJSON(f, tree)
}

// EncodeJSON returns the encoded message for its JSON. Above maxBytes, the error matches ErrTooLarge. It does not check the limits
// of Type.Decode.
func (s *Schema) EncodeJSON(t *Type, text []byte, maxBytes int) ([]byte, error) {
	tree, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	c := converter{schema: s, maxBytes: maxBytes}
	return c.encode(t, tree)
}

// converter converts one text. In the Messages that it builds, the value of a message field is its encoding, as []byte.
type converter struct {
	schema *Schema
	// maxBytes is the limit for the encoding.
	maxBytes int
	// listedBytes is the least that the elements and map entries so far take in the encoding.
	listedBytes int
}

func (c *converter) checkSize(bytes int) error {
	if bytes > c.maxBytes {
		return fmt.Errorf("%w: it has more than %d bytes: split it", ErrTooLarge, c.maxBytes)
	}
	return nil
}

// countElement counts an element or map entry. before is listedBytes from before its conversion, which has counted its inner lists.
func (c *converter) countElement(before int, value any) error {
	c.listedBytes = before + 1
	switch v := value.(type) {
	case string:
		c.listedBytes += 1 + len(v)
	case []byte:
		c.listedBytes += 1 + len(v)
	}
	return c.checkSize(c.listedBytes)
}

// acceptsNull reports whether null is a value of the field. Otherwise it stands for none.
func (f *Field) acceptsNull() bool {
	return !f.IsRepeated && (f.typeName == valueName || f.typeName == nullValueName)
}

// mismatch returns the error for a part of the JSON that is not what the type needs.
func mismatch(tree any, wanted string) error {
	return fmt.Errorf("got %s: give %s", excerptOf(tree), wanted)
}

func givenTwice(name string) error { return fmt.Errorf("%.100q is given twice", name) }

// oneOf lists the first of some names.
func oneOf(names []string) string {
	const maxListed = 20
	if len(names) > maxListed {
		names = append(names[:maxListed:maxListed], "…")
	}
	return "one of " + strings.Join(names, ", ")
}

func (c *converter) value(f *Field, tree any) (any, error) {
	if f.Kind == KindMessage {
		return c.encode(f.Type, tree)
	}
	return scalarFromJSON(f, tree)
}

func (c *converter) encode(t *Type, tree any) ([]byte, error) {
	m, err := c.message(t, tree)
	if err != nil {
		return nil, err
	}
	encoded := m.AppendTo(nil)
	return encoded, c.checkSize(len(encoded))
}

func (c *converter) message(t *Type, tree any) (*Message, error) {
	if isWellKnown(t) {
		return c.wellKnown(t, tree)
	}
	object, ok := tree.(jsonObject)
	if !ok {
		return nil, mismatch(tree, "an object with the fields of "+t.Name)
	}
	return c.fields(t, object.members())
}

func (c *converter) fields(t *Type, members iter.Seq2[string, any]) (*Message, error) {
	m, isNamed, isGiven := newMessage(t), make(map[string]bool), make(map[*Field]bool)
	for name, tree := range members {
		if isNamed[name] {
			return nil, givenTwice(name)
		}
		isNamed[name] = true
		f, err := t.namedInJSON(name)
		switch {
		case err != nil:
			return nil, err
		case tree == nil && !f.acceptsNull():
			continue
		case isGiven[f]:
			return nil, fmt.Errorf("%s is given twice", f.Name)
		case m.rivalOf(f) != nil:
			return nil, fmt.Errorf("%s and %s are cases of a oneof: give only one", m.rivalOf(f).Name, f.Name)
		}
		isGiven[f] = true
		if err := c.setField(m, f, tree); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return m, nil
}

func (t *Type) namedInJSON(name string) (*Field, error) {
	if i := slices.IndexFunc(t.Fields, func(f *Field) bool { return f.jsonName == name }); i >= 0 {
		return t.Fields[i], nil
	}
	if f := t.Named(name); f != nil {
		return f, nil
	}
	if len(t.Fields) == 0 {
		return nil, fmt.Errorf("%s has no fields: give {}", t.Name)
	}
	var names []string
	for _, f := range t.Fields {
		names = append(names, f.Name)
	}
	return nil, fmt.Errorf("%s has no field %.100q: give %s", t.Name, name, oneOf(names))
}

func (c *converter) setField(m *Message, f *Field, tree any) error {
	switch {
	case f.Key() != nil:
		return c.setMap(m, f, tree)
	case f.IsRepeated:
		return c.setList(m, f, tree)
	}
	value, err := c.value(f, tree)
	if err == nil {
		m.add(f, value)
	}
	return err
}

func (c *converter) setList(m *Message, f *Field, tree any) error {
	array, ok := tree.(jsonArray)
	if !ok {
		return mismatch(tree, "an array")
	}
	for element := range partsOf(array) {
		before := c.listedBytes
		value, err := c.value(f, element)
		if err != nil {
			return err
		}
		if err := c.countElement(before, value); err != nil {
			return err
		}
		m.add(f, value)
	}
	return nil
}

// setMap sorts the entries, so that equal values have equal encodings.
func (c *converter) setMap(m *Message, f *Field, tree any) error {
	object, ok := tree.(jsonObject)
	if !ok {
		return mismatch(tree, "an object")
	}
	entries := make(map[string][]byte)
	for name, element := range object.members() {
		if entries[name] != nil {
			return givenTwice(name)
		}
		key, err := ParseKey(f.Key(), name)
		if err != nil {
			return err
		}
		before := c.listedBytes
		value, err := c.value(f.Value(), element)
		if err != nil {
			return fmt.Errorf("%.100q: %w", name, err)
		}
		entries[name] = messageOf(f.Type, key, value).AppendTo(nil)
		if err := c.countElement(before, entries[name]); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		m.add(f, entries[name])
	}
	return nil
}

func (c *converter) wellKnown(t *Type, tree any) (*Message, error) {
	m := newMessage(t)
	switch t.Name {
	case TimestampName:
		return timestampFromJSON(t, tree)
	case durationName:
		return durationFromJSON(t, tree)
	case fieldMaskName:
		return c.fieldMask(t, tree)
	case anyName:
		return c.any(t, tree)
	case valueName:
		return m, c.setField(m, t.Named(caseOfValue(tree)), tree)
	}
	return m, c.setField(m, t.Fields[0], tree)
}

// caseOfValue returns the field of a google.protobuf.Value that holds a part of the JSON.
func caseOfValue(tree any) string {
	switch tree.(type) {
	case json.Number:
		return "number_value"
	case string:
		return "string_value"
	case bool:
		return "bool_value"
	case jsonObject:
		return "struct_value"
	case jsonArray:
		return "list_value"
	}
	return "null_value"
}

// anyObject is the JSON of a google.protobuf.Any.
type anyObject struct {
	jsonObject
	// url is the member "@type", or nil.
	url any
	// value is the member "value", if hasValue.
	value    any
	hasValue bool
	count    int
}

func readAny(object jsonObject) (anyObject, error) {
	a, hasURL := anyObject{jsonObject: object}, false
	for name, tree := range object.members() {
		a.count++
		switch {
		case name == "@type" && hasURL:
			return a, givenTwice(name)
		case name == "@type":
			a.url, hasURL = tree, true
		case name == "value":
			a.value, a.hasValue = tree, true
		}
	}
	return a, nil
}

// isWrapper reports whether the object has only "@type" and "value".
func (a anyObject) isWrapper() bool { return a.hasValue && a.count == 2 }

// fields yields the members but "@type".
func (a anyObject) fields(yield func(string, any) bool) {
	for name, tree := range a.members() {
		if name != "@type" && !yield(name, tree) {
			return
		}
	}
}

func (c *converter) any(t *Type, tree any) (*Message, error) {
	object, isObject := tree.(jsonObject)
	a, err := readAny(object)
	url, hasURL := a.url.(string)
	switch {
	case err != nil:
		return nil, err
	case isObject && a.count == 0:
		return newMessage(t), nil
	case !hasURL:
		return nil, mismatch(tree, `an object with "@type"`)
	}
	inner, err := c.schema.typeAt(url)
	if err != nil {
		return nil, err
	}
	content, err := c.contentOfAny(inner, a)
	if err != nil {
		return nil, err
	}
	return messageOf(t, url, content.AppendTo(nil)), nil
}

func (c *converter) contentOfAny(t *Type, a anyObject) (*Message, error) {
	switch {
	case t.Name == emptyName && a.isWrapper(): // encoders differ in whether they write it
		return c.message(t, a.value)
	case !isWellKnown(t):
		return c.fields(t, a.fields)
	case !a.isWrapper():
		return nil, mismatch(a.jsonObject, `"@type" and "value"`)
	}
	return c.message(t, a.value)
}
