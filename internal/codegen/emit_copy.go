package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitReset writes the method Reset.
func emitReset(file *j.File, m *Message) {
	// func (m *NodeRecord) Reset() { *m = NodeRecord{} }
	file.Comment("// Reset empties m.")
	method(file, m, "Reset").Params().Block(j.Op("*").Id("m").Op("=").Id(m.Name).Values())
	file.Line()
}

// emitCopy writes the methods Clone and CopyFrom.
func emitCopy(file *j.File, m *Message) {
	// func (m *NodeRecord) Clone() *NodeRecord {
	// 	if m == nil {
	// 		return nil
	// 	}
	// 	c := new(NodeRecord)
	// 	c.CopyFrom(m)
	// 	return c
	// }
	file.Comment("// Clone returns a deep copy of m.")
	method(file, m, "Clone").Params().Op("*").Id(m.Name).Block(
		failed(j.Id("m").Op("==").Nil(), j.Nil()),
		j.Id("c").Op(":=").New(j.Id(m.Name)),
		j.Id("c").Dot("CopyFrom").Call(j.Id("m")),
		j.Return(j.Id("c")),
	)
	file.Line()

	// func (m *NodeRecord) CopyFrom(o *NodeRecord) {
	// 	if o == nil {
	// 		m.Reset()
	// 		return
	// 	}
	// 	var c NodeRecord
	// 	c.ID = o.ID
	// 	…
	// 	c.unknown = o.unknown.Clone()
	// 	*m = c
	// }
	//
	// m is written last, because o may contain it.
	file.Comment("// CopyFrom replaces m by a deep copy of o.")
	method(file, m, "CopyFrom").Params(j.Id("o").Op("*").Id(m.Name)).BlockFunc(func(g *j.Group) {
		g.If(j.Id("o").Op("==").Nil()).Block(sel("Reset").Call(), j.Return())
		g.Var().Id("c").Id(m.Name)
		for _, f := range m.Wire {
			copyField(g, f)
		}
		for _, o := range m.Oneofs {
			g.Add(switchOneof(o, other(o.Name), func(g *j.Group, f *Field) {
				// c.Content = &Change_Value{Value: slices.Clone(x.Value)}
				g.Id("c").Dot(o.Name).Op("=").Op("&").Id(f.Wrapper).Values(j.Id(f.Name).Op(":").Add(copyOf(f.Type, presentValue(f))))
			}))
		}
		g.Id("c").Dot("unknown").Op("=").Add(other("unknown")).Dot("Clone").Call()
		g.Op("*").Id("m").Op("=").Id("c")
	})
	file.Line()
}

func copyField(g *j.Group, f *Field) {
	mine := func() *j.Statement { return j.Id("c").Dot(f.Name) }
	switch {
	case f.Shape == Map:
		// c.Labels = maps.Clone(o.Labels)
		// for key, value := range o.Labels {
		// 	c.Labels[key] = value.Clone()
		// }
		g.Add(mine()).Op("=").Qual("maps", "Clone").Call(other(f.Name))
		if t := f.Element.Type; t.Kind == KindMessage || t.Kind == KindBytes {
			g.For(j.List(j.Id("key"), j.Id("value")).Op(":=").Range().Add(other(f.Name))).Block(
				mine().Index(j.Id("key")).Op("=").Add(copyOf(t, j.Id("value"))),
			)
		}
	case f.Shape == Repeated:
		// c.Records = slices.Clone(o.Records)
		// for i := range o.Records {
		// 	c.Records[i].CopyFrom(&o.Records[i])
		// }
		g.Add(mine()).Op("=").Qual("slices", "Clone").Call(other(f.Name))
		loop, theirs := j.For(j.Id("i").Op(":=").Range().Add(other(f.Name))), other(f.Name).Index(j.Id("i"))
		switch f.Type.Kind {
		case KindMessage:
			g.Add(loop).Block(mine().Index(j.Id("i")).Dot("CopyFrom").Call(j.Op("&").Add(theirs)))
		case KindBytes:
			g.Add(loop).Block(mine().Index(j.Id("i")).Op("=").Add(copyOf(f.Type, theirs)))
		}
	case f.isPointer():
		// if o.Zone != nil {
		// 	c.Zone = new(*o.Zone)
		// }
		g.If(other(f.Name).Op("!=").Nil()).Block(mine().Op("=").New(j.Op("*").Add(other(f.Name))))
	default:
		g.Add(mine()).Op("=").Add(copyOf(f.Type, other(f.Name)))
	}
}

// copyOf is a deep copy of the value x.
func copyOf(t Type, x *j.Statement) *j.Statement {
	switch t.Kind {
	case KindMessage:
		return x.Dot("Clone").Call()
	case KindBytes:
		return j.Qual("slices", "Clone").Call(x)
	default:
		return x
	}
}
