package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitAppend writes the method AppendTo.
func emitAppend(file *j.File, m *Message) {
	// func (m *NodeRecord) AppendTo(b []byte) []byte {
	// 	if m == nil {
	// 		return b
	// 	}
	// 	if b == nil {
	// 		s := wire.NewScratch()
	// 		return s.Finish(m.AppendTo(s.Bytes))
	// 	}
	// 	…
	// 	if s := m.unknown.Bytes(); len(s) > 0 {
	// 		b = append(b, s...)
	// 	}
	// 	return b
	// }
	file.Comment("// AppendTo appends the encoded message to b and returns the extended slice. Equal")
	file.Comment("// messages have equal encodings. It allocates only if b has too little capacity.")
	method(file, m, "AppendTo").Params(j.Id("b").Index().Byte()).Index().Byte().BlockFunc(func(g *j.Group) {
		g.Add(failed(j.Id("m").Op("==").Nil(), j.Id("b")))
		g.If(j.Id("b").Op("==").Nil()).Block(
			j.Id("s").Op(":=").Add(wireFunc("NewScratch")).Call(),
			j.Return(j.Id("s").Dot("Finish").Call(sel("AppendTo").Call(j.Id("s").Dot("Bytes")))),
		)
		for _, f := range m.Wire {
			appendField(g, f)
		}
		for _, o := range m.Oneofs {
			g.Add(switchOneof(o, sel(o.Name), func(g *j.Group, f *Field) { appendValue(g, f.Type, f.Tag, presentValue(f)) }))
		}
		g.If(j.Id("s").Op(":=").Add(unknownOf(sel)), j.Len(j.Id("s")).Op(">").Lit(0)).Block(
			j.Id("b").Op("=").Append(j.Id("b"), j.Id("s").Op("...")),
		)
		g.Return(j.Id("b"))
	})
	file.Line()
}

func appendField(g *j.Group, f *Field) {
	switch f.Shape {
	case Optional:
		// if m.Zone != nil { … }
		g.If(sel(f.Name).Op("!=").Nil()).BlockFunc(func(g *j.Group) { appendValue(g, f.Type, f.Tag, presentValue(f)) })
	case Case:
		// if x, _ := m.Content.(*Change_Value); x != nil { … }
		g.If(asCase("x", sel(f.Oneof.Name), f), j.Id("x").Op("!=").Nil()).BlockFunc(func(g *j.Group) {
			appendValue(g, f.Type, f.Tag, presentValue(f))
		})
	case Repeated:
		appendRepeated(g, f)
	case Map:
		appendMap(g, f)
	default:
		appendSingular(g, f)
	}
}

func appendSingular(g *j.Group, f *Field) {
	switch f.Type.Kind {
	case KindString, KindBytes:
		// if n := len(m.ID); n > 0 { … }
		g.If(j.Id("n").Op(":=").Len(sel(f.Name)), j.Id("n").Op(">").Lit(0)).BlockFunc(func(g *j.Group) {
			appendBytes(g, f.Tag, sel(f.Name))
		})
	case KindBool:
		// if m.Deleted { b = append(b, 0x28, 1) }
		g.If(sel(f.Name)).Block(j.Id("b").Op("=").Append(j.Id("b"), tagBytes(f.Tag), j.Lit(1)))
	case KindMessage:
		g.If(present(f.Type, sel(f.Name))).BlockFunc(func(g *j.Group) { appendValue(g, f.Type, f.Tag, sel(f.Name)) })
	default:
		// if v := uint64(m.Version); v != 0 { … }
		g.If(j.Id("v").Op(":=").Add(raw(f.Type, sel(f.Name))), j.Id("v").Op("!=").Lit(0)).BlockFunc(func(g *j.Group) {
			appendRaw(g, f.Type, f.Tag)
		})
	}
}

func appendRepeated(g *j.Group, f *Field) {
	switch {
	case f.IsPacked:
		appendPacked(g, f)
	case f.Type.Kind == KindMessage:
		// for i := range m.Records { … }
		g.For(j.Id("i").Op(":=").Range().Add(sel(f.Name))).BlockFunc(func(g *j.Group) {
			appendValue(g, f.Type, f.Tag, sel(f.Name).Index(j.Id("i")))
		})
	default:
		// for _, x := range m.Names { … }
		g.For(j.List(j.Id("_"), j.Id("x")).Op(":=").Range().Add(sel(f.Name))).BlockFunc(func(g *j.Group) {
			appendValue(g, f.Type, f.Tag, j.Id("x"))
		})
	}
}

func appendPacked(g *j.Group, f *Field) {
	elements := j.For(j.List(j.Id("_"), j.Id("x")).Op(":=").Range().Add(sel(f.Name))).Block(
		j.Id("b").Op("=").Add(appender(f.Type)).Call(j.Id("b"), raw(f.Type, j.Id("x"))),
	)
	if width := fixedWidth(f.Type); width > 0 {
		// if n := len(m.Tags); n > 0 {
		// 	b = wire.AppendVarint(append(b, 0x1a), uint64(n*4))
		// 	for _, x := range m.Tags {
		// 		b = binary.LittleEndian.AppendUint32(b, x)
		// 	}
		// }
		g.If(j.Id("n").Op(":=").Len(sel(f.Name)), j.Id("n").Op(">").Lit(0)).Block(
			j.Id("b").Op("=").Add(wireFunc("AppendVarint")).Call(
				j.Append(j.Id("b"), tagBytes(f.PackedTag)), j.Uint64().Call(timesWidth(j.Id("n"), width))),
			elements,
		)
		return
	}
	// if len(m.Ports) > 0 {
	// 	b = append(b, 0x1a, 0)
	// 	start := len(b)
	// 	for _, x := range m.Ports {
	// 		b = wire.AppendVarint(b, uint64(x))
	// 	}
	// 	b = wire.EndLength(b, start)
	// }
	g.If(j.Len(sel(f.Name)).Op(">").Lit(0)).BlockFunc(func(g *j.Group) {
		delimited(g, f.PackedTag, elements)
	})
}

// appender is the function that appends a bool or a raw number.
func appender(t Type) *j.Statement {
	switch {
	case t.Kind == KindBool:
		return wireFunc("AppendBool")
	case t.Kind.Wire() == WireFixed32:
		return littleEndian("AppendUint32")
	case t.Kind.Wire() == WireFixed64:
		return littleEndian("AppendUint64")
	default:
		return wireFunc("AppendVarint")
	}
}

// littleEndian is binary.LittleEndian.name.
func littleEndian(name string) *j.Statement {
	return j.Qual("encoding/binary", "LittleEndian").Dot(name)
}

// delimited appends a tag, a length and the bytes that body appends. It reserves one
// byte for the length and writes the length last.
func delimited(g *j.Group, tag Tag, body ...j.Code) {
	g.Id("b").Op("=").Append(j.Id("b"), tagBytes(tag), j.Lit(0))
	g.Id("start").Op(":=").Len(j.Id("b"))
	for _, code := range body {
		g.Add(code)
	}
	g.Id("b").Op("=").Add(wireFunc("EndLength")).Call(j.Id("b"), j.Id("start"))
}

func appendMap(g *j.Group, f *Field) {
	// if len(m.Labels) > 0 {
	// 	var keys [16]string
	// 	for _, key := range wire.SortedKeys(keys[:0], m.Labels) {
	// 		b = append(b, 0x0a, 0)
	// 		start := len(b)
	// 		…
	// 		b = wire.EndLength(b, start)
	// 	}
	// }
	g.If(j.Len(sel(f.Name)).Op(">").Lit(0)).BlockFunc(func(g *j.Group) {
		forEntries(g, f, func(g *j.Group) { appendEntry(g, f) })
	})
}

// forEntries writes a loop over a map in the order of its keys.
func forEntries(g *j.Group, f *Field, body func(g *j.Group)) {
	sorted := "SortedKeys"
	if f.Key.Type.Kind == KindBool {
		sorted = "SortedBools"
	}
	g.Var().Id("keys").Index(j.Lit(16)).Add(valueType(f.Key.Type))
	g.For(j.List(j.Id("_"), j.Id("key")).Op(":=").Range().Add(
		wireFunc(sorted).Call(j.Id("keys").Index(j.Empty(), j.Lit(0)), sel(f.Name)),
	)).BlockFunc(func(g *j.Group) {
		g.Id("value").Op(":=").Add(sel(f.Name)).Index(j.Id("key"))
		body(g)
	})
}

// appendEntry appends the key and the value of a map entry.
func appendEntry(g *j.Group, f *Field) {
	delimited(g, f.Tag,
		j.BlockFunc(func(g *j.Group) { appendValue(g, f.Key.Type, f.Key.Tag, j.Id("key")) }),
		j.BlockFunc(func(g *j.Group) { appendValue(g, f.Element.Type, f.Element.Tag, j.Id("value")) }),
	)
}

// appendValue appends a tag and the value x, which is of any type.
func appendValue(g *j.Group, t Type, tag Tag, x *j.Statement) {
	switch t.Kind {
	case KindString, KindBytes:
		// n := len(x)
		g.Id("n").Op(":=").Len(x.Clone())
		appendBytes(g, tag, x)
	case KindMessage:
		// b = append(b, 0x1a, 0)
		// start := len(b)
		// b = x.AppendTo(b)
		// b = wire.EndLength(b, start)
		delimited(g, tag, j.Id("b").Op("=").Add(x).Dot("AppendTo").Call(j.Id("b")))
	case KindBool:
		// b = wire.AppendBool(append(b, 0x28), x)
		g.Id("b").Op("=").Add(wireFunc("AppendBool")).Call(j.Append(j.Id("b"), tagBytes(tag)), x)
	default:
		// v := uint64(x)
		g.Id("v").Op(":=").Add(raw(t, x))
		appendRaw(g, t, tag)
	}
}

// appendRaw appends a tag and v, a raw number.
func appendRaw(g *j.Group, t Type, tag Tag) {
	if t.Kind.Wire() == WireVarint {
		appendShort(g, tag, "v")
		return
	}
	// b = binary.LittleEndian.AppendUint32(append(b, 0x25), v)
	g.Id("b").Op("=").Add(appender(t)).Call(j.Append(j.Id("b"), tagBytes(tag)), j.Id("v"))
}

// appendShort appends a tag and a varint, with a fast path for one byte. The varint is
// v of type uint64 or n of type int.
func appendShort(g *j.Group, tag Tag, name string) {
	// if v < 0x80 {
	// 	b = append(b, 0x18, byte(v))
	// } else {
	// 	b = wire.AppendVarint(append(b, 0x18), v)
	// }
	wide := j.Id(name)
	if name == "n" {
		wide = j.Uint64().Call(wide)
	}
	g.If(j.Id(name).Op("<").Add(hex(0x80))).Block(
		j.Id("b").Op("=").Append(j.Id("b"), tagBytes(tag), j.Byte().Call(j.Id(name))),
	).Else().Block(
		j.Id("b").Op("=").Add(wireFunc("AppendVarint")).Call(j.Append(j.Id("b"), tagBytes(tag)), wide),
	)
}

// appendBytes appends a tag, the length n and the string or bytes x.
func appendBytes(g *j.Group, tag Tag, x *j.Statement) {
	appendShort(g, tag, "n")
	g.Id("b").Op("=").Append(j.Id("b"), x.Clone().Op("..."))
}
