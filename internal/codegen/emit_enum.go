package codegen

import (
	j "github.com/dave/jennifer/jen"
)

// emitEnum writes an enum: its type, its constants and String.
func emitEnum(file *j.File, e *Enum) {
	// type NodeStatus int32
	file.Add(doc(e.Name, e.Doc).Type().Id(e.Name).Int32())
	file.Line()

	// const (
	// 	NodeStatusUp NodeStatus = 2
	// )
	file.Const().DefsFunc(func(g *j.Group) {
		for _, v := range e.Values {
			g.Add(doc("", v.Doc).Id(v.Name).Id(e.Name).Op("=").Lit(int(v.Number)))
		}
	})
	file.Line()

	var cases []j.Code
	for _, v := range e.Values {
		if !v.IsAlias {
			cases = append(cases, j.Case(j.Id(v.Name)).Block(j.Return(j.Lit(v.Text))))
		}
	}
	emitString(file, e.Name, cases)
}

// emitString writes the method String of an integer type.
func emitString(file *j.File, name string, cases []j.Code) {
	// func (v NodeStatus) String() string {
	// 	switch v {
	// 	case NodeStatusUp:
	// 		return "Up"
	// 	default:
	// 		return "NodeStatus(" + strconv.Itoa(int(v)) + ")"
	// 	}
	// }
	file.Comment("// String returns the name of v, or its number if it has no name.")
	number := j.Qual("strconv", "Itoa").Call(j.Int().Call(j.Id("v")))
	cases = append(cases, j.Default().Block(j.Return(j.Lit(name+"(").Op("+").Add(number).Op("+").Lit(")"))))
	file.Func().Params(j.Id("v").Id(name)).Id("String").Params().String().Block(
		j.Switch(j.Id("v")).Block(cases...),
	)
	file.Line()
}
