package codegen

import (
	"slices"

	j "github.com/dave/jennifer/jen"
)

// This file has the code that depends on the Presence of a field. The methods that encode and compare ask isSet and selected.
// Copies take values and flags as they are, and decoders set the flags and zero all that is absent, so both are right for each
// meaning. The getters of cluster state read only the flags, because package clusterstate gives them decoded messages.

// presenceRecord is the constant by which a later Check learns that a package was generated with PresenceValue.
const presenceRecord = "presence=value"

// emitPresenceRecord writes presenceRecord, if the meaning matters for the package.
func emitPresenceRecord(file *j.File, pkg *Package) {
	if !slices.ContainsFunc(pkg.Messages, hasFieldSetByValue) {
		return
	}
	// const _ = "presence=value"
	file.Comment("// In this package, a value that is not zero counts as set. The generator reads this line.")
	file.Const().Id("_").Op("=").Lit(presenceRecord)
	file.Line()
}

func hasFieldSetByValue(m *Message) bool {
	return slices.ContainsFunc(m.Fields, func(f *Field) bool { return f.IsSetByValue })
}

// isSet is the condition that an optional field counts as set. of is sel or other.
func isSet(f *Field, of func(name string) *j.Statement) *j.Statement {
	if f.IsSetByValue {
		// The value comes first, because an encoder must load it anyway.
		//
		// len(m.Zone) > 0 || m.HasZone
		return present(f.Type, of(f.Name)).Op("||").Add(of(f.Has))
	}
	return of(f.Has)
}

// selected is the constant of the case of a oneof that counts as set. of is sel or other.
func selected(o *Oneof, of func(name string) *j.Statement) *j.Statement {
	if o.isSetByValue() {
		// m.whichContent()
		return of(o.Which).Call()
	}
	return of(o.Name)
}

// emitWhich writes the method that finds the case of a oneof by its kind and its values.
//
// A program that changes a decoded message assigns the new case, and leaves the old kind and the old value behind. A program
// that sets the kind leaves the old value behind too, and then the exported fields look alike. So decoders note the kind that they
// have set. They zero the other cases, so a value in one of those is the program's.
func emitWhich(file *j.File, m *Message, o *Oneof) {
	// func (m *Change) whichContent() ChangeContentKind {
	// 	if m.ContentKind != ChangeContentNone && m.ContentKind != m.decodedContent {
	// 		return m.ContentKind
	// 	}
	// 	return m.assignedContent()
	// }
	file.Commentf("// %s returns the field of the oneof %s that counts as set.", o.Which, o.FullName)
	file.Commentf("// %s decides if the program has set it.", o.Name)
	method(file, m, o.Which).Params().Id(o.Type).Block(
		failed(sel(o.Name).Op("!=").Id(o.None).Op("&&").Add(sel(o.Name)).Op("!=").Add(sel(o.Decoded)), sel(o.Name)),
		j.Return(sel(o.Assigned).Call()),
	)
	file.Line()

	// func (m *Change) assignedContent() ChangeContentKind {
	// 	switch {
	// 	case m.ContentKind != ChangeContentValue && len(m.Value) > 0:
	// 		return ChangeContentValue
	// 	}
	// 	return m.ContentKind
	// }
	file.Commentf("// %s returns the field with the highest number that is not zero and that %s", o.Assigned, o.Name)
	file.Commentf("// does not select, or else %s.", o.Name)
	method(file, m, o.Assigned).Params().Id(o.Type).Block(
		j.Switch().BlockFunc(func(g *j.Group) {
			for _, f := range slices.Backward(o.Cases) {
				g.Case(sel(o.Name).Op("!=").Id(f.Const).Op("&&").Add(present(f.Type, sel(f.Name)))).Block(j.Return(j.Id(f.Const)))
			}
		}),
		j.Return(sel(o.Name)),
	)
	file.Line()
}

// noteDecoded notes that the kind of a oneof does not come from the program, if the oneof has a field for that.
func noteDecoded(g *j.Group, o *Oneof) {
	if o.isSetByValue() {
		// m.decodedContent = m.ContentKind
		g.Add(sel(o.Decoded)).Op("=").Add(sel(o.Name))
	}
}

// selectCase makes f the case of its oneof before a value is merged into it.
func selectCase(g *j.Group, f *Field) {
	o := f.Oneof
	clearAll, setKind := sel(o.Clear).Call(), sel(o.Name).Op("=").Id(f.Const)
	if !f.IsSetByValue {
		// if m.ContentKind != ChangeContentValue {
		// 	m.clearContent()
		// 	m.ContentKind = ChangeContentValue
		// }
		g.If(sel(o.Name).Op("!=").Id(f.Const)).Block(clearAll, setKind)
		return
	}
	// The other cases are zeroed even if f is set already, or they would count as assigned afterwards.
	if f.Type.Kind == KindMessage {
		// mine := m.Delta
		// if m.whichContent() != ChangeContentDelta {
		// 	mine = nil
		// }
		// m.clearContent()
		// m.Delta = mine
		g.Id("mine").Op(":=").Add(sel(f.Name))
		g.If(selected(o, sel).Op("!=").Id(f.Const)).Block(j.Id("mine").Op("=").Nil())
		g.Add(clearAll)
		g.Add(sel(f.Name)).Op("=").Id("mine")
	} else {
		g.Add(clearAll)
	}
	g.Add(setKind)
	noteDecoded(g, o)
}
