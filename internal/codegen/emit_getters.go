package codegen

import (
	"slices"
	"strings"

	j "github.com/dave/jennifer/jen"
)

// emitGetters writes a getter for each field and each oneof.
func emitGetters(file *j.File, m *Message) {
	for _, f := range m.Fields {
		if o := f.Oneof; o != nil && f == o.First {
			file.Commentf("// %s returns %s, or nil if m is nil.", o.Getter, o.Name)
			method(file, m, o.Getter).Params().Id(o.Type).Block(failed(j.Id("m").Op("==").Nil(), j.Nil()), j.Return(sel(o.Name)))
			file.Line()
		}
		emitGetter(file, m, f)
	}
}

func emitGetter(file *j.File, m *Message, f *Field) {
	// func (m *Service) GetZone() string {
	// 	if m != nil && m.Zone != nil {
	// 		return *m.Zone
	// 	}
	// 	return ""
	// }
	result, absent, isPresent := fieldType(f), zeroValue(f.Type), []j.Code{j.Id("m").Op("!=").Nil()}
	switch {
	case f.Shape == Repeated, f.Shape == Map:
		absent = j.Nil()
	case f.Shape == Case:
		isPresent = []j.Code{asCase("x", sel(f.Oneof.Getter).Call(), f), j.Id("x").Op("!=").Nil()}
	case f.isPointer():
		result = valueType(f.Type)
		isPresent = []j.Code{j.Id("m").Op("!=").Nil().Op("&&").Add(sel(f.Name)).Op("!=").Nil()}
	}
	file.Commentf("// %s returns %s, or the zero value if it is absent or m is nil.", f.Getter, f.Name)
	if at := slices.IndexFunc(f.Doc, func(line string) bool { return strings.HasPrefix(line, deprecated) }); at >= 0 {
		file.Add(comment("")).Line().Add(comment(f.Doc[at]))
	}
	method(file, m, f.Getter).Params().Add(result).Block(j.If(isPresent...).Block(j.Return(presentValue(f))), j.Return(absent))
	file.Line()
}

// emitText writes the methods by which package fmt prints a message. Each gives way to a field with its name. fmt must find one on a
// value, because the elements of lists are values. That is Format, so String can take a pointer, which may be nil.
func emitText(file *j.File, m *Message) {
	isFree := func(name string) bool {
		return !slices.ContainsFunc(m.Wire, func(f *Field) bool { return f.Name == name }) &&
			!slices.ContainsFunc(m.Oneofs, func(o *Oneof) bool { return o.Name == name })
	}
	valueMethod := func(name string) *j.Statement { return file.Func().Params(j.Id("m").Id(m.Name)).Id(name) }
	if !isFree("Format") {
		for _, name := range []string{"String", "GoString"} {
			if isFree(name) {
				// func (m Report) String() string { return wire.Text(&m) }
				file.Comment("// " + name + " returns the fields of m that are set, for people. The format may change.")
				valueMethod(name).Params().String().Block(j.Return(wireFunc("Text").Call(j.Op("&").Id("m"))))
				file.Line()
			}
		}
		return
	}
	if isFree("String") {
		// func (m *NodeRecord) String() string { return wire.Text(m) }
		file.Comment("// String returns the fields of m that are set, for people. The format may change.")
		method(file, m, "String").Params().String().Block(j.Return(wireFunc("Text").Call(j.Id("m"))))
		file.Line()
	}
	// func (m NodeRecord) Format(f fmt.State, verb rune) { wire.Format(f, verb, &m) }
	file.Comment("// Format lets package fmt print m as text, also in a slice.")
	valueMethod("Format").Params(j.Id("f").Qual("fmt", "State"), j.Id("verb").Rune()).Block(
		wireFunc("Format").Call(j.Id("f"), j.Id("verb"), j.Op("&").Id("m")),
	)
	file.Line()
}
