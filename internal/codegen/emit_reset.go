package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitReset writes the method Reset, and a method for each oneof that clears it.
func emitReset(file *j.File, m *Message) {
	// func (m *NodeRecord) Reset() {
	// 	m.ID = ""
	// 	…
	// 	m.unknown = m.unknown[:0]
	// }
	file.Comment("// Reset empties m. It keeps the memory of slices and decoded messages for reuse.")
	method(file, m, "Reset").Params().BlockFunc(func(g *j.Group) {
		for _, f := range m.Wire {
			g.Add(emptyField(f))
		}
		for _, o := range m.Oneofs {
			g.Id("m").Dot(o.Clear).Call()
		}
		g.Add(truncate(sel("unknown")))
	})
	file.Line()
	for _, o := range m.Oneofs {
		// func (m *Change) clearContent() {
		// 	m.ContentKind = ChangeContentNone
		// 	…
		// }
		file.Commentf("// %s clears the oneof %s.", o.Clear, o.FullName)
		method(file, m, o.Clear).Params().BlockFunc(func(g *j.Group) {
			g.Add(sel(o.Name)).Op("=").Id(o.None)
			noteDecoded(g, o)
			for _, f := range o.Cases {
				g.Add(emptyField(f))
			}
		})
		file.Line()
	}
}
