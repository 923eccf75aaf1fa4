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

	messageField     = 2
	messageNested    = 3
	messageEnum      = 4
	messageExtension = 6
	messageOptions   = 7

	enumValue       = 2
	enumValueNumber = 2

	fieldExtendee = 2
	fieldNumber   = 3
	fieldLabel    = 4
	fieldKind     = 5
	fieldTypeName = 6
	fieldOptions  = 8
	fieldOneof    = 9
	fieldJSONName = 10

	optionMapEntry      = 7
	optionPacked        = 2
	optionFileFeatures  = 50
	optionFieldFeatures = 21

	featurePresence        = 1
	featureListEncoding    = 3
	featureUTF8            = 4
	featureMessageEncoding = 5
)

// Values of enums in descriptor.proto.
const (
	labelRequired     = 2
	labelRepeated     = 3
	kindString        = 9
	kindGroup         = 10
	kindMessage       = 11
	presenceImplicit  = 2
	presenceRequired  = 3
	encodingExpanded  = 2
	encodingDelimited = 2
	utf8None          = 3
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
	p := parser{admit: admit, optionNumbers: map[string]uint32{}, extensions: map[string][]Field{}, mapEntries: map[string]bool{}}
	for file := range p.all([]byte(encoded), setFile) {
		p.addFile(file.Bytes)
	}
	for i, m := range p.set.Messages {
		p.set.Messages[i].Fields = append(m.Fields, p.extensions[m.Name]...)
		delete(p.extensions, m.Name) // a faulty set could multiply them by repeating the name
	}
	return p.set, p.err
}

// parser is the state of one Read.
type parser struct {
	// admit is the argument of Read.
	admit func(name string) error
	// set has the declarations so far.
	set Set
	// optionNumbers has the field numbers of hearsay's options, by name, as the set itself declares them.
	optionNumbers map[string]uint32
	// extensions has the extensions so far, by the full name of the message that they extend.
	extensions map[string][]Field
	// mapEntries has the full names of the entries of maps so far.
	mapEntries map[string]bool
	// defaults has the features of the current file.
	defaults features
	// err is the first error. Once it is set, every message looks empty, so the methods need not check it.
	err error
}

// features has the values of a FeatureSet. 0 stands for the default of the editions.
type features struct {
	presence        uint64
	listEncoding    uint64
	utf8            uint64
	messageEncoding uint64
}

// readFeatures returns the features in a field of some options. Those that are not set there are inherited.
func (p *parser) readFeatures(options []byte, field uint32, inherited features) features {
	return features{
		presence:        cmp.Or(p.get(options, field, featurePresence).Bits, inherited.presence),
		listEncoding:    cmp.Or(p.get(options, field, featureListEncoding).Bits, inherited.listEncoding),
		utf8:            cmp.Or(p.get(options, field, featureUTF8).Bits, inherited.utf8),
		messageEncoding: cmp.Or(p.get(options, field, featureMessageEncoding).Bits, inherited.messageEncoding),
	}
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
			p.optionNumbers[p.declare("", extension.Bytes)] = uint32(p.get(extension.Bytes, fieldNumber).Bits)
		}
	}
	switch p.text(file, fileSyntax) {
	case "", "proto2":
		p.defaults = features{listEncoding: encodingExpanded, utf8: utf8None}
	case "proto3":
		p.defaults = features{presence: presenceImplicit}
	default:
		p.defaults = p.readFeatures(p.get(file, fileOptions).Bytes, optionFileFeatures, features{})
	}
	for message := range p.all(file, fileMessage) {
		p.addMessage(scope, message.Bytes, 0)
	}
	for enum := range p.all(file, fileEnum) {
		p.addEnum(scope, enum.Bytes)
	}
	for extension := range p.all(file, fileExtension) {
		p.addExtension(scope, extension.Bytes)
	}
}

func (p *parser) addMessage(scope string, declaration []byte, depth int) {
	m := Message{Name: p.declare(scope, declaration)}
	m.IsMapEntry = p.get(declaration, messageOptions, optionMapEntry).Bits != 0
	if m.IsMapEntry {
		p.mapEntries[m.Name] = true
	}
	at := len(p.set.Messages)
	p.set.Messages = append(p.set.Messages, m)
	if depth < maxDepth {
		for nested := range p.all(declaration, messageNested) {
			p.addMessage(m.Name, nested.Bytes, depth+1)
		}
	}
	for field := range p.all(declaration, messageField) { // after the entries of their maps
		p.set.Messages[at].Fields = append(p.set.Messages[at].Fields, p.field(m.Name, field.Bytes))
	}
	for enum := range p.all(declaration, messageEnum) {
		p.addEnum(m.Name, enum.Bytes)
	}
	for extension := range p.all(declaration, messageExtension) {
		p.addExtension(m.Name, extension.Bytes)
	}
}

func (p *parser) addExtension(scope string, declaration []byte) {
	extended := strings.TrimPrefix(p.text(declaration, fieldExtendee), ".")
	f := p.field(extended, declaration)
	f.Name = p.declare(scope, declaration)
	f.HasPresence = !f.IsRepeated
	p.extensions[extended] = append(p.extensions[extended], f)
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

// field reads a field of the message with a full name.
func (p *parser) field(message string, declaration []byte) Field {
	label := p.get(declaration, fieldLabel).Bits
	f := Field{
		Name:       p.declare("", declaration),
		JSONName:   p.text(declaration, fieldJSONName),
		Number:     uint32(p.get(declaration, fieldNumber).Bits),
		Kind:       uint8(p.get(declaration, fieldKind).Bits),
		IsRepeated: label == labelRepeated,
		TypeName:   strings.TrimPrefix(p.text(declaration, fieldTypeName), "."),
	}
	if oneof := p.get(declaration, fieldOneof); oneof.Number != 0 {
		f.Oneof = oneof.Bits + 1
	}
	options := p.get(declaration, fieldOptions).Bytes
	own := p.readFeatures(options, optionFieldFeatures, p.defaults)
	if !f.IsRepeated {
		f.HasPresence = f.Oneof != 0 || f.Kind == kindMessage || own.presence != presenceImplicit
	}
	isOfMap := p.mapEntries[message] || p.mapEntries[f.TypeName]
	if f.Kind == kindMessage && own.messageEncoding == encodingDelimited && !isOfMap {
		f.Kind = kindGroup
	}
	f.IsRequired = label == labelRequired || own.presence == presenceRequired
	f.SkipsUTF8 = f.Kind == kindString && own.utf8 == utf8None
	f.IsExpanded = own.listEncoding == encodingExpanded
	if packed := p.get(options, optionPacked); packed.Number != 0 {
		f.IsExpanded = packed.Bits == 0
	}
	f.Options = p.readOptions(options)
	return f
}

// readOptions reads the options of annotations.proto, and the limits of options.proto.
func (p *parser) readOptions(options []byte) Options {
	annotations := p.optionNumbers["field"]
	limit := func(number uint32, name string) int {
		return int(min(cmp.Or(p.get(options, annotations, number).Bits, p.get(options, p.optionNumbers[name]).Bits), math.MaxInt32))
	}
	return Options{
		MaxItems: limit(optionMaxItems, "max_items"),
		MaxBytes: limit(optionMaxBytes, "max_bytes"),
		Merge:    p.get(options, annotations, optionMerge).Bits,
		By:       p.text(options, annotations, optionBy),
		Expires:  p.text(options, annotations, optionExpires),
	}
}
