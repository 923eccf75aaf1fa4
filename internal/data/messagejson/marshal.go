package messagejson

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/internal/basics/compactjson"
)

// Package protojson has no limit for its output. So it reads a message through the views in this file, which count what it is
// about to write, and apply the style.

// marshal returns an encoded message as JSON on one line.
func marshal(t *linkedType, s style, encoded []byte) (_ []byte, err error) {
	defer catch(&err)
	message := dynamicpb.NewMessage(t.descriptor)
	if err := (proto.UnmarshalOptions{Resolver: t.types, AllowPartial: t.requiresNothing}).Unmarshal(encoded, message); err != nil {
		return nil, err
	}
	return toJSON(t.types, s, message)
}

// toJSON is marshal for a decoded message, which may lack required fields.
func toJSON(types *dynamicpb.Types, s style, message protoreflect.Message) (_ []byte, err error) {
	defer catch(&err)
	p := &printer{style: s}
	options := protojson.MarshalOptions{Resolver: anyResolver{types, p.viewInAny}, AllowPartial: true}
	text, err := options.Marshal(p.view(message, 1))
	if err != nil {
		return nil, err
	}
	text = compactjson.InPlace(text)
	if s == valueStyle {
		text = escapeSeparators(text)
	}
	if len(text) > limits[s].bytes {
		return nil, p.limitError()
	}
	return text, nil
}

// view is a message in the forms that protojson needs for the outermost message and for the others.
type view interface {
	proto.Message
	protoreflect.Message
}

// anyResolver finds the type within an Any. Package protojson then makes that message itself, and wrap gives it its view.
type anyResolver struct {
	*dynamicpb.Types
	wrap func(protoreflect.Message) view
}

func (r anyResolver) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	found, err := r.Types.FindMessageByURL(url)
	if err != nil {
		return nil, err
	}
	return viewType{found, r.wrap(found.New())}, nil
}

// viewType is the type of one view, for one use.
type viewType struct {
	protoreflect.MessageType
	view view
}

func (t viewType) New() protoreflect.Message                  { return t.view }
func (t viewType) Descriptor() protoreflect.MessageDescriptor { return t.view.Descriptor() }

// printer is the state of one conversion to JSON.
type printer struct {
	style style
	// bytes counts the names so far, and the content of each Any, which is copied at each level. The rest of the JSON is
	// proportional to the encoded message.
	bytes int
	// anyDepth is the depth of the last Any that protojson has read.
	anyDepth int
}

func (p *printer) limitError() error {
	return fmt.Errorf("its JSON would have more than %d MiB, or more than %d levels", limits[p.style].bytes>>20, limits[p.style].depth)
}

func (p *printer) take(bytes int) {
	p.bytes += bytes
	if p.bytes > limits[p.style].bytes {
		panic(stop{p.limitError()})
	}
}

func (p *printer) view(m protoreflect.Message, depth int) view {
	if depth > limits[p.style].depth {
		panic(stop{p.limitError()})
	}
	if p.style == valueStyle && m.Descriptor().FullName() == fieldMaskName {
		return textMask{Message: m}
	}
	return &printedMessage{m, p, depth}
}

// viewInAny gives the content of an Any the depth of the Any, because both are one object. Another Any is a further object.
func (p *printer) viewInAny(m protoreflect.Message) view {
	if m.Descriptor().FullName() == anyName {
		return p.view(m, p.anyDepth+1)
	}
	return p.view(m, p.anyDepth)
}

// printedMessage is the view of a message on its way to JSON.
type printedMessage struct {
	protoreflect.Message
	printer *printer
	// depth is 1 for the outermost message.
	depth int
}

func (m *printedMessage) ProtoReflect() protoreflect.Message { return m }

// Range yields the fields of the JSON, including those with zero values, and the extensions that are set. An invalid value stands for null.
func (m *printedMessage) Range(yield func(protoreflect.FieldDescriptor, protoreflect.Value) bool) {
	fields := m.Descriptor().Fields()
	m.printer.take(fields.Len()) // for a comma, or for the time to skip the field
	for i := range fields.Len() {
		f := fields.Get(i)
		var value protoreflect.Value
		if !f.HasPresence() || m.Has(f) {
			value = m.Get(f)
		} else if m.omitsAbsent(f) {
			continue
		}
		m.printer.take(len(f.JSONName()) + len(`"":0`))
		if m.printer.style == valueStyle {
			f = byNumber{f}
		}
		if !yield(f, value) {
			return
		}
	}
	if m.Descriptor().ExtensionRanges().Len() == 0 {
		return
	}
	for f := range m.Message.Range {
		if !f.IsExtension() {
			continue
		}
		m.printer.take(len(f.JSONName()) + len(`"":0,`))
		if !yield(f, m.Get(f)) {
			return
		}
	}
}

func (m *printedMessage) omitsAbsent(f protoreflect.FieldDescriptor) bool {
	if f.ContainingOneof() != nil {
		return true
	}
	return m.printer.style == valueStyle && acceptsNull(f)
}

// WhichOneof is the first method that protojson calls for a Value.
func (m *printedMessage) WhichOneof(oneof protoreflect.OneofDescriptor) protoreflect.FieldDescriptor {
	if m.printer.style == valueStyle && m.Descriptor().FullName() == valueName {
		makePrintable(m.Message)
	}
	return m.Message.WhichOneof(oneof)
}

func (m *printedMessage) Get(f protoreflect.FieldDescriptor) protoreflect.Value {
	value := m.Message.Get(f)
	switch {
	case f.IsMap():
		return protoreflect.ValueOfMap(printedMap{value.Map(), m, f.MapValue()})
	case f.IsList():
		return protoreflect.ValueOfList(printedList{value.List(), m, f})
	case f.Kind() == protoreflect.BytesKind && m.Descriptor().FullName() == anyName:
		m.printer.take(len(value.Bytes()))
		m.printer.anyDepth = m.depth
	}
	return m.element(f, value)
}

// element returns the view of a single value.
func (m *printedMessage) element(f protoreflect.FieldDescriptor, value protoreflect.Value) protoreflect.Value {
	if f.Message() != nil {
		return protoreflect.ValueOfMessage(m.printer.view(value.Message(), m.depth+1))
	}
	if f.Enum() != nil {
		if named := f.Enum().Values().ByNumber(value.Enum()); named != nil {
			m.printer.take(len(named.Name()))
		}
	}
	return value
}

type printedList struct {
	protoreflect.List
	owner *printedMessage
	field protoreflect.FieldDescriptor
}

func (l printedList) Get(i int) protoreflect.Value { return l.owner.element(l.field, l.List.Get(i)) }

type printedMap struct {
	protoreflect.Map
	owner      *printedMessage
	valueField protoreflect.FieldDescriptor
}

func (m printedMap) Range(yield func(protoreflect.MapKey, protoreflect.Value) bool) {
	for key, value := range m.Map.Range {
		if m.owner.printer.style == valueStyle {
			key = protoreflect.ValueOfString(key.String()).MapKey()
		}
		if !yield(key, m.owner.element(m.valueField, value)) {
			return
		}
	}
}
