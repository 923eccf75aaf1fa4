package compat

import (
	"fmt"
	"go/types"
	"iter"
	"slices"
	"strings"
)

// text returns a type as Go writes it, but without the names of parameters, which users
// cannot depend on. Equal types have the same text.
func (d *describer) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		if t.Info()&types.IsUntyped == 0 && t.Kind() != types.UnsafePointer {
			return types.Typ[t.Kind()].Name() // uint8 for byte
		}
		return t.Name()
	case *types.Named:
		return d.name(t.Obj()) + d.arguments(t.TypeArgs())
	case *types.TypeParam:
		return string(rune('A' + t.Index()))
	case *types.Pointer:
		return "*" + d.text(t.Elem())
	case *types.Slice:
		return "[]" + d.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), d.text(t.Elem()))
	case *types.Map:
		return "map[" + d.text(t.Key()) + "]" + d.text(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + d.text(t.Elem())
	case *types.Signature:
		return "func" + d.parameters(t.TypeParams()) + d.signature(t)
	case *types.Struct:
		return d.structText(t)
	case *types.Interface:
		return d.interfaceText(t)
	case *types.Union:
		return d.unionText(t)
	}
	panic(fmt.Sprintf("BUG: no text for the type %T", t))
}

func texts[E any](elements iter.Seq[E], text func(E) string) (all []string) {
	for e := range elements {
		all = append(all, text(e))
	}
	return all
}

// name returns the name by which users know a type.
func (d *describer) name(object *types.TypeName) string {
	if object.Pkg() == nil {
		return object.Name() // error or comparable
	}
	if public, ok := d.public[object]; ok {
		return public
	}
	return relative(object.Pkg().Path()) + "." + object.Name()
}

func (d *describer) arguments(list *types.TypeList) string {
	if list.Len() == 0 {
		return ""
	}
	return "[" + strings.Join(texts(list.Types(), d.text), ", ") + "]"
}

func (d *describer) parameters(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	constrained := func(t *types.TypeParam) string { return d.text(t) + " " + d.text(t.Constraint()) }
	return "[" + strings.Join(texts(list.TypeParams(), constrained), ", ") + "]"
}

func (d *describer) signature(s *types.Signature) string {
	typeOf := func(v *types.Var) string { return d.text(v.Type()) }
	in, out := texts(s.Params().Variables(), typeOf), texts(s.Results().Variables(), typeOf)
	if s.Variadic() {
		in[len(in)-1] = "..." + strings.TrimPrefix(in[len(in)-1], "[]")
	}
	text := "(" + strings.Join(in, ", ") + ")"
	switch len(out) {
	case 0:
		return text
	case 1:
		return text + " " + out[0]
	}
	return text + " (" + strings.Join(out, ", ") + ")"
}

func (d *describer) structText(t *types.Struct) string {
	fields := texts(t.Fields(), func(f *types.Var) string { return f.Name() + " " + d.text(f.Type()) })
	return "struct{" + strings.Join(fields, "; ") + "}"
}

// interfaceText lists all methods, also those of embedded interfaces, and the types that a
// constraint permits.
func (d *describer) interfaceText(t *types.Interface) string {
	parts := texts(t.Methods(), func(m *types.Func) string { return m.Name() + d.signature(m.Signature()) })
	if t.IsComparable() {
		parts = append(parts, "comparable")
	}
	for embedded := range t.EmbeddedTypes() {
		if !types.IsInterface(embedded) {
			parts = append(parts, d.text(embedded))
		}
	}
	if len(parts) == 0 {
		return "any"
	}
	slices.Sort(parts)
	return "interface{" + strings.Join(parts, "; ") + "}"
}

func (d *describer) unionText(t *types.Union) string {
	var terms []string
	for term := range t.Terms() {
		terms = append(terms, strings.Repeat("~", map[bool]int{true: 1}[term.Tilde()])+d.text(term.Type()))
	}
	slices.Sort(terms)
	return strings.Join(terms, " | ")
}
