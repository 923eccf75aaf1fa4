package codegen

import (
	"fmt"
	"slices"
	"strings"

	j "github.com/dave/jennifer/jen"
)

// emitStruct writes the Go type of a message.
func emitStruct(file *j.File, m *Message) {
	// type NodeRecord struct {
	// 	// The ID of the node.
	// 	ID string
	// 	…
	// 	unknown []byte
	// }
	file.Add(doc(m.Name, m.Doc).Type().Id(m.Name).StructFunc(func(g *j.Group) {
		for _, f := range m.Fields {
			if f.Oneof != nil && f == f.Oneof.First {
				kindField(g, f.Oneof)
			}
			structField(g, f)
		}
		g.Line()
		for _, f := range m.Fields {
			if f.Spare != "" {
				g.Id(f.Spare).Add(fieldType(f))
			}
		}
		g.Id("unknown").Index().Byte()
	}))
	file.Line()
}

func kindField(g *j.Group, o *Oneof) {
	// ContentKind ChangeContentKind
	g.Commentf("// %s selects the field of the oneof that is set.", o.Name)
	if !o.isSetByValue() {
		g.Id(o.Name).Id(o.Type)
		return
	}
	g.Comment("// Decoders set it. A program needs it only to send a zero, or to choose among several values.")
	g.Id(o.Name).Id(o.Type)
	g.Id(o.Decoded).Id(o.Type)
}

func structField(g *j.Group, f *Field) {
	g.Add(doc("", fieldDoc(f)).Id(f.Name).Add(fieldType(f)))
	if f.Shape == Optional {
		// HasX bool
		g.Comment(fmt.Sprintf("// %s reports whether %s is present.", f.Has, f.Name))
		if f.IsSetByValue {
			g.Comment("// Decoders set it. A program needs it only to send a zero.")
		}
		g.Id(f.Has).Bool()
	}
}

// fieldDoc returns the comment of a field. For a field of a oneof, it adds when the field is
// valid, before the paragraph about deprecation.
func fieldDoc(f *Field) []string {
	if f.Oneof == nil {
		return f.Doc
	}
	condition := fmt.Sprintf("Only valid if %s is %s.", f.Oneof.Name, f.Const)
	if f.IsSetByValue {
		condition = fmt.Sprintf("It is the case %s of %s. A value that is not zero selects it.", f.Const, f.Oneof.Name)
	}
	switch at := slices.IndexFunc(f.Doc, func(line string) bool { return strings.HasPrefix(line, deprecated) }); at {
	case -1:
		return slices.Concat(f.Doc, []string{condition})
	case 0:
		return slices.Concat([]string{condition, ""}, f.Doc)
	default:
		return slices.Insert(slices.Clone(f.Doc), at-1, condition)
	}
}

// fieldType returns the Go type of a struct field.
func fieldType(f *Field) *j.Statement {
	switch {
	case f.Shape == Map:
		return j.Map(valueType(f.Key.Type)).Add(pointerType(f.Element.Type))
	case f.Shape == Repeated:
		return j.Index().Add(valueType(f.Type))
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
