package codegen

import (
	"cmp"
	"math"
	"slices"
	"strings"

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
	for i, f := range m.Fields {
		if f.Shape == Optional {
			f.Has = b.takeFieldName(m, names, "Has"+f.Name, "the presence of", d.Fields().Get(i))
		}
	}
	for od := range each(d.Oneofs()) {
		if !od.IsSynthetic() {
			m.Oneofs = append(m.Oneofs, b.oneof(m, od, byName, names))
		}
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
	name := goName(string(d.Name()))
	kind := strings.TrimSuffix(name, "Kind") + "Kind"
	o := &Oneof{
		Name: b.takeFieldName(m, fieldNames, kind, "oneof", d), Base: "uint8",
		Clear: fieldNames.take("clear" + name), FullName: string(d.FullName()), Doc: docOf(d),
	}
	o.Type = b.takeName(m.Name+kind, "the type of oneof", d)
	o.None = b.takeName(m.Name+name+"None", "the empty case of", d)
	if d.Fields().Len() > math.MaxUint8 {
		o.Base = "uint16"
	}
	for fd := range each(d.Fields()) {
		f := byName[fd.Name()]
		f.Oneof, f.Text = o, goName(string(fd.Name()))
		f.Const = b.takeName(m.Name+name+f.Text, "the case", fd)
		o.Cases = append(o.Cases, f)
	}
	o.First = o.Cases[0]
	slices.SortFunc(o.Cases, byNumber)
	if o.isSetByValue() {
		o.Which = fieldNames.take("which" + name)
		o.Assigned = fieldNames.take("assigned" + name)
		o.Decoded = fieldNames.take("decoded" + name)
	}
	return o
}

func (b *builder) field(d protoreflect.FieldDescriptor, name string) *Field {
	f := &Field{Name: name, ProtoName: string(d.Name()), Doc: docOf(d), Number: int(d.Number())}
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
	f.IsSetByValue = hasFlag(d) && b.settings.Presence == PresenceValue
	if f.Shape != Map {
		f.Type = b.typeOf(d)
		f.Tag = makeTag(f.Number, f.Type.Kind.Wire())
	}
	if f.Type.Kind == KindMessage && f.Shape != Repeated {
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
