package codegen

import (
	"fmt"
	"slices"

	j "github.com/dave/jennifer/jen"
)

// emitHandles writes the struct with the handles of a message of cluster state.
func emitHandles(file *j.File, m *Message) {
	emitVersion(file, clusterPath)
	emitHandlesType(file, m)
	emitUpdate(file, m)
	emitBind(file, m)
}

// emitHandlesType writes the struct and its constructor.
func emitHandlesType(file *j.File, m *Message) {
	s := m.Handles
	// type ControlState struct {
	// 	Flags *clusterstate.Map[string, bool]
	//
	// 	binding *clusterstate.Binding
	// }
	file.Commentf("// %s reads and writes the cluster state %s. It has a handle for each", s.Name, m.Name)
	file.Comment("// field, and is safe for concurrent use.")
	file.Type().Id(s.Name).StructFunc(func(g *j.Group) {
		for _, h := range s.Fields {
			handle := j.Qual(clusterPath, h.kind())
			if h.Field.Shape == Map || h.Merge != mergeSum {
				handle.TypesFunc(func(g *j.Group) {
					if h.Field.Shape == Map {
						g.Add(valueType(h.Field.Key.Type))
					}
					if h.Merge != mergeSum {
						g.Add(pointerType(h.Value))
					}
				})
			}
			g.Add(doc("", h.doc()).Id(h.Name).Op("*").Add(handle))
		}
		g.Line().Id("binding").Op("*").Qual(clusterPath, "Binding")
	})
	file.Line()
	// func NewControlState(store *clusterstate.Store) *ControlState {
	// 	return bindControlState(clusterstate.Bind(store, "app.v1.Control").Describe((*Control).ProtoDescriptor(nil)))
	// }
	file.Commentf("// %s returns the handles of %s in a store.", s.New, m.Name)
	file.Func().Id(s.New).Params(j.Id("store").Op("*").Qual(clusterPath, "Store")).Op("*").Id(s.Name).Block(
		j.Return(j.Id(s.Bind).Call(j.Qual(clusterPath, "Bind").Call(j.Id("store"), j.Lit(m.FullName)).
			Dot("Describe").Call(j.Parens(j.Op("*").Id(m.Name)).Dot("ProtoDescriptor").Call(j.Nil())))),
	)
	file.Line()
}

// kind returns the name of the handle's type in package clusterstate.
func (h *Handle) kind() string {
	switch isMap := h.Field.Shape == Map; {
	case h.Merge == mergeSum && isMap:
		return "Counters"
	case h.Merge == mergeSum:
		return "Counter"
	case isMap:
		return "Map"
	}
	return "Value"
}

// doc returns the effects of the options, and the comment of the field.
func (h *Handle) doc() []string {
	var lines []string
	if h.Merge == mergeMax || h.Merge == mergeMin {
		line := map[int]string{mergeMax: "The greatest", mergeMin: "The least"}[h.Merge]
		if h.By != nil {
			line = fmt.Sprintf("%s %s wins, and Set ignores a worse value.", line, h.By.Name)
		} else {
			line += " value wins, and Set ignores a worse one."
		}
		lines = append(lines, line)
	}
	if h.Expires != nil {
		lines = append(lines, fmt.Sprintf("A value expires at its time %s, if that is set.", h.Expires.Name))
	}
	if h.MaxBytes > 0 {
		lines = append(lines, fmt.Sprintf("Set returns clusterstate.ErrTooLarge if the encoded value exceeds %d bytes.", h.MaxBytes))
	}
	if len(lines) > 0 && len(h.Field.Doc) > 0 {
		lines = slices.Insert(lines, 0, "")
	}
	return slices.Concat(h.Field.Doc, lines)
}

func emitUpdate(file *j.File, m *Message) {
	s := m.Handles
	// func (s *ControlState) Update(f func(tx *ControlState) error) error {
	// 	return s.binding.Update(func(b *clusterstate.Binding) error { return f(bindControlState(b)) })
	// }
	file.Comment("// Update calls f once, and then applies the writes made through tx atomically.")
	file.Comment("// It writes nothing if f returns an error or panics, or if one of the writes fails.")
	file.Comment("//")
	file.Comment("// Reads through tx see the state at the start of f, plus its own writes. Update is not a lock:")
	file.Comment("// others can write meanwhile, even in this process. Once f returns, writes through tx fail and reads panic.")
	file.Func().Params(j.Id("s").Op("*").Id(s.Name)).Id("Update").Params(j.Id("f").Func().Params(j.Id("tx").Op("*").Id(s.Name)).Error()).Error().Block(
		j.Return(j.Id("s").Dot("binding").Dot("Update").Call(j.Func().Params(j.Id("b").Op("*").Qual(clusterPath, "Binding")).Error().Block(
			j.Return(j.Id("f").Call(j.Id(s.Bind).Call(j.Id("b")))),
		))),
	)
	file.Line()
}

// emitBind writes the function that creates the handles.
func emitBind(file *j.File, m *Message) {
	s := m.Handles
	// func bindControlState(b *clusterstate.Binding) *ControlState {
	// 	return &ControlState{
	// 		Flags:   clusterstate.NewMap[string](b, clusterstate.Field[bool]{Name: "flags", Number: 1}),
	// 		binding: b,
	// 	}
	// }
	file.Commentf("// %s returns the handles for a store or an update.", s.Bind)
	file.Func().Id(s.Bind).Params(j.Id("b").Op("*").Qual(clusterPath, "Binding")).Op("*").Id(s.Name).Block(
		j.Return(j.Op("&").Id(s.Name).ValuesFunc(func(g *j.Group) {
			for _, h := range s.Fields {
				constructor := j.Qual(clusterPath, "New"+h.kind())
				if h.Field.Shape == Map {
					constructor.Types(valueType(h.Field.Key.Type))
				}
				g.Line().Id(h.Name).Op(":").Add(constructor).Call(j.Id("b"), handleField(h))
			}
			g.Line().Id("binding").Op(":").Id("b")
			g.Line()
		})),
	)
}

// handleField describes a field to package clusterstate.
func handleField(h *Handle) *j.Statement {
	return j.Qual(clusterPath, "Field").Types(pointerType(h.Value)).ValuesFunc(func(g *j.Group) {
		g.Id("Name").Op(":").Lit(h.Field.ProtoName)
		g.Id("Number").Op(":").Lit(h.Field.Number)
		switch h.Merge {
		case mergeMax:
			g.Id("IsMax").Op(":").True()
		case mergeMin:
			g.Id("IsMin").Op(":").True()
		}
		if h.MaxBytes > 0 {
			g.Id("MaxBytes").Op(":").Lit(h.MaxBytes)
		}
		if h.By != nil {
			g.Id("ByNumber").Op(":").Lit(h.By.Number)
		}
		if h.Expires != nil {
			g.Id("ExpiresNumber").Op(":").Lit(h.Expires.Number)
		}
		if h.By != nil && h.By == h.Expires {
			g.Id("IsByExpiry").Op(":").True()
		} else if h.By != nil {
			g.Id("By").Op(":").Add(getter(h.Value, h.By, j.Interface())) // an imported package can be named any
		}
		if h.Expires != nil {
			g.Id("Expires").Op(":").Add(getter(h.Value, h.Expires, pointerType(h.Expires.Type)))
		}
	})
}

// getter is a function that returns a field of a message, or nil if it is not set.
func getter(message Type, f *Field, result *j.Statement) *j.Statement {
	return j.Func().Params(j.Id("m").Add(pointerType(message))).Add(result).BlockFunc(func(g *j.Group) {
		switch f.Shape {
		case Optional:
			g.Add(failed(sel(f.Name).Op("==").Nil(), j.Nil()))
		case Case:
			g.List(j.Id("x"), j.Id("_")).Op(":=").Add(sel(f.Oneof.Name)).Assert(j.Op("*").Qual(message.Message.Package.Path, f.Wrapper))
			g.Add(failed(j.Id("x").Op("==").Nil(), j.Nil()))
		}
		g.Return(presentValue(f))
	})
}

// emitHandlesTest writes the test of the merge laws.
func emitHandlesTest(file *j.File, m *Message) {
	// func TestControlState(t *testing.T) {
	// 	lawtest.Test[appv1.Control](t, appv1.NewControlState)
	// }
	file.Func().Id("Test" + m.Handles.Name).Params(j.Id("t").Op("*").Qual("testing", "T")).Block(
		j.Qual(lawtestPath, "Test").Types(j.Qual(m.Package.Path, m.Name)).Call(j.Id("t"), j.Qual(m.Package.Path, m.Handles.New)),
	)
}
