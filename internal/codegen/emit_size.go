package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitSize writes the method Size.
func emitSize(file *j.File, m *Message) {
	// func (m *NodeRecord) Size() int {
	// 	if m == nil {
	// 		return 0
	// 	}
	// 	n := len(m.unknown.Bytes())
	// 	…
	// 	return n
	// }
	file.Comment("// Size returns the exact number of bytes that AppendTo appends.")
	method(file, m, "Size").Params().Int().BlockFunc(func(g *j.Group) {
		g.Add(failed(j.Id("m").Op("==").Nil(), j.Lit(0)))
		g.Id("n").Op(":=").Len(unknownOf(sel))
		for _, f := range m.Wire {
			sizeField(g, f)
		}
		for _, o := range m.Oneofs {
			g.Add(switchOneof(o, sel(o.Name), func(g *j.Group, f *Field) { g.Add(addSize(f.Type, f.Tag, presentValue(f))) }))
		}
		g.Return(j.Id("n"))
	})
	file.Line()
}

func sizeField(g *j.Group, f *Field) {
	switch f.Shape {
	case Optional:
		// if m.Zone != nil { n += … }
		g.If(sel(f.Name).Op("!=").Nil()).Block(addSize(f.Type, f.Tag, presentValue(f)))
	case Repeated:
		sizeRepeated(g, f)
	case Map:
		sizeMap(g, f)
	default:
		// if m.Version != 0 { n += … }
		g.If(present(f.Type, sel(f.Name))).Block(addSize(f.Type, f.Tag, sel(f.Name)))
	}
}

func sizeRepeated(g *j.Group, f *Field) {
	length := j.Len(sel(f.Name))
	switch width := fixedWidth(f.Type); {
	case f.IsPacked && width > 0:
		// if len(m.Tags) > 0 { n += 1 + wire.SizeBytes(len(m.Tags)*4) }
		g.If(j.Len(sel(f.Name)).Op(">").Lit(0)).Block(
			j.Id("n").Op("+=").Lit(len(f.PackedTag.Bytes)).Op("+").Add(wireFunc("SizeBytes").Call(timesWidth(length, width))),
		)
	case f.IsPacked:
		// if len(m.Ports) > 0 {
		// 	size := 0
		// 	for _, v := range m.Ports {
		// 		size += wire.SizeVarint(uint64(v))
		// 	}
		// 	n += 1 + wire.SizeBytes(size)
		// }
		g.If(j.Len(sel(f.Name)).Op(">").Lit(0)).Block(
			j.Id("size").Op(":=").Lit(0),
			j.For(j.List(j.Id("_"), j.Id("v")).Op(":=").Range().Add(sel(f.Name))).Block(
				j.Id("size").Op("+=").Add(varintSize(f.Type, j.Id("v"))),
			),
			j.Id("n").Op("+=").Lit(len(f.PackedTag.Bytes)).Op("+").Add(wireFunc("SizeBytes").Call(j.Id("size"))),
		)
	case width > 0:
		// n += len(m.Tags) * 5
		g.Id("n").Op("+=").Add(length).Op("*").Lit(len(f.Tag.Bytes) + width)
	case f.Type.Kind == KindMessage:
		// for i := range m.Records { n += 1 + wire.SizeBytes(m.Records[i].Size()) }
		g.For(j.Id("i").Op(":=").Range().Add(sel(f.Name))).Block(
			addSize(f.Type, f.Tag, sel(f.Name).Index(j.Id("i"))),
		)
	default:
		// for _, v := range m.Names { n += 1 + wire.SizeBytes(len(v)) }
		g.For(j.List(j.Id("_"), j.Id("v")).Op(":=").Range().Add(sel(f.Name))).Block(
			addSize(f.Type, f.Tag, j.Id("v")),
		)
	}
}

func sizeMap(g *j.Group, f *Field) {
	if key, element := fixedWidth(f.Key.Type), fixedWidth(f.Element.Type); key > 0 && element > 0 {
		// n += len(m.Flags) * 7
		g.Id("n").Op("+=").Len(sel(f.Name)).Op("*").Lit(len(f.Tag.Bytes) + 1 + 1 + key + 1 + element)
		return
	}
	size := func(f *Field) *j.Statement { return valueSize(f.Type, f.Tag, j.Id(f.Name)) }
	// for key, value := range m.Labels {
	// 	size := 1 + wire.SizeBytes(len(key)) + 1 + wire.SizeBytes(len(value))
	// 	n += 1 + wire.SizeBytes(size)
	// }
	g.For(j.List(entryVars(f)...).Op(":=").Range().Add(sel(f.Name))).Block(
		j.Id("size").Op(":=").Add(size(f.Key)).Op("+").Add(size(f.Element)),
		j.Id("n").Op("+=").Lit(len(f.Tag.Bytes)).Op("+").Add(wireFunc("SizeBytes").Call(j.Id("size"))),
	)
}

// entryVars returns the variables of a loop over a map. It omits a key or value of
// fixed size.
func entryVars(f *Field) []j.Code {
	switch {
	case fixedWidth(f.Key.Type) > 0:
		return []j.Code{j.Id("_"), j.Id("value")}
	case fixedWidth(f.Element.Type) > 0:
		return []j.Code{j.Id("key")}
	default:
		return []j.Code{j.Id("key"), j.Id("value")}
	}
}

// addSize is: n += the size of a value with its tag.
func addSize(t Type, tag Tag, x *j.Statement) *j.Statement {
	return j.Id("n").Op("+=").Add(valueSize(t, tag, x))
}

func valueSize(t Type, tag Tag, x *j.Statement) *j.Statement {
	if width := fixedWidth(t); width > 0 {
		return j.Lit(len(tag.Bytes) + width)
	}
	size := j.Lit(len(tag.Bytes)).Op("+")
	switch t.Kind {
	case KindString, KindBytes:
		return size.Add(wireFunc("SizeBytes").Call(j.Len(x)))
	case KindMessage:
		return size.Add(wireFunc("SizeBytes").Call(x.Dot("Size").Call()))
	default:
		return size.Add(varintSize(t, x))
	}
}

func varintSize(t Type, x *j.Statement) *j.Statement {
	return wireFunc("SizeVarint").Call(raw(t, x))
}

// fixedWidth returns the encoded size of a type of fixed size, else 0.
func fixedWidth(t Type) int {
	switch {
	case t.Kind == KindBool:
		return 1
	case t.Kind.Wire() == WireFixed32:
		return 4
	case t.Kind.Wire() == WireFixed64:
		return 8
	default:
		return 0
	}
}

// timesWidth is n*width.
func timesWidth(n *j.Statement, width int) *j.Statement {
	if width == 1 {
		return n
	}
	return n.Op("*").Lit(width)
}
