package dynamic

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/wire"
)

// Limits of the JSON of one value. JSON repeats the names for each element of a list, so a small schema and a small
// message could otherwise fill the memory.
const (
	maxJSONBytes = 8 << 20
	maxJSONDepth = 200
)

var errJSONLimit = fmt.Errorf("its JSON has more than %d MiB, or more than %d levels", maxJSONBytes>>20, maxJSONDepth)

// ToJSON returns one value of a field as JSON on one line. It includes the fields with zero values.
func (s *Schema) ToJSON(f *Field, value any) ([]byte, error) {
	p := printer{schema: s}
	p.value(f, value)
	if p.err != nil {
		return nil, p.err
	}
	return p.out, nil
}

// printer writes JSON, until its first error.
type printer struct {
	schema *Schema
	out    []byte
	depth  int
	err    error
}

func (p *printer) fail(err error) { p.err = cmp.Or(p.err, err) }

func (p *printer) write(text string) {
	if len(p.out)+len(text) > maxJSONBytes {
		p.fail(errJSONLimit)
	}
	if p.err == nil {
		p.out = append(p.out, text...)
	}
}

// literal writes a Go value as package json does.
func (p *printer) literal(value any) {
	if p.err != nil {
		return
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	p.fail(encoder.Encode(value))
	p.write(strings.TrimSuffix(text.String(), "\n"))
}

// name begins a member of an object.
func (p *printer) name(name string) {
	if p.err == nil && p.out[len(p.out)-1] != '{' {
		p.write(",")
	}
	p.literal(name)
	p.write(":")
}

func (p *printer) value(f *Field, value any) {
	switch v := value.(type) {
	case *Message:
		p.message(v)
	case int64, uint64:
		p.literal(fmt.Sprint(v))
	case float32:
		p.float(float64(v), v)
	case float64:
		p.float(v, v)
	case []byte:
		p.literal(append([]byte{}, v...)) // nil would be null
	case Enum:
		p.enum(f.enum, v)
	default:
		p.literal(v)
	}
}

func (p *printer) enum(e *enum, number Enum) {
	switch name, isKnown := e.names[int32(number)]; {
	case e == nullValue:
		p.literal(nil)
	case isKnown:
		p.literal(name)
	default:
		p.literal(number)
	}
}

// float writes a number, given both as a float64 and with its own precision.
func (p *printer) float(wide float64, exact any) {
	switch {
	case math.IsNaN(wide):
		p.literal("NaN")
	case math.IsInf(wide, 1):
		p.literal("Infinity")
	case math.IsInf(wide, -1):
		p.literal("-Infinity")
	default:
		p.literal(exact)
	}
}

func (p *printer) message(m *Message) {
	p.depth++
	switch {
	case p.err != nil || p.depth > maxJSONDepth:
		p.fail(errJSONLimit)
	case isWellKnown(m.typ):
		p.wellKnown(m)
	default:
		p.write("{")
		p.fields(m)
		p.write("}")
	}
	p.depth--
}

func (p *printer) fields(m *Message) {
	for _, f := range m.typ.Fields {
		isAbsent := f.HasPresence && m.values[f] == nil
		if isAbsent && (f.oneof != 0 || f.acceptsNull()) {
			continue
		}
		p.name(f.jsonName)
		if isAbsent {
			p.literal(nil)
		} else {
			p.field(m, f)
		}
	}
}

func (p *printer) field(m *Message, f *Field) {
	switch {
	case f.Key() != nil:
		values := make(map[string]any)
		for _, entry := range m.values[f] {
			values[fmt.Sprint(entry.(*Message).at(0))] = entry.(*Message).at(1)
		}
		p.write("{")
		for _, key := range slices.Sorted(maps.Keys(values)) {
			p.name(key)
			p.value(f.Value(), values[key])
		}
		p.write("}")
	case f.IsRepeated:
		p.write("[")
		for i, value := range m.values[f] {
			if i > 0 {
				p.write(",")
			}
			p.value(f, value)
		}
		p.write("]")
	default:
		p.value(f, m.orZero(f))
	}
}

func (p *printer) wellKnown(m *Message) {
	first := m.typ.Fields[0]
	switch m.typ.Name {
	case TimestampName:
		p.timestamp(TimestampOf(m))
	case durationName:
		p.duration(&wire.Duration{Seconds: m.at(0).(int64), Nanos: m.at(1).(int32)})
	case fieldMaskName:
		var paths []string
		for _, path := range m.values[first] {
			paths = append(paths, camelCase(path.(string)))
		}
		p.literal(strings.Join(paths, ","))
	case anyName:
		p.any(m.at(0).(string), m.at(1).([]byte))
	case valueName:
		p.field(m, cmp.Or(m.rivalOf(first), first))
	default:
		p.field(m, first)
	}
}

func (p *printer) timestamp(t *wire.Timestamp) {
	if !t.IsValid() {
		p.fail(errors.New("a timestamp is outside the years 1 to 9999"))
	}
	p.literal(t.Time().Format("2006-01-02T15:04:05") + fraction(t.Nanos) + "Z")
}

func (p *printer) duration(d *wire.Duration) {
	switch {
	case !d.IsValid():
		p.fail(errors.New("a duration is out of range"))
	case d.Seconds < 0 || d.Nanos < 0:
		p.literal(fmt.Sprintf("-%d%ss", -d.Seconds, fraction(-d.Nanos)))
	default:
		p.literal(fmt.Sprintf("%d%ss", d.Seconds, fraction(d.Nanos)))
	}
}

// fraction returns the fraction of a second with 0, 3, 6 or 9 digits.
func fraction(nanos int32) string {
	text := fmt.Sprintf(".%09d", nanos)
	for _, zeros := range []string{"000", "000", ".000"} {
		text = strings.TrimSuffix(text, zeros)
	}
	return text
}

func (p *printer) any(url string, encoded []byte) {
	if url == "" && len(encoded) == 0 {
		p.write("{}")
		return
	}
	t, err := p.schema.typeAt(url)
	if err != nil {
		p.fail(err)
		return
	}
	inner, err := t.Decode(encoded)
	p.fail(err)
	p.write("{")
	p.name("@type")
	p.literal(url)
	if isWellKnown(t) {
		p.name("value")
		p.message(inner)
	} else {
		p.fields(inner)
	}
	p.write("}")
}

func (s *Schema) typeAt(url string) (*Type, error) {
	if t := s.Type(url[strings.LastIndex(url, "/")+1:]); t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("an Any has the @type %.100q, which is not in the schema", url)
}
