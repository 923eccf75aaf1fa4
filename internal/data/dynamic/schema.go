package dynamic

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/data/descriptor"
)

// Limits of a schema. A full name repeats the names around it, so its length also limits the nesting.
const (
	maxNameBytes    = 512
	maxDeclarations = 1 << 17
)

// Schema has the types of a FileDescriptorSet, and the well-known ones. It is immutable.
type Schema struct {
	// Set is the argument of Parse.
	Set   string
	types map[string]*Type
}

// Type returns the message with a full name, or nil.
func (s *Schema) Type(name string) *Type { return s.types[name] }

// Parse reads an encoded FileDescriptorSet in which each file follows its imports. The names of its types and fields
// contain only ASCII letters, digits, underscores and dots.
func Parse(set string) (*Schema, error) {
	declared, err := descriptor.Read(set, limitDeclarations())
	if err != nil {
		return nil, fmt.Errorf("the schema is invalid: %w", err)
	}
	l := linker{types: maps.Clone(wellKnownTypes()), enums: map[string]enum{nullValueName: nullValue}}
	for _, e := range declared.Enums {
		if l.enums[e.Name] == nil {
			l.enums[e.Name] = newEnum(e)
		}
	}
	var added []*Type
	for _, m := range declared.Messages {
		if l.types[m.Name] == nil { // nothing replaces a well-known type, because TimestampOf relies on its fields
			l.types[m.Name] = newType(m)
			added = append(added, l.types[m.Name])
		}
	}
	for _, t := range added {
		l.link(t)
	}
	return &Schema{set, l.types}, nil
}

// ParseType returns one message of a set, or nil if the set is invalid or lacks it.
func ParseType(set, name string) *Type {
	schema, err := Parse(set)
	if err != nil {
		return nil
	}
	return schema.Type(name)
}

// limitDeclarations returns a function for descriptor.Read that enforces the limits of one schema.
func limitDeclarations() func(name string) error {
	count := 0
	return func(name string) error {
		count++
		if count > maxDeclarations {
			return errors.New("it has too many declarations")
		}
		if !IsName(name) {
			return errors.New("a name is malformed or too long")
		}
		return nil
	}
}

// IsName reports whether a text can be a name in a schema. It is then safe for a terminal and a shell.
func IsName(text string) bool {
	return text != "" && len(text) <= maxNameBytes && !strings.ContainsFunc(text, func(r rune) bool {
		return !(r == '.' || r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z')
	})
}

// CamelCase turns a name such as node_id into nodeId, which is the default JSON name of a field.
func CamelCase(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func newEnum(declared descriptor.Enum) enum {
	e := make(enum)
	for _, value := range declared.Values {
		e[value.Number] = append(e[value.Number], value.Name)
	}
	return e
}

// newType returns a type whose fields know other types only by name, until linker.link has run.
func newType(declared descriptor.Message) *Type {
	t := &Type{Name: declared.Name, isMapEntry: declared.IsMapEntry}
	for _, f := range declared.Fields {
		isGroup := Kind(f.Kind) == kindGroup
		if isGroup {
			f.Kind = uint8(KindMessage)
		}
		t.Fields = append(t.Fields, &Field{
			Name:        f.Name,
			JSONName:    cmp.Or(f.JSONName, CamelCase(f.Name)),
			Number:      f.Number,
			Kind:        Kind(f.Kind),
			IsRepeated:  f.IsRepeated,
			HasPresence: f.HasPresence,
			MaxItems:    f.Options.MaxItems,
			MaxBytes:    f.Options.MaxBytes,
			Merge:       Merge(f.Options.Merge),
			By:          f.Options.By,
			Expires:     f.Options.Expires,
			typeName:    f.TypeName,
			oneof:       f.Oneof,
			isExpanded:  f.IsExpanded,
			isGroup:     isGroup,
			isRequired:  f.IsRequired,
			skipsUTF8:   f.SkipsUTF8,
		})
	}
	return t
}

// linker has the messages and enums to which fields can refer, by their full names.
type linker struct {
	types map[string]*Type
	enums map[string]enum
}

// link finds the types of the fields. It drops those whose type the set lacks: an imported file may have them in messages that
// nobody uses.
func (l linker) link(t *Type) {
	t.Fields = slices.DeleteFunc(t.Fields, func(f *Field) bool { return !l.resolve(f) })
	slices.SortStableFunc(t.Fields, func(a, b *Field) int { return cmp.Compare(a.Number, b.Number) })
	t.Fields = slices.CompactFunc(t.Fields, func(a, b *Field) bool { return a.Number == b.Number })
	t.isMapEntry = t.isMapEntry && len(t.Fields) == 2 && !t.Fields[0].IsRepeated && !t.Fields[1].IsRepeated &&
		slices.Contains([]Kind{KindString, KindBool, KindInt32, KindInt64, KindUint32, KindUint64}, t.Fields[0].Kind.Plain())
}

func (l linker) resolve(f *Field) bool {
	switch f.Kind {
	case KindMessage:
		f.Type = l.types[f.typeName]
		return f.Type != nil
	case KindEnum:
		f.enum = l.enums[f.typeName]
		return f.enum != nil
	}
	return f.Kind != 0 && int(f.Kind) < len(kinds)
}
