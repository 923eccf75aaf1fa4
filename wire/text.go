package wire

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"
)

// printable is a pointer to a generated message.
type printable interface{ UnknownFields() []byte }

// Text returns the result of a generated method String: the name of the type, and the fields that are set.
func Text(m printable) string {
	v := reflect.ValueOf(m)
	if v.IsNil() {
		return "<nil>"
	}
	var p printer
	p.WriteString(v.Elem().Type().Name())
	p.fields(m)
	return p.String()
}

// Format is the body of a generated method Format.
func Format(f fmt.State, verb rune, m printable) {
	if verb == 'v' {
		verb = 's' // so that %#v adds no quotes
	}
	fmt.Fprintf(f, fmt.FormatString(f, verb), Text(m))
}

// printer writes messages as text.
type printer struct{ strings.Builder }

// fields writes the fields of a message in braces. A oneof appears as its case.
func (p *printer) fields(m printable) {
	p.WriteString("{")
	separator := ""
	for field, v := range reflect.ValueOf(m).Elem().Fields() {
		if !field.IsExported() || isAbsent(v) {
			continue
		}
		if v.Kind() == reflect.Interface {
			wrapper := v.Elem().Elem()
			field, v = wrapper.Type().Field(0), wrapper.Field(0)
		}
		p.WriteString(separator + field.Name + ": ")
		if field.Tag.Get("wire") == "redact" {
			p.WriteString("[redacted]")
		} else {
			p.value(v)
		}
		separator = ", "
	}
	if n := len(m.UnknownFields()); n > 0 {
		fmt.Fprintf(p, "%sunknown: %d bytes", separator, n)
	}
	p.WriteString("}")
}

func isAbsent(field reflect.Value) bool {
	if field.CanFloat() {
		return math.Float64bits(field.Float()) == 0 // negative zero is encoded
	}
	return field.IsZero() || field.Kind() == reflect.Interface && field.Elem().IsNil()
}

func (p *printer) value(v reflect.Value) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && v.IsNil():
		p.WriteString("{}")
	case kind == reflect.Pointer:
		p.value(v.Elem())
	case kind == reflect.Struct:
		p.message(v.Addr().Interface().(printable))
	case kind == reflect.String, v.Type() == reflect.TypeFor[[]byte]():
		fmt.Fprintf(p, "%q", v)
	case kind == reflect.Slice:
		p.WriteString("[")
		for i := range v.Len() {
			p.separate(i)
			p.value(v.Index(i))
		}
		p.WriteString("]")
	case kind == reflect.Map:
		p.WriteString("{")
		for i, key := range slices.SortedFunc(v.Seq(), compareKeys) {
			p.separate(i)
			p.value(key)
			p.WriteString(": ")
			p.value(v.MapIndex(key))
		}
		p.WriteString("}")
	default:
		fmt.Fprint(p, v)
	}
}

func (p *printer) separate(index int) {
	if index > 0 {
		p.WriteString(", ")
	}
}

// message writes a message inside another one. Times appear as in package time.
func (p *printer) message(m printable) {
	if t, ok := m.(*Timestamp); ok && t.IsValid() {
		p.WriteString(t.Time().Format(time.RFC3339Nano))
	} else if d, ok := m.(*Duration); ok && d.Equal(NewDuration(d.Duration())) {
		p.WriteString(d.Duration().String())
	} else {
		p.fields(m)
	}
}

func compareKeys(a, b reflect.Value) int {
	switch {
	case a.CanInt():
		return cmp.Compare(a.Int(), b.Int())
	case a.CanUint():
		return cmp.Compare(a.Uint(), b.Uint())
	default:
		return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
	}
}
