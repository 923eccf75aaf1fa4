package codegen

import (
	"slices"

	j "github.com/dave/jennifer/jen"
)

// emitStruct writes the Go type of a message.
func emitStruct(file *j.File, m *Message) {
	// type NodeRecord struct {
	// 	// The ID of the node.
	// 	ID string
	// 	…
	// 	unknown wire.Unknown
	// }
	file.Add(doc(m.Name, m.Doc).Type().Id(m.Name).StructFunc(func(g *j.Group) {
		for _, f := range m.Fields {
			switch o := f.Oneof; {
			case o == nil:
				g.Add(structField(f))
			case f == o.First:
				g.Add(doc("", oneofDoc(o)).Id(o.Name).Id(o.Type))
			}
		}
		g.Line()
		for _, f := range m.Fields {
			if f.Spare != "" {
				g.Id(f.Spare).Op("*").Add(spareType(f))
			}
		}
		g.Id("unknown").Add(wireFunc("Unknown"))
	}))
	file.Line()
}

// structField declares a field in its message or its wrapper. wire.Text reads the tag.
func structField(f *Field) *j.Statement {
	field := doc("", f.Doc).Id(f.Name).Add(fieldType(f))
	if f.IsRedacted {
		field.Tag(map[string]string{"wire": "redact"})
	}
	return field
}

// spareType returns the struct type to which Field.Spare points.
func spareType(f *Field) *j.Statement {
	if f.Shape == Case {
		return j.Id(f.Wrapper)
	}
	return valueType(f.Type)
}

// oneofDoc returns the comment of a oneof, and the list of its wrappers.
func oneofDoc(o *Oneof) []string {
	lines := slices.Clone(o.Doc)
	if len(lines) > 0 {
		lines = append(lines, "")
	}
	lines = append(lines, o.Name+" is nil, or one of these:", "")
	for _, f := range o.Cases {
		lines = append(lines, "  - [*"+f.Wrapper+"]")
	}
	return lines
}

// emitOneof writes the interface of a oneof, and the wrapper of each case.
func emitOneof(file *j.File, m *Message, o *Oneof) {
	marker := "is" + o.Type
	// type Change_Content interface {
	// 	isChange_Content()
	// }
	file.Commentf("// %s is the type of the oneof %s.%s.", o.Type, m.Name, o.Name)
	file.Type().Id(o.Type).Interface(j.Id(marker).Params())
	file.Line()
	for _, f := range o.Cases {
		// type Change_Value struct {
		// 	Value []byte
		// }
		//
		// func (*Change_Value) isChange_Content() {}
		file.Commentf("// %s is a case of %s.%s.", f.Wrapper, m.Name, o.Name)
		file.Type().Id(f.Wrapper).Struct(structField(f))
		file.Line()
		file.Func().Params(j.Op("*").Id(f.Wrapper)).Id(marker).Params().Block()
		file.Line()
	}
}

// fieldType returns the Go type of a struct field.
func fieldType(f *Field) *j.Statement {
	switch {
	case f.Shape == Map:
		return j.Map(valueType(f.Key.Type)).Add(pointerType(f.Element.Type))
	case f.Shape == Repeated:
		return j.Index().Add(valueType(f.Type))
	case f.isPointer():
		return j.Op("*").Add(valueType(f.Type))
	default:
		return pointerType(f.Type)
	}
}

func valueType(t Type) *j.Statement {
	switch t.Kind {
	case KindMessage:
		return j.Qual(t.Message.Package.Path, t.Message.Name)
	case KindEnum:
		return j.Qual(t.Enum.Package.Path, t.Enum.Name)
	case KindBytes:
		return j.Index().Byte()
	default:
		return j.Id(t.Kind.GoName())
	}
}

// pointerType returns the Go type of a value, which for messages is a pointer.
func pointerType(t Type) *j.Statement {
	if t.Kind == KindMessage {
		return j.Op("*").Add(valueType(t))
	}
	return valueType(t)
}
