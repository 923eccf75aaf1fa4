package codegen

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// define builds the fields of all declared messages.
func (b *builder) define() {
	for _, d := range b.pending {
		b.fields(d.message, d.descriptor)
	}
}

func (b *builder) fields(m *Message, d protoreflect.MessageDescriptor) {
	names := newScope(methodNames...)
	byName := map[protoreflect.Name]*Field{}
	for fd := range each(d.Fields()) {
		f := b.field(fd, b.takeFieldName(m, names, goName(string(fd.Name())), "field", fd))
		byName[fd.Name()] = f
		m.Fields = append(m.Fields, f)
	}
	for od := range each(d.Oneofs()) {
		if !od.IsSynthetic() {
			m.Oneofs = append(m.Oneofs, b.oneof(m, od, byName, names))
		}
	}
	// A getter gives way to a field with its name.
	for _, f := range m.Fields {
		f.Getter = names.take("Get" + f.Name)
	}
	for _, o := range m.Oneofs {
		o.Getter = names.take("Get" + o.Name)
	}
	m.Wire = wireOrder(m)
	b.replica(m, d)
}

// wireOrder returns the fields outside of oneofs in the order of protobuf-go's deterministic
// encoding.
func wireOrder(m *Message) []*Field {
	sorted := slices.SortedFunc(slices.Values(m.Fields), byNumber)
	return slices.DeleteFunc(sorted, func(f *Field) bool { return f.Shape == Case })
}

func byNumber(a, b *Field) int { return cmp.Compare(a.Number, b.Number) }

func (b *builder) oneof(m *Message, d protoreflect.OneofDescriptor, byName map[protoreflect.Name]*Field, fieldNames scope) *Oneof {
	o := &Oneof{Name: b.takeFieldName(m, fieldNames, goName(string(d.Name())), "oneof", d), FullName: string(d.FullName()), Doc: docOf(d)}
	o.Type = b.takeName(m.Name+"_"+o.Name, "the type of oneof", d)
	for fd := range each(d.Fields()) {
		f := byName[fd.Name()]
		f.Oneof, f.Wrapper = o, b.takeName(m.Name+"_"+f.Name, "the case", fd)
		o.Cases = append(o.Cases, f)
	}
	o.First = o.Cases[0]
	slices.SortFunc(o.Cases, byNumber)
	return o
}

func (b *builder) field(d protoreflect.FieldDescriptor, name string) *Field {
	f := &Field{Name: name, ProtoName: string(d.Name()), Doc: docOf(d), Number: int(d.Number())}
	if options, ok := d.Options().(interface{ GetDebugRedact() bool }); ok {
		f.IsRedacted = options.GetDebugRedact()
	}
	switch {
	case d.IsMap():
		f.Shape = Map
		f.Merge = "merge" + name
		f.Key = b.entry(d.MapKey(), "key")
		f.Element = b.entry(d.MapValue(), "value")
		f.Tag = makeTag(f.Number, WireBytes)
	case d.IsList():
		f.Shape = Repeated
	case d.ContainingOneof() != nil && !d.ContainingOneof().IsSynthetic():
		f.Shape = Case
	case d.HasPresence() && d.Message() == nil:
		f.Shape = Optional
	}
	if f.Shape != Map {
		f.Type = b.typeOf(d)
		f.Tag = makeTag(f.Number, f.Type.Kind.Wire())
	}
	if d.ParentFile().Package() == gossipPackage && needsSpare(f) {
		f.Spare = "spare" + name
	}
	if f.Shape == Repeated && f.Type.Kind.Wire() != WireBytes {
		f.IsPacked = d.IsPacked()
		f.PackedTag = makeTag(f.Number, WireBytes)
	}
	if f.Shape == Repeated || f.Shape == Map {
		f.MaxItems = b.number(d, optionMaxItems)
	} else if value, ok := b.option(d, optionMaxItems); ok && value.Uint() != 0 {
		b.problems.at(d, "field %s: option %s applies only to repeated fields and maps", d.FullName(), optionMaxItems)
	}
	return f
}

// gossipPackage has the messages of the protocol. An inbox decodes envelopes with changing parts into one variable, and must not
// allocate for that.
const gossipPackage = "hearsay.v1"

// needsSpare reports whether a field loses its memory while it is absent.
func needsSpare(f *Field) bool {
	if f.Type.Kind == KindMessage {
		return f.Shape == Singular
	}
	return f.Shape == Case
}

// entry builds the key or the value of a map entry.
func (b *builder) entry(d protoreflect.FieldDescriptor, name string) *Field {
	f := &Field{Name: name, ProtoName: string(d.Name()), Number: int(d.Number()), Type: b.typeOf(d)}
	f.Tag = makeTag(f.Number, f.Type.Kind.Wire())
	return f
}

// typeOf returns the type of a field. It is incomplete if checkFeatures refuses the field.
func (b *builder) typeOf(d protoreflect.FieldDescriptor) Type {
	t := Type{Kind: Kind(d.Kind())}
	switch t.Kind {
	case KindEnum:
		t.Enum = b.enums[d.Enum().FullName()]
	case KindMessage:
		t.Message = b.messages[d.Message().FullName()]
	}
	return t
}
