package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// storeFresh stores the decoded v or s into a field and replaces its earlier value.
func storeFresh(g *j.Group, f *Field) {
	if f.Type.Kind == KindMessage {
		freshMessage(g, f)
		return
	}
	allocate(g, f)
	storeScalar(g, f.Type, presentValue(f))
}

// allocate makes an optional scalar or the case of one present. The wrapper of a case is then in x.
func allocate(g *j.Group, f *Field) {
	switch {
	case f.Shape == Case && f.Spare != "":
		// x := m.spareValue
		// m.Content = x
		g.Add(newIfNil(sel(f.Spare), spareType(f)))
		g.Id("x").Op(":=").Add(sel(f.Spare))
		g.Add(sel(f.Oneof.Name)).Op("=").Id("x")
	case f.Shape == Case:
		// x, _ := m.Content.(*Change_Value)
		// if x == nil {
		// 	x = new(Change_Value)
		// 	m.Content = x
		// }
		g.Add(asCase("x", sel(f.Oneof.Name), f))
		g.If(j.Id("x").Op("==").Nil()).Block(j.Id("x").Op("=").New(j.Id(f.Wrapper)), sel(f.Oneof.Name).Op("=").Id("x"))
	case f.isPointer():
		g.Add(newIfNil(sel(f.Name), valueType(f.Type)))
	case f.Shape == Optional:
		g.If(sel(f.Name).Op("==").Nil()).Block(sel(f.Name).Op("=").Index().Byte().Values())
	}
}

// newIfNil is: if x == nil { x = new(t) }.
func newIfNil(x, t *j.Statement) *j.Statement {
	return j.If(x.Clone().Op("==").Nil()).Block(x.Clone().Op("=").New(t))
}

// freshMessage replaces the message of a field by the one in s.
func freshMessage(g *j.Group, f *Field) {
	// if !budget.Enter(48) {
	// 	return wire.ErrLimit
	// }
	// if m.Delta == nil {
	// 	m.Delta = new(MembershipDelta)
	// }
	// …
	g.Add(overLimit("Enter", j.Lit(f.Memory)))
	switch {
	case f.Shape == Case:
		// The wrapper and its message take one allocation.
		//
		// x, _ := m.Drain.(*Service_Until)
		// if x == nil || x.Until == nil {
		// 	both := new(wire.Wrapped[Service_Until, wire.Timestamp])
		// 	x = &both.Wrapper
		// 	x.Until, m.Drain = &both.Message, x
		// }
		g.Add(asCase("x", sel(f.Oneof.Name), f))
		g.If(j.Id("x").Op("==").Nil().Op("||").Add(presentValue(f)).Op("==").Nil()).Block(
			j.Id("both").Op(":=").New(wireFunc("Wrapped").Types(j.Id(f.Wrapper), valueType(f.Type))),
			j.Id("x").Op("=").Op("&").Id("both").Dot("Wrapper"),
			j.List(presentValue(f), sel(f.Oneof.Name)).Op("=").List(j.Op("&").Id("both").Dot("Message"), j.Id("x")),
		)
	case f.Spare != "":
		g.Add(newIfNil(sel(f.Spare), spareType(f)))
		g.Add(sel(f.Name)).Op("=").Add(sel(f.Spare))
	default:
		g.Add(newIfNil(sel(f.Name), valueType(f.Type)))
	}
	decodeInto(g, presentValue(f), "UnmarshalWithin")
}

// decodeInto decodes s with a method of x, and leaves the level of the budget that the caller has entered.
func decodeInto(g *j.Group, x *j.Statement, name string) {
	// if err := x.name(s, budget); err != nil {
	// 	return err
	// }
	// budget.Leave()
	g.If(
		j.Id("err").Op(":=").Add(x).Dot(name).Call(j.Id("s"), j.Id("budget")),
		j.Id("err").Op("!=").Nil(),
	).Block(j.Return(j.Id("err")))
	g.Id("budget").Dot("Leave").Call()
}

// storeScalar stores the decoded v or s into x, which is not a message.
func storeScalar(g *j.Group, t Type, x *j.Statement) {
	switch t.Kind {
	case KindString:
		// An unchanged string is neither validated nor allocated again.
		//
		// if x != string(s) {
		// 	var ok bool
		// 	if x, ok = budget.String(s); !ok {
		// 		return wire.ErrUTF8
		// 	}
		// }
		g.If(x.Clone().Op("!=").String().Call(j.Id("s"))).Block(
			j.Var().Id("ok").Bool(),
			j.If(
				j.List(x.Clone(), j.Id("ok")).Op("=").Id("budget").Dot("String").Call(j.Id("s")),
				j.Op("!").Id("ok"),
			).Block(j.Return(wireFunc("ErrUTF8"))),
		)
	case KindBytes:
		// x = append(x[:0], s...)
		g.Add(x.Clone()).Op("=").Append(x.Clone().Index(j.Empty(), j.Lit(0)), j.Id("s").Op("..."))
	default:
		// x = uint32(v)
		g.Add(x.Clone()).Op("=").Add(fromRaw(t, j.Id("v")))
	}
}

// element appends the decoded v or s to a repeated field.
func element(g *j.Group, f *Field) {
	if f.MaxItems > 0 {
		// if len(m.Endpoints) >= 8 {
		// 	return wire.ErrLimit
		// }
		g.Add(failed(j.Len(sel(f.Name)).Op(">=").Lit(f.MaxItems), wireFunc("ErrLimit")))
	}
	switch f.Type.Kind {
	case KindMessage:
		g.Add(overLimit("EnterItem", j.Lit(f.Memory)))
		slot(g, f)
		decodeInto(g, sel(f.Name).Index(j.Id("k")), "UnmarshalWithin")
	case KindString, KindBytes:
		g.Add(overLimit("Charge", j.Lit(1), j.Lit(f.Memory)))
		slot(g, f)
		storeScalar(g, f.Type, sel(f.Name).Index(j.Id("k")))
	default:
		// if len(m.Tags) == cap(m.Tags) { … }
		// m.Tags = append(m.Tags, v)
		g.Add(overLimit("Charge", j.Lit(1), j.Lit(f.Memory)))
		g.Add(growIf(f, j.Len(sel(f.Name))))
		g.Add(sel(f.Name)).Op("=").Append(sel(f.Name), fromRaw(f.Type, j.Id("v")))
	}
}

// slot extends a repeated field by one element, at k. The element keeps the memory that
// it had when the field was this long before.
func slot(g *j.Group, f *Field) {
	// k := len(m.Records)
	// if k == cap(m.Records) {
	// 	m.Records = wire.Grow(m.Records, b[start:], 0x1a, 96, budget)
	// }
	// m.Records = m.Records[:k+1]
	g.Id("k").Op(":=").Len(sel(f.Name))
	g.Add(growIf(f, j.Id("k")))
	g.Add(sel(f.Name)).Op("=").Add(sel(f.Name)).Index(j.Empty(), j.Id("k").Op("+").Lit(1))
}

// growIf grows a repeated field of the given length if it has no capacity left.
func growIf(f *Field, length *j.Statement) *j.Statement {
	// if k == cap(m.Records) {
	// 	m.Records = wire.Grow(m.Records, b[start:], 0x1a, 96, budget)
	// }
	return j.If(length.Op("==").Cap(sel(f.Name))).Block(
		sel(f.Name).Op("=").Add(wireFunc("Grow")).Call(
			sel(f.Name), j.Id("b").Index(j.Id("start"), j.Empty()), tagValue(f.Tag), j.Lit(f.Memory), j.Id("budget")),
	)
}

// packedElements appends the packed elements in s to a repeated field.
func packedElements(g *j.Group, f *Field) {
	width := 0
	if wire := f.Type.Kind.Wire(); wire != WireVarint {
		width = fixedWidth(f.Type)
	}
	// k := len(s) / 4
	if width > 0 {
		g.Add(failed(j.Len(j.Id("s")).Op("%").Lit(width).Op("!=").Lit(0), wireFunc("ErrTruncated")))
		g.Id("k").Op(":=").Len(j.Id("s")).Op("/").Lit(width)
	} else {
		g.Id("k").Op(":=").Add(wireFunc("CountVarints")).Call(j.Id("s"))
	}
	if f.MaxItems > 0 {
		g.Add(failed(j.Id("k").Op(">").Lit(f.MaxItems).Op("-").Len(sel(f.Name)), wireFunc("ErrLimit")))
	}
	// if !budget.Charge(k, 4) {
	// 	return wire.ErrLimit
	// }
	// m.Tags = wire.GrowBy(m.Tags, k, k, 4, budget)
	g.Add(overLimit("Charge", j.Id("k"), j.Lit(f.Memory)))
	g.Add(sel(f.Name)).Op("=").Add(wireFunc("GrowBy")).Call(sel(f.Name), j.Id("k"), j.Id("k"), j.Lit(f.Memory), j.Id("budget"))
	if width > 0 {
		// for ; len(s) > 0; s = s[4:] {
		// 	m.Tags = append(m.Tags, binary.LittleEndian.Uint32(s))
		// }
		g.For(j.Empty(), j.Len(j.Id("s")).Op(">").Lit(0), j.Id("s").Op("=").Id("s").Index(j.Lit(width), j.Empty())).Block(
			sel(f.Name).Op("=").Append(sel(f.Name), fromRaw(f.Type, fixedReader(f.Type).Call(j.Id("s")))),
		)
		return
	}
	// for at := 0; at < len(s); {
	// 	var v uint64
	// 	if v, at = wire.Varint(s, at); at < 0 {
	// 		return wire.Err(at)
	// 	}
	// 	m.Ports = append(m.Ports, uint32(v))
	// }
	g.For(j.Id("at").Op(":=").Lit(0), j.Id("at").Op("<").Len(j.Id("s")), j.Empty()).Block(
		j.Var().Id("v").Uint64(),
		advance("at", j.List(j.Id("v"), j.Id("at")).Op("=").Add(wireFunc("Varint")).Call(j.Id("s"), j.Id("at"))),
		sel(f.Name).Op("=").Append(sel(f.Name), fromRaw(f.Type, j.Id("v"))),
	)
}

// mapEntry decodes s as a map entry.
func mapEntry(g *j.Group, f *Field) {
	// if !budget.EnterItem(72) {
	// 	return wire.ErrLimit
	// }
	// if err := m.mergeLabels(s, budget); err != nil {
	// 	return err
	// }
	// budget.Leave()
	g.Add(overLimit("EnterItem", j.Lit(f.Memory)))
	decodeInto(g, j.Id("m"), f.Merge)
}
