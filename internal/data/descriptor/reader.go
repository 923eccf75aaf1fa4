package descriptor

import (
	"cmp"
	"iter"
	"math"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
)

// The numbers of fields in descriptor.proto. The first word of a name stands for the message that has the field.
const (
	setFile = 1

	filePackage   = 2
	fileMessage   = 4
	fileEnum      = 5
	fileExtension = 7
	fileOptions   = 8
	fileSyntax    = 12

	declarationName = 1

	messageField   = 2
	messageNested  = 3
	messageEnum    = 4
	messageOptions = 7

	enumValue       = 2
	enumValueNumber = 2

	fieldNumber   = 3
	fieldLabel    = 4
	fieldKind     = 5
	fieldTypeName = 6
	fieldOptions  = 8
	fieldOneof    = 9

	optionMapEntry      = 7
	optionPacked        = 2
	optionFileFeatures  = 50
	optionFieldFeatures = 21

	featurePresence = 1
	featureEncoding = 3
)

// Values of enums in descriptor.proto.
const (
	labelRepeated    = 3
	kindMessage      = 11
	presenceImplicit = 2
	encodingExpanded = 2
)

// The numbers of the fields of hearsay.v1.FieldOptions.
const (
	optionMaxItems = 1
	optionMaxBytes = 3
	optionMerge    = 6
	optionBy       = 7
	optionExpires  = 8
)

// maxDepth limits the recursion. Messages that are declared more deeply inside others are left out.
const maxDepth = 1000

// Read reads an encoded FileDescriptorSet in which each file follows its imports. It stops at the first error, and returns
// that with the declarations so far.
//
// admit gets the name of each declaration, which is the full name for a type, and can stop the reading with an error. That
// lets a caller limit the memory for a set from another member. With nil, all declarations are admitted.
func Read(encoded string, admit func(name string) error) (Set, error) {
	p := parser{admit: admit, extensions: map[string]uint32{}}
	for file := range p.all([]byte(encoded), setFile) {
		p.addFile(file.Bytes)
	}
	return p.set, p.err
}

// parser is the state of one Read.
type parser struct {
	// admit is the argument of Read.
	admit func(name string) error
	// set has the declarations so far.
	set Set
	// extensions has the field numbers of hearsay's options, by name, as the set itself declares them.
	extensions map[string]uint32
	// presence is the current file's default for the feature field_presence, or 0.
	presence uint64
	// encoding is the current file's default for the feature repeated_field_encoding, or 0.
	encoding uint64
	// err is the first error. Once it is set, every message looks empty, so the methods need not check it.
	err error
}

// all yields the occurrences of a field in a message.
func (p *parser) all(message []byte, number uint32) iter.Seq[rawproto.Record] {
	return func(yield func(rawproto.Record) bool) {
		for i := 0; p.err == nil && i < len(message); {
			var r rawproto.Record
			r, i = rawproto.Read(message, i)
			if i < 0 {
				p.err = rawproto.ErrMalformed
			} else if r.Number == number && !yield(r) {
				return
			}
		}
	}
}

// get returns a field by the path of its numbers, or the zero record.
func (p *parser) get(message []byte, path ...uint32) (last rawproto.Record) {
	for r := range p.all(message, path[0]) {
		if len(path) > 1 {
			r = p.get(r.Bytes, path[1:]...)
		}
		if r.Number != 0 {
			last = r
		}
	}
	return last
}

func (p *parser) text(message []byte, path ...uint32) string {
	return string(p.get(message, path...).Bytes)
}

// declare returns the name of a declaration within a scope, which may be empty, and passes that name to admit.
func (p *parser) declare(scope string, declaration []byte) string {
	name := p.text(declaration, declarationName)
	if scope != "" {
		name = scope + "." + name
	}
	if p.err == nil && p.admit != nil {
		p.err = p.admit(name)
	}
	return name
}

func (p *parser) addFile(file []byte) {
	scope := p.text(file, filePackage)
	if scope == "hearsay.v1" {
		for extension := range p.all(file, fileExtension) {
			p.extensions[p.declare("", extension.Bytes)] = uint32(p.get(extension.Bytes, fieldNumber).Bits)
		}
	}
	p.presence = p.get(file, fileOptions, optionFileFeatures, featurePresence).Bits
	p.encoding = p.get(file, fileOptions, optionFileFeatures, featureEncoding).Bits
	if p.text(file, fileSyntax) == "proto3" {
		p.presence = presenceImplicit
	}
	for message := range p.all(file, fileMessage) {
		p.addMessage(scope, message.Bytes, 0)
	}
	for enum := range p.all(file, fileEnum) {
		p.addEnum(scope, enum.Bytes)
	}
}

func (p *parser) addMessage(scope string, declaration []byte, depth int) {
	m := Message{Name: p.declare(scope, declaration)}
	m.IsMapEntry = p.get(declaration, messageOptions, optionMapEntry).Bits != 0
	for field := range p.all(declaration, messageField) {
		m.Fields = append(m.Fields, p.field(field.Bytes))
	}
	p.set.Messages = append(p.set.Messages, m)
	if depth < maxDepth {
		for nested := range p.all(declaration, messageNested) {
			p.addMessage(m.Name, nested.Bytes, depth+1)
		}
	}
	for enum := range p.all(declaration, messageEnum) {
		p.addEnum(m.Name, enum.Bytes)
	}
}

func (p *parser) addEnum(scope string, declaration []byte) {
	var e Enum
	for value := range p.all(declaration, enumValue) {
		name := p.declare("", value.Bytes)
		e.Values = append(e.Values, EnumValue{name, int32(p.get(value.Bytes, enumValueNumber).Bits)})
	}
	e.Name = p.declare(scope, declaration)
	p.set.Enums = append(p.set.Enums, e)
}

func (p *parser) field(declaration []byte) Field {
	f := Field{
		Name:       p.declare("", declaration),
		Number:     uint32(p.get(declaration, fieldNumber).Bits),
		Kind:       uint8(p.get(declaration, fieldKind).Bits),
		IsRepeated: p.get(declaration, fieldLabel).Bits == labelRepeated,
		TypeName:   strings.TrimPrefix(p.text(declaration, fieldTypeName), "."),
	}
	if oneof := p.get(declaration, fieldOneof); oneof.Number != 0 {
		f.Oneof = oneof.Bits + 1
	}
	options := p.get(declaration, fieldOptions).Bytes
	presence := cmp.Or(p.get(options, optionFieldFeatures, featurePresence).Bits, p.presence)
	if !f.IsRepeated {
		f.HasPresence = f.Oneof != 0 || f.Kind == kindMessage || presence != presenceImplicit
	}
	f.IsExpanded = cmp.Or(p.get(options, optionFieldFeatures, featureEncoding).Bits, p.encoding) == encodingExpanded
	if packed := p.get(options, optionPacked); packed.Number != 0 {
		f.IsExpanded = packed.Bits == 0
	}
	f.Options = p.readOptions(options)
	return f
}

// readOptions reads the options of annotations.proto, and the limits of options.proto.
func (p *parser) readOptions(options []byte) Options {
	annotations := p.extensions["field"]
	limit := func(number uint32, name string) int {
		return int(min(cmp.Or(p.get(options, annotations, number).Bits, p.get(options, p.extensions[name]).Bits), math.MaxInt32))
	}
	return Options{
		MaxItems: limit(optionMaxItems, "max_items"),
		MaxBytes: limit(optionMaxBytes, "max_bytes"),
		Merge:    p.get(options, annotations, optionMerge).Bits,
		By:       p.text(options, annotations, optionBy),
		Expires:  p.text(options, annotations, optionExpires),
	}
}
