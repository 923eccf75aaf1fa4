package dynamic

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
)

// Limits of a schema. A full name repeats the names around it, so its length also limits the nesting.
const (
	maxNameBytes    = 512
	maxDeclarations = 1 << 17
)

// The numbers of fields in descriptor.proto.
const (
	setFile = 1

	filePackage, fileMessage, fileEnum, fileExtension, fileOptions, fileSyntax = 2, 4, 5, 7, 8, 12

	declarationName                                          = 1
	messageField, messageNested, messageEnum, messageOptions = 2, 3, 4, 7
	enumValue, enumValueNumber                               = 2, 2

	fieldNumber, fieldLabel, fieldKind, fieldTypeName = 3, 4, 5, 6
	fieldOptions, fieldOneof, fieldJSONName           = 8, 9, 10

	optionMapEntry, optionPacked, optionFileFeatures, optionFieldFeatures = 7, 2, 50, 21
	featurePresence, featureEncoding                                      = 1, 3
)

// Values of enums in descriptor.proto.
const labelRepeated, presenceImplicit, encodingExpanded = 3, 2, 2

// The numbers of the fields of hearsay.v1.FieldOptions.
const optionMaxItems, optionMaxBytes, optionMerge, optionBy, optionExpires = 1, 3, 6, 7, 8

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
	p := parser{types: maps.Clone(wellKnownTypes()), enums: map[string]*enum{nullValueName: nullValue}, extensions: map[string]uint32{}}
	for file := range p.all([]byte(set), setFile) {
		p.addFile(file.bytes)
	}
	for _, t := range p.declared {
		p.link(t)
	}
	if p.err != nil {
		return nil, fmt.Errorf("the schema is invalid: %w", p.err)
	}
	return &Schema{set, p.types}, nil
}

// parser reads nothing after its first error.
type parser struct {
	types    map[string]*Type
	enums    map[string]*enum
	declared []*Type
	// extensions has the numbers of hearsay's options, by name.
	extensions map[string]uint32
	// presence and encoding are the features of the present file.
	presence, encoding uint64
	declarations       int
	err                error
}

// all yields the occurrences of a field in a message.
func (p *parser) all(message []byte, number uint32) iter.Seq[record] {
	return func(yield func(record) bool) {
		for i := 0; p.err == nil && i < len(message); {
			var r record
			r, i = readRecord(message, i)
			if i < 0 {
				p.err = errMalformed
			} else if r.number == number && !yield(r) {
				return
			}
		}
	}
}

// get returns a field by the path of its numbers, or the zero record.
func (p *parser) get(message []byte, path ...uint32) (last record) {
	for r := range p.all(message, path[0]) {
		if len(path) > 1 {
			r = p.get(r.bytes, path[1:]...)
		}
		if r.number != 0 {
			last = r
		}
	}
	return last
}

func (p *parser) text(message []byte, path ...uint32) string {
	return string(p.get(message, path...).bytes)
}

// declare returns the name of a declaration within a scope, which may be empty.
func (p *parser) declare(scope string, declaration []byte) string {
	name := p.text(declaration, declarationName)
	if scope != "" {
		name = scope + "." + name
	}
	p.declarations++
	if p.declarations > maxDeclarations {
		p.err = errors.New("it has too many declarations")
	} else if !IsName(name) {
		p.err = cmp.Or(p.err, errors.New("a name is malformed or too long"))
	}
	return name
}

// IsName reports whether a text can be a name in a schema. It is then safe for a terminal and a shell.
func IsName(text string) bool {
	return text != "" && len(text) <= maxNameBytes && !strings.ContainsFunc(text, func(r rune) bool {
		return !(r == '.' || r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z')
	})
}

func (p *parser) addFile(file []byte) {
	scope := p.text(file, filePackage)
	if scope == "hearsay.v1" {
		for extension := range p.all(file, fileExtension) {
			p.extensions[p.declare("", extension.bytes)] = uint32(p.get(extension.bytes, fieldNumber).bits)
		}
	}
	p.presence = p.get(file, fileOptions, optionFileFeatures, featurePresence).bits
	p.encoding = p.get(file, fileOptions, optionFileFeatures, featureEncoding).bits
	if p.text(file, fileSyntax) == "proto3" {
		p.presence = presenceImplicit
	}
	for message := range p.all(file, fileMessage) {
		p.addMessage(scope, message.bytes)
	}
	for enum := range p.all(file, fileEnum) {
		p.addEnum(scope, enum.bytes)
	}
}

func (p *parser) addMessage(scope string, message []byte) {
	t := &Type{Name: p.declare(scope, message), isMapEntry: p.get(message, messageOptions, optionMapEntry).bits != 0}
	if p.types[t.Name] == nil { // nothing replaces a well-known type, whose JSON relies on its fields
		p.types[t.Name], p.declared = t, append(p.declared, t)
	}
	for field := range p.all(message, messageField) {
		t.Fields = append(t.Fields, p.field(field.bytes))
	}
	for nested := range p.all(message, messageNested) {
		p.addMessage(t.Name, nested.bytes)
	}
	for enum := range p.all(message, messageEnum) {
		p.addEnum(t.Name, enum.bytes)
	}
}

func (p *parser) addEnum(scope string, declaration []byte) {
	e := &enum{map[int32]string{}, map[string]int32{}}
	for value := range p.all(declaration, enumValue) {
		name, number := p.declare("", value.bytes), int32(p.get(value.bytes, enumValueNumber).bits)
		e.numbers[name], e.names[number] = number, cmp.Or(e.names[number], name)
	}
	name := p.declare(scope, declaration)
	p.enums[name] = cmp.Or(p.enums[name], e)
}

func (p *parser) field(declaration []byte) *Field {
	f := &Field{
		Name:       p.declare("", declaration),
		Number:     uint32(p.get(declaration, fieldNumber).bits),
		Kind:       Kind(p.get(declaration, fieldKind).bits),
		IsRepeated: p.get(declaration, fieldLabel).bits == labelRepeated,
		typeName:   strings.TrimPrefix(p.text(declaration, fieldTypeName), "."),
	}
	f.jsonName = cmp.Or(p.text(declaration, fieldJSONName), camelCase(f.Name))
	if oneof := p.get(declaration, fieldOneof); oneof.number != 0 {
		f.oneof = oneof.bits + 1
	}
	options := p.get(declaration, fieldOptions).bytes
	presence := cmp.Or(p.get(options, optionFieldFeatures, featurePresence).bits, p.presence)
	f.HasPresence = !f.IsRepeated && (f.oneof != 0 || f.Kind == KindMessage || presence != presenceImplicit)
	f.isExpanded = cmp.Or(p.get(options, optionFieldFeatures, featureEncoding).bits, p.encoding) == encodingExpanded
	if packed := p.get(options, optionPacked); packed.number != 0 {
		f.isExpanded = packed.bits == 0
	}
	p.readOptions(f, options)
	return f
}

// readOptions reads the options of annotations.proto, and the limits of options.proto.
func (p *parser) readOptions(f *Field, options []byte) {
	annotations := p.extensions["field"]
	limit := func(number uint32, name string) int {
		return int(min(cmp.Or(p.get(options, annotations, number).bits, p.get(options, p.extensions[name]).bits), math.MaxInt32))
	}
	f.MaxItems, f.MaxBytes = limit(optionMaxItems, "max_items"), limit(optionMaxBytes, "max_bytes")
	f.Merge = Merge(p.get(options, annotations, optionMerge).bits)
	f.By, f.Expires = p.text(options, annotations, optionBy), p.text(options, annotations, optionExpires)
}

// link finds the types of the fields. It drops those for which there is no generated code, such as groups: an imported
// file may have them in messages that nobody uses.
func (p *parser) link(t *Type) {
	t.Fields = slices.DeleteFunc(t.Fields, func(f *Field) bool { return !p.resolve(f) })
	slices.SortStableFunc(t.Fields, func(a, b *Field) int { return cmp.Compare(a.Number, b.Number) })
	t.Fields = slices.CompactFunc(t.Fields, func(a, b *Field) bool { return a.Number == b.Number })
	t.isMapEntry = t.isMapEntry && len(t.Fields) == 2 && !t.Fields[0].IsRepeated && !t.Fields[1].IsRepeated &&
		slices.Contains([]Kind{KindString, KindBool, KindInt32, KindInt64, KindUint32, KindUint64}, t.Fields[0].Kind.Plain())
}

func (p *parser) resolve(f *Field) bool {
	switch f.Kind {
	case KindMessage:
		f.Type = p.types[f.typeName]
		return f.Type != nil
	case KindEnum:
		f.enum = p.enums[f.typeName]
		return f.enum != nil
	}
	return f.Kind != 0 && f.Kind != kindGroup && int(f.Kind) < len(kinds)
}

// camelCase turns a name such as node_id into nodeId.
func camelCase(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}
