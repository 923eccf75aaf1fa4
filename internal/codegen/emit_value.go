package codegen

import (
	"fmt"

	j "github.com/dave/jennifer/jen"
)

// sel is m.name.
func sel(name string) *j.Statement { return j.Id("m").Dot(name) }

// unknownOf is m.unknown.Bytes(). of is sel or other.
func unknownOf(of func(name string) *j.Statement) *j.Statement {
	return of("unknown").Dot("Bytes").Call()
}

// wireFunc is wire.name.
func wireFunc(name string) *j.Statement { return j.Qual(wirePath, name) }

// fixedReader is the function that reads a number of 32 or 64 bits.
func fixedReader(t Type) *j.Statement { return littleEndian(fmt.Sprintf("Uint%d", 8*fixedWidth(t))) }

// hex is a byte as a hexadecimal literal.
func hex(b byte) *j.Statement { return j.Op(fmt.Sprintf("0x%02x", b)) }

// tagBytes are the bytes of a tag, as arguments.
func tagBytes(t Tag) *j.Statement {
	return j.ListFunc(func(g *j.Group) {
		for _, b := range t.Bytes {
			g.Add(hex(b))
		}
	})
}

// tagValue is a tag as a hexadecimal literal.
func tagValue(t Tag) *j.Statement { return j.Op(fmt.Sprintf("0x%02x", t.Value)) }

// failed is: if cond { return result }.
func failed(cond j.Code, result j.Code) *j.Statement {
	return j.If(cond).Block(j.Return(result))
}

// overLimit is: if !budget.name(args) { return wire.ErrLimit }.
func overLimit(name string, args ...j.Code) *j.Statement {
	return failed(j.Op("!").Id("budget").Dot(name).Call(args...), wireFunc("ErrLimit"))
}

// present is the condition under which a singular field is encoded: its value is not
// zero.
func present(t Type, x *j.Statement) *j.Statement {
	switch t.Kind {
	case KindBool:
		return x
	case KindString, KindBytes:
		return j.Len(x).Op(">").Lit(0)
	case KindMessage:
		return x.Op("!=").Nil()
	case KindFloat, KindDouble:
		// Negative zero is encoded.
		return raw(t, x).Op("!=").Lit(0)
	default:
		return x.Op("!=").Lit(0)
	}
}

// raw converts a value to its encoded integer: a uint64 for varints, a uint32 or a
// uint64 for fixed widths. Strings, bytes and messages remain as they are.
func raw(t Type, x *j.Statement) *j.Statement {
	switch t.Kind {
	case KindInt32, KindInt64, KindUint32, KindEnum, KindSfixed64:
		return j.Uint64().Call(x)
	case KindSint32:
		return wireFunc("ZigZag").Call(j.Int64().Call(x))
	case KindSint64:
		return wireFunc("ZigZag").Call(x)
	case KindSfixed32:
		return j.Uint32().Call(x)
	case KindFloat:
		return j.Qual("math", "Float32bits").Call(x)
	case KindDouble:
		return j.Qual("math", "Float64bits").Call(x)
	default:
		return x
	}
}

// fromRaw converts a decoded integer to the value. It is the inverse of raw.
func fromRaw(t Type, x *j.Statement) *j.Statement {
	switch t.Kind {
	case KindBool:
		return x.Op("!=").Lit(0)
	case KindSint32:
		return wireFunc("UnZigZag32").Call(x)
	case KindSint64:
		return wireFunc("UnZigZag").Call(x)
	case KindFloat:
		return j.Qual("math", "Float32frombits").Call(x)
	case KindDouble:
		return j.Qual("math", "Float64frombits").Call(x)
	case KindUint64, KindFixed32, KindFixed64:
		return x
	default:
		return valueType(t).Call(x)
	}
}

// truncate is: x = x[:0].
func truncate(x *j.Statement) *j.Statement {
	return x.Clone().Op("=").Add(x.Clone()).Index(j.Empty(), j.Lit(0))
}

// zeroValue is the zero value of the type. For messages it is nil.
func zeroValue(t Type) *j.Statement {
	switch t.Kind {
	case KindBool:
		return j.False()
	case KindString:
		return j.Lit("")
	case KindBytes, KindMessage:
		return j.Nil()
	default:
		return j.Lit(0)
	}
}

// emptyField sets a field to its value in an empty message. Slices and maps keep their memory.
func emptyField(f *Field) *j.Statement {
	switch {
	case f.Shape == Case:
		return sel(f.Oneof.Name).Op("=").Nil()
	case f.Shape == Optional:
		return sel(f.Name).Op("=").Nil()
	case f.Shape == Map:
		return j.Clear(sel(f.Name))
	case f.Shape == Repeated, f.Type.Kind == KindBytes:
		// m.Records = m.Records[:0]
		return truncate(sel(f.Name))
	default:
		return sel(f.Name).Op("=").Add(zeroValue(f.Type))
	}
}

// presentValue is the value of a field that is present: m.Name or *m.Name. The wrapper of a case is in x.
func presentValue(f *Field) *j.Statement {
	switch {
	case f.Shape == Case:
		return j.Id("x").Dot(f.Name)
	case f.isPointer():
		return j.Op("*").Add(sel(f.Name))
	default:
		return sel(f.Name)
	}
}

// asCase is: name, _ := oneof.(*Wrapper). name is nil unless f is the case that is set.
func asCase(name string, oneof *j.Statement, f *Field) *j.Statement {
	return j.List(j.Id(name), j.Id("_")).Op(":=").Add(oneof).Assert(j.Op("*").Id(f.Wrapper))
}

// switchOneof is a switch with the code of each case of a oneof, whose wrapper is in x. As in protobuf-go, a nil wrapper is no case.
func switchOneof(o *Oneof, oneof *j.Statement, body func(g *j.Group, f *Field)) *j.Statement {
	// switch x := m.Content.(type) {
	// case *Change_Value:
	// 	if x != nil {
	// 		…
	// 	}
	// }
	return j.Switch(j.Id("x").Op(":=").Add(oneof).Assert(j.Type())).BlockFunc(func(g *j.Group) {
		for _, f := range o.Cases {
			g.Case(j.Op("*").Id(f.Wrapper)).Block(j.If(j.Id("x").Op("!=").Nil()).BlockFunc(func(g *j.Group) { body(g, f) }))
		}
	})
}
