package dynamic

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// FromJSON returns one value of a field for its JSON. Fields have their JSON names or those of the schema.
func (s *Schema) FromJSON(f *Field, text []byte) (any, error) {
	tree, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	return s.value(f, tree)
}

// acceptsNull reports whether null is a value of the field. Otherwise it stands for none.
func (f *Field) acceptsNull() bool {
	return !f.IsRepeated && (f.typeName == valueName || f.typeName == nullValueName)
}

// mismatch returns the error for a part of the JSON that is not what the type needs.
func mismatch(tree any, wanted string) error {
	text, _ := json.Marshal(tree) // it was JSON before
	return fmt.Errorf("got %.60s: give %s", text, wanted)
}

// oneOf lists the first of some names.
func oneOf(names []string) string {
	const maxListed = 20
	if len(names) > maxListed {
		names = append(names[:maxListed:maxListed], "…")
	}
	return "one of " + strings.Join(names, ", ")
}

func (s *Schema) value(f *Field, tree any) (any, error) {
	if f.Kind == KindMessage {
		return s.message(f.Type, tree)
	}
	return scalarFromJSON(f, tree)
}

func (s *Schema) message(t *Type, tree any) (*Message, error) {
	if isWellKnown(t) {
		return s.wellKnown(t, tree)
	}
	object, ok := tree.(map[string]any)
	if !ok {
		return nil, mismatch(tree, "an object with the fields of "+t.Name)
	}
	m, isGiven := newMessage(t), make(map[*Field]bool)
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f, err := t.namedInJSON(name)
		switch {
		case err != nil:
			return nil, err
		case object[name] == nil && !f.acceptsNull():
			continue
		case isGiven[f]:
			return nil, fmt.Errorf("%s is given twice", f.Name)
		case m.rivalOf(f) != nil:
			return nil, fmt.Errorf("%s and %s are cases of a oneof: give only one", m.rivalOf(f).Name, f.Name)
		}
		isGiven[f] = true
		if err := s.setField(m, f, object[name]); err != nil {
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

func (s *Schema) setField(m *Message, f *Field, tree any) error {
	if f.Key() != nil {
		return s.setMap(m, f, tree)
	}
	elements, isArray := tree.([]any)
	if !f.IsRepeated {
		elements = []any{tree}
	} else if !isArray {
		return mismatch(tree, "an array")
	}
	for _, element := range elements {
		value, err := s.value(f, element)
		if err != nil {
			return err
		}
		m.add(f, value)
	}
	return nil
}

func (s *Schema) setMap(m *Message, f *Field, tree any) error {
	object, ok := tree.(map[string]any)
	if !ok {
		return mismatch(tree, "an object")
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		key, err := ParseKey(f.Key(), name)
		if err != nil {
			return err
		}
		value, err := s.value(f.Value(), object[name])
		if err != nil {
			return fmt.Errorf("%.100q: %w", name, err)
		}
		m.add(f, messageOf(f.Type, key, value))
	}
	return nil
}

func (s *Schema) wellKnown(t *Type, tree any) (*Message, error) {
	m := newMessage(t)
	switch t.Name {
	case TimestampName:
		return timestampFromJSON(t, tree)
	case durationName:
		return durationFromJSON(t, tree)
	case fieldMaskName:
		return fieldMaskFromJSON(t, tree)
	case anyName:
		return s.any(t, tree)
	case valueName:
		return m, s.setField(m, t.Named(caseOfValue(tree)), tree)
	}
	return m, s.setField(m, t.Fields[0], tree)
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
	case map[string]any:
		return "struct_value"
	case []any:
		return "list_value"
	}
	return "null_value"
}

func (s *Schema) any(t *Type, tree any) (*Message, error) {
	object, isObject := tree.(map[string]any)
	if isObject && len(object) == 0 {
		return newMessage(t), nil
	}
	url, ok := object["@type"].(string)
	if !ok {
		return nil, mismatch(tree, `an object with "@type"`)
	}
	inner, err := s.typeAt(url)
	if err != nil {
		return nil, err
	}
	delete(object, "@type")
	if isWellKnown(inner) {
		if tree, ok = object["value"]; !ok || len(object) > 1 {
			return nil, mismatch(object, `"@type" and "value"`)
		}
	}
	content, err := s.message(inner, tree)
	if err != nil {
		return nil, err
	}
	return messageOf(t, url, content.AppendTo(nil)), nil
}
