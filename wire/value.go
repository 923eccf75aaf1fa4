package wire

import (
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"unicode/utf8"
)

// maxExactInteger is the largest integer up to which a Value, whose numbers are doubles, has all of them.
const maxExactInteger = 1 << 53

// maxValueDepth is the largest number of nested lists and maps. A map takes three levels of DefaultDepth.
const maxValueDepth = DefaultDepth/3 - DefaultDepth/100

// NewValue converts nil, a bool, a number, a string, or a slice or a map with string keys of these. A []byte becomes a string
// in base64. It returns an error for other types, for text that is not UTF-8, and for an integer beyond ±2⁵³, which would be rounded.
func NewValue(v any) (*Value, error) { return newValue(reflect.ValueOf(v), 0) }

// NewStruct converts a map whose values NewValue accepts.
func NewStruct(fields map[string]any) (*Struct, error) {
	v, err := NewValue(fields)
	return v.GetStructValue(), err
}

// NewList converts a slice whose elements NewValue accepts.
func NewList(elements []any) (*ListValue, error) {
	v, err := NewValue(elements)
	return v.GetListValue(), err
}

func newValue(v reflect.Value, depth int) (*Value, error) {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v.Kind() == reflect.String && v.Type().Implements(reflect.TypeFor[number]()) {
		return numberValue(v.Interface().(number))
	}
	switch kind := v.Kind(); {
	case depth > maxValueDepth:
		return nil, fmt.Errorf("%w: the value has more than %d levels, or contains itself", ErrLimit, maxValueDepth)
	case !v.IsValid():
		return &Value{Kind: &Value_NullValue{}}, nil
	case kind == reflect.Bool:
		return &Value{Kind: &Value_BoolValue{v.Bool()}}, nil
	case v.CanFloat():
		return &Value{Kind: &Value_NumberValue{v.Float()}}, nil
	case v.CanInt() && -maxExactInteger <= v.Int() && v.Int() <= maxExactInteger:
		return &Value{Kind: &Value_NumberValue{float64(v.Int())}}, nil
	case v.CanUint() && v.Uint() <= maxExactInteger:
		return &Value{Kind: &Value_NumberValue{float64(v.Uint())}}, nil
	case v.CanInt(), v.CanUint():
		return nil, errRounded(v)
	case kind == reflect.String && !utf8.ValidString(v.String()):
		return nil, ErrUTF8
	case kind == reflect.String:
		return &Value{Kind: &Value_StringValue{v.String()}}, nil
	case v.Type() == reflect.TypeFor[[]byte]():
		return &Value{Kind: &Value_StringValue{base64.StdEncoding.EncodeToString(v.Bytes())}}, nil
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8: // bytes of another type have a meaning, as in json.RawMessage
		return listValue(v, depth)
	case kind == reflect.Map && v.Type().Key().Kind() == reflect.String:
		return structValue(v, depth)
	default:
		return nil, fmt.Errorf("wire: a Value cannot hold the type %s: convert it to a string, a number, a slice or a map with string keys", v.Type())
	}
}

// number is the json.Number of a decoder with UseNumber.
type number interface {
	Int64() (int64, error)
	Float64() (float64, error)
}

func numberValue(n number) (*Value, error) {
	integer, err := n.Int64()
	if errors.Is(err, strconv.ErrRange) {
		return nil, errRounded(n)
	}
	if err == nil {
		return NewValue(integer)
	}
	float, err := n.Float64()
	if err != nil {
		return nil, fmt.Errorf("wire: %w", err)
	}
	return NewValue(float)
}

func errRounded(integer any) error {
	return fmt.Errorf("wire: a Value would round the integer %v: pass it as a string", integer)
}

func listValue(v reflect.Value, depth int) (*Value, error) {
	list := &ListValue{Values: make([]Value, v.Len())}
	for i := range list.Values {
		element, err := newValue(v.Index(i), depth+1)
		if err != nil {
			return nil, err
		}
		list.Values[i] = *element
	}
	return &Value{Kind: &Value_ListValue{list}}, nil
}

func structValue(v reflect.Value, depth int) (*Value, error) {
	fields := make(map[string]*Value, v.Len())
	for key, element := range v.Seq2() {
		if !utf8.ValidString(key.String()) {
			return nil, ErrUTF8
		}
		var err error
		if fields[key.String()], err = newValue(element, depth+1); err != nil {
			return nil, err
		}
	}
	return &Value{Kind: &Value_StructValue{&Struct{Fields: fields}}}, nil
}

// AsInterface returns m as nil, a bool, a float64, a string, a []any or a map[string]any.
func (m *Value) AsInterface() any {
	switch m.GetKind().(type) {
	case *Value_BoolValue:
		return m.GetBoolValue()
	case *Value_NumberValue:
		return m.GetNumberValue()
	case *Value_StringValue:
		return m.GetStringValue()
	case *Value_ListValue:
		return m.GetListValue().AsSlice()
	case *Value_StructValue:
		return m.GetStructValue().AsMap()
	default:
		return nil
	}
}

// AsMap returns the fields of m, each as Value.AsInterface returns it.
func (m *Struct) AsMap() map[string]any {
	fields := make(map[string]any, len(m.GetFields()))
	for key, value := range m.GetFields() {
		fields[key] = value.AsInterface()
	}
	return fields
}

// AsSlice returns the elements of m, each as Value.AsInterface returns it.
func (m *ListValue) AsSlice() []any {
	elements := make([]any, len(m.GetValues()))
	for i := range elements {
		elements[i] = m.Values[i].AsInterface()
	}
	return elements
}
