package openapi

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// keywords are those that check applies, and annotations.
var keywords = strings.Fields("$ref type const enum pattern format required properties additionalProperties items allOf oneOf description default contentEncoding x-status")

// Validate checks a value that package json has decoded.
func (d *Document) Validate(schema Node, value any) error {
	named, err := d.check(schema, value)
	if object, isObject := value.(map[string]any); isObject && err == nil && named != nil {
		for _, name := range slices.Sorted(maps.Keys(object)) {
			if !named[name] {
				return fmt.Errorf("the field %q is not documented", name)
			}
		}
	}
	return err
}

// check applies a schema to a value. It returns the fields that the schema allows, or nil if it says nothing about fields.
func (d *Document) check(schema Node, value any) (named map[string]bool, err error) {
	if err := checkScalar(schema, value); err != nil {
		return nil, err
	}
	if list, isList := value.([]any); isList && schema.Has("items") {
		for i, item := range list {
			if err := d.Validate(schema.Get("items"), item); err != nil {
				return nil, fmt.Errorf("item %d: %w", i, err)
			}
		}
	}
	if object, isObject := value.(map[string]any); isObject {
		if named, err = d.checkFields(schema, object); err != nil {
			return nil, err
		}
	}
	parts := schema.Get("allOf").List()
	if schema.Has("$ref") {
		parts = append(parts, d.Resolve(schema))
	}
	var ofParts []map[string]bool
	for _, part := range parts {
		fields, err := d.check(part, value)
		if err != nil {
			return nil, err
		}
		ofParts = append(ofParts, fields)
	}
	if schema.Has("oneOf") {
		fields, err := d.checkOneOf(schema.Get("oneOf").List(), value)
		if err != nil {
			return nil, err
		}
		ofParts = append(ofParts, fields)
	}
	for _, more := range ofParts {
		if named == nil {
			named = more
		}
		maps.Copy(named, more)
	}
	return named, nil
}

func (d *Document) checkFields(schema Node, object map[string]any) (named map[string]bool, err error) {
	for _, name := range schema.Get("required").Texts() {
		if _, has := object[name]; !has {
			return nil, fmt.Errorf("the field %q is missing", name)
		}
	}
	if !schema.Has("properties") && !schema.Has("additionalProperties") {
		return nil, nil
	}
	named = map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		field := schema.Get("properties", name)
		if field.Value == nil {
			field = schema.Get("additionalProperties")
		}
		named[name] = field.Value != nil
		if err := d.Validate(field, object[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	maps.DeleteFunc(named, func(_ string, isNamed bool) bool { return !isNamed })
	return named, nil
}

func (d *Document) checkOneOf(choices []Node, value any) (named map[string]bool, err error) {
	var problems []error
	for _, choice := range choices {
		if fields, err := d.check(choice, value); err != nil {
			problems = append(problems, err)
		} else {
			named = fields
		}
	}
	if matches := len(choices) - len(problems); matches != 1 {
		return nil, errors.Join(fmt.Errorf("%d of the choices match", matches), errors.Join(problems...))
	}
	return named, nil
}

func checkScalar(schema Node, value any) error {
	if types := schema.Get("type").Texts(); len(types) > 0 && !slices.ContainsFunc(types, func(name string) bool { return hasType(value, name) }) {
		return fmt.Errorf("%v has not the type %v", value, types)
	}
	text, isText := value.(string)
	switch {
	case schema.Has("const") && schema.Get("const").Value != value:
		return fmt.Errorf("%v is not %v", value, schema.Get("const").Value)
	case schema.Has("enum") && !slices.Contains(schema.Get("enum").Texts(), text):
		return fmt.Errorf("%v is not one of %v", value, schema.Get("enum").Value)
	case isText && schema.Has("pattern") && !regexp.MustCompile(schema.Get("pattern").Text()).MatchString(text):
		return fmt.Errorf("%q does not match %s", text, schema.Get("pattern").Text())
	case isText && schema.Get("format").Text() == "date-time":
		_, err := time.Parse(time.RFC3339, text)
		return err
	}
	return nil
}

func hasType(value any, name string) bool {
	switch v := value.(type) {
	case string:
		return name == "string"
	case bool:
		return name == "boolean"
	case float64:
		return name == "number" || name == "integer" && v == math.Trunc(v)
	case []any:
		return name == "array"
	case map[string]any:
		return name == "object"
	}
	return name == "null"
}

// Lint returns an error if a schema or one within it has an unknown keyword, refers to nothing, or has a form
// from which openapi-typescript loses fields.
func (d *Document) Lint(schema Node) error {
	var problems []error
	for _, key := range schema.Keys() {
		if !slices.Contains(keywords, key) {
			problems = append(problems, fmt.Errorf("unknown keyword %q: a text with a comma needs quotes", key))
		}
		if schema.Has("$ref") && !slices.Contains([]string{"$ref", "description", "default"}, key) {
			problems = append(problems, fmt.Errorf("generators ignore %q beside $ref: write allOf: [{$ref: %q}]", key, schema.Get("$ref").Text()))
		}
	}
	if slices.Contains(schema.Get("type").Texts(), "object") && !slices.ContainsFunc([]string{"properties", "additionalProperties", "oneOf", "allOf"}, schema.Has) {
		problems = append(problems, fmt.Errorf("generators allow no field in %v: add properties, or additionalProperties: true", schema.Value))
	}
	if schema.Has("$ref") && d.Resolve(schema).Value == nil {
		problems = append(problems, fmt.Errorf("there is no %s", schema.Get("$ref").Text()))
	}
	for _, inner := range slices.Concat(schema.Get("allOf").List(), schema.Get("oneOf").List(), schema.Get("properties").List(), []Node{schema.Get("items"), schema.Get("additionalProperties")}) {
		if inner.Value != nil {
			problems = append(problems, d.Lint(inner))
		}
	}
	return errors.Join(problems...)
}
