package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitUnmarshal writes the methods Unmarshal and UnmarshalLimits.
func emitUnmarshal(file *j.File, m *Message) {
	// func (m *NodeRecord) Unmarshal(b []byte) error {
	// 	return m.UnmarshalLimits(b, wire.Limits{})
	// }
	file.Comment("// Unmarshal replaces m by the message encoded in b, under the default limits. The result")
	file.Comment("// shares no memory with b or with the earlier m. After an error m is empty.")
	method(file, m, "Unmarshal").Params(j.Id("b").Index().Byte()).Error().Block(
		j.Return(j.Id("m").Dot("UnmarshalLimits").Call(j.Id("b"), wireFunc("Limits").Values())),
	)
	file.Line()

	// func (m *NodeRecord) UnmarshalLimits(b []byte, limits wire.Limits) error {
	// 	m.Reset()
	// 	budget := limits.Budget(len(b))
	// 	err := wire.ErrLimit
	// 	if !budget.Exceeded() {
	// 		err = m.UnmarshalWithin(b, &budget)
	// 	}
	// 	if err != nil {
	// 		m.Reset()
	// 		return limits.Explain(err, len(b), &budget)
	// 	}
	// 	return nil
	// }
	file.Comment("// UnmarshalLimits is Unmarshal under the given limits.")
	method(file, m, "UnmarshalLimits").Params(j.Id("b").Index().Byte(), j.Id("limits").Add(wireFunc("Limits"))).Error().Block(
		sel("Reset").Call(),
		j.Id("budget").Op(":=").Id("limits").Dot("Budget").Call(j.Len(j.Id("b"))),
		j.Id("err").Op(":=").Add(wireFunc("ErrLimit")),
		j.If(j.Op("!").Id("budget").Dot("Exceeded").Call()).Block(
			j.Id("err").Op("=").Id("m").Dot("UnmarshalWithin").Call(j.Id("b"), j.Op("&").Id("budget")),
		),
		j.If(j.Id("err").Op("!=").Nil()).Block(
			sel("Reset").Call(),
			j.Return(j.Id("limits").Dot("Explain").Call(j.Id("err"), j.Len(j.Id("b")), j.Op("&").Id("budget"))),
		),
		j.Return(j.Nil()),
	)
	file.Line()
}

// emitUnmarshalWithin writes the method UnmarshalWithin, the fast path of decoding.
//
// Nearly all input comes from AppendTo, which writes fields in the order of their
// numbers. For this order, the method compares each field's tag once, without a loop or
// a switch. It also knows for each field whether it is absent, so it need not reset the
// message first. Unchanged strings and decoded messages thus keep their memory. From the
// first tag out of order, MergeWithin decodes the rest.
func emitUnmarshalWithin(file *j.File, m *Message) {
	// func (m *NodeRecord) UnmarshalWithin(b []byte, budget *wire.Budget) error {
	// 	i := 0
	// 	…
	// 	m.unknown.Truncate()
	// 	if i < len(b) {
	// 		return m.MergeWithin(b[i:], budget)
	// 	}
	// 	return nil
	// }
	file.Comment("// UnmarshalWithin replaces m by the message encoded in b and charges budget. To avoid")
	file.Comment("// allocations, it overwrites the slices, maps and messages that m refers to. After an")
	file.Comment("// error m is undefined.")
	method(file, m, "UnmarshalWithin").Params(decoderParams()...).Error().BlockFunc(func(g *j.Group) {
		g.Id("i").Op(":=").Lit(0)
		for _, f := range m.Wire {
			g.Commentf("// %s", f.ProtoName)
			freshField(g, f)
		}
		for _, o := range m.Oneofs {
			g.Commentf("// oneof %s", o.FullName)
			freshOneof(g, o)
		}
		g.Add(sel("unknown").Dot("Truncate").Call())
		g.If(j.Id("i").Op("<").Len(j.Id("b"))).Block(
			j.Return(j.Id("m").Dot("MergeWithin").Call(j.Id("b").Index(j.Id("i"), j.Empty()), j.Id("budget"))),
		)
		g.Return(j.Nil())
	})
	file.Line()
}

func decoderParams() []j.Code {
	return []j.Code{j.Id("b").Index().Byte(), j.Id("budget").Op("*").Add(wireFunc("Budget"))}
}

func freshField(g *j.Group, f *Field) {
	switch f.Shape {
	case Repeated:
		// m.Records = m.Records[:0]
		// for i+1 < len(b) && b[i] == 0x1a { … }
		g.Add(emptyField(f))
		if f.IsPacked {
			g.For(next(f.PackedTag, 0)).BlockFunc(func(g *j.Group) {
				freshLength(g, f.PackedTag)
				packedElements(g, f)
			})
			return
		}
		g.For(next(f.Tag, fixedWidth(f.Type))).BlockFunc(func(g *j.Group) {
			g.Id("start").Op(":=").Id("i")
			freshRead(g, f.Type, f.Tag)
			element(g, f)
		})
	case Map:
		// clear(m.Labels)
		// for i+1 < len(b) && b[i] == 0x0a { … }
		g.Add(emptyField(f))
		g.For(next(f.Tag, 0)).BlockFunc(func(g *j.Group) {
			freshLength(g, f.Tag)
			mapEntry(g, f)
		})
	default:
		// if i+1 < len(b) && b[i] == 0x18 { … } else { … }
		g.If(next(f.Tag, fixedWidth(f.Type))).BlockFunc(func(g *j.Group) {
			freshRead(g, f.Type, f.Tag)
			storeFresh(g, f)
		}).Else().Block(emptyField(f))
	}
}

// freshOneof switches on the tag, so that its time does not grow with the number of cases. It leaves long tags to MergeWithin.
func freshOneof(g *j.Group, o *Oneof) {
	// switch wire.ShortTag(b, i) {
	// case 0x22:
	// 	…
	// default:
	// 	m.Content = nil
	// }
	g.Switch(wireFunc("ShortTag").Call(j.Id("b"), j.Id("i"))).BlockFunc(func(g *j.Group) {
		for _, f := range o.Cases {
			if len(f.Tag.Bytes) > 2 {
				continue
			}
			g.Case(tagValue(f.Tag)).BlockFunc(func(g *j.Group) {
				if width := fixedWidth(f.Type); width > 1 {
					g.Add(failed(j.Len(j.Id("b")).Op("-").Id("i").Op("<").Lit(len(f.Tag.Bytes)+width), wireFunc("ErrTruncated")))
				}
				freshRead(g, f.Type, f.Tag)
				storeFresh(g, f)
			})
		}
		g.Default().Block(emptyField(o.First))
	})
}

// next is the condition that the tag is at i and that the shortest possible value
// follows it. MergeWithin decodes fields that do not meet the condition.
// width is 0 for a value without a fixed size.
func next(tag Tag, width int) *j.Statement {
	// i+8 < len(b) && b[i] == 0x11
	cond := j.Id("i").Op("+").Lit(len(tag.Bytes) + max(width, 1) - 1).Op("<").Len(j.Id("b"))
	for k, c := range tag.Bytes {
		cond.Op("&&").Id("b").Index(offset(k)).Op("==").Add(hex(c))
	}
	return cond
}

// offset is i+k.
func offset(k int) *j.Statement {
	if k == 0 {
		return j.Id("i")
	}
	return j.Id("i").Op("+").Lit(k)
}

// freshLength reads the tag and the length at i, and sets s to the bytes after them.
func freshLength(g *j.Group, tag Tag) {
	// n := int(b[i+1])
	// i += 2
	// if n >= 0x80 {
	// 	if n, i = wire.Length(b, i-1); i < 0 {
	// 		return wire.Err(i)
	// 	}
	// } else if n > len(b)-i {
	// 	return wire.ErrTruncated
	// }
	// s := b[i : i+n]
	// i += n
	g.Id("n").Op(":=").Int().Call(j.Id("b").Index(offset(len(tag.Bytes))))
	g.Id("i").Op("+=").Lit(len(tag.Bytes) + 1)
	g.If(j.Id("n").Op(">=").Add(hex(0x80))).Block(
		readAt("n", "Length", j.Id("i").Op("-").Lit(1)),
	).Else().If(j.Id("n").Op(">").Len(j.Id("b")).Op("-").Id("i")).Block(
		j.Return(wireFunc("ErrTruncated")),
	)
	g.Id("s").Op(":=").Id("b").Index(j.Id("i"), j.Id("i").Op("+").Id("n"))
	g.Id("i").Op("+=").Id("n")
}

// readAt is: if target, i = wire.name(b, at); i < 0 { return wire.Err(i) }.
func readAt(target, name string, at j.Code) *j.Statement {
	return advance("i", j.List(j.Id(target), j.Id("i")).Op("=").Add(wireFunc(name)).Call(j.Id("b"), at))
}

// advance is: if assignment; index < 0 { return wire.Err(index) }.
func advance(index string, assignment j.Code) *j.Statement {
	return j.If(assignment, j.Id(index).Op("<").Lit(0)).Block(j.Return(wireFunc("Err").Call(j.Id(index))))
}

// freshRead reads the tag at i, and the value after it into v or s.
func freshRead(g *j.Group, t Type, tag Tag) {
	size := len(tag.Bytes)
	switch t.Kind.Wire() {
	case WireBytes:
		freshLength(g, tag)
	case WireFixed32, WireFixed64:
		// v := binary.LittleEndian.Uint64(b[i+1:])
		// i += 9
		g.Id("v").Op(":=").Add(fixedReader(t)).Call(j.Id("b").Index(offset(size), j.Empty()))
		g.Id("i").Op("+=").Lit(size + fixedWidth(t))
	default:
		// v := uint64(b[i+1])
		// i += 2
		// if v >= 0x80 {
		// 	if v, i = wire.Varint(b, i-1); i < 0 {
		// 		return wire.Err(i)
		// 	}
		// }
		g.Id("v").Op(":=").Uint64().Call(j.Id("b").Index(offset(size)))
		g.Id("i").Op("+=").Lit(size + 1)
		g.If(j.Id("v").Op(">=").Add(hex(0x80))).Block(
			readAt("v", "Varint", j.Id("i").Op("-").Lit(1)),
		)
	}
}
