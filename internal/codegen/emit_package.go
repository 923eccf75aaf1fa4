package codegen

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	j "github.com/dave/jennifer/jen"
)

// descriptorConst is the constant with the descriptor of a package.
const descriptorConst = "fileDescriptorSet"

// runtimeVersion is a constant of the packages wire, replica and clusterstate. Its name changes
// whenever older generated code no longer fits these packages.
const runtimeVersion = "Version2_RunHearsayGenOfThisVersionAgain"

// emitDescriptor writes the declarations that a package has once.
func emitDescriptor(file *j.File, pkg *Package) {
	file.PackageComment(fmt.Sprintf("// Package %s contains the types of %s and their codecs.", pkg.Name, strings.Join(pkg.Sources, ", ")))
	emitVersion(file, wirePath)

	// const fileDescriptorSet = "\n\x84\x0f" +
	// 	"…"
	file.Commentf("// %s is an encoded google.protobuf.FileDescriptorSet with the schema of", descriptorConst)
	file.Comment("// this package and its imports. Each file follows its imports.")
	file.Const().Id(descriptorConst).Op("=").Add(longString(pkg.Descriptor))
}

// emitVersion writes a line that does not compile if the package is of another version.
func emitVersion(file *j.File, importPath string) {
	// const _ = wire.Version2_RunHearsayGenOfThisVersionAgain
	file.Comment("// A compile error here means that this code was generated for another version of")
	file.Commentf("// package %s.", path.Base(importPath))
	file.Const().Id("_").Op("=").Qual(importPath, runtimeVersion)
	file.Line()
}

// longString returns a string literal of several lines.
func longString(s string) *j.Statement {
	const width = 48
	code := j.Lit("")
	for len(s) > 0 {
		n := min(width, len(s))
		code.Op("+").Line().Op(strconv.QuoteToASCII(s[:n]))
		s = s[n:]
	}
	return code
}

// emitAccessors writes the methods UnknownFields and ProtoDescriptor.
func emitAccessors(file *j.File, m *Message) {
	// func (m *NodeRecord) UnknownFields() []byte { return m.unknown.Bytes() }
	file.Comment("// UnknownFields returns the encoded fields that are not in the schema. AppendTo writes")
	file.Comment("// them after all other fields. The slice belongs to m.")
	method(file, m, "UnknownFields").Params().Index().Byte().Block(j.Return(unknownOf(sel)))
	file.Line()

	// func (*NodeRecord) ProtoDescriptor() (set, name string) {
	// 	return fileDescriptorSet, "hearsay.v1.NodeRecord"
	// }
	file.Comment("// ProtoDescriptor returns the full name of the message and an encoded")
	file.Comment("// google.protobuf.FileDescriptorSet that declares it. Each file follows its imports.")
	file.Comment("// The files of protobuf itself are omitted.")
	set := j.Id(descriptorConst)
	if m.Package.Descriptor == "" {
		set = j.Lit("")
	}
	file.Func().Params(j.Op("*").Id(m.Name)).Id("ProtoDescriptor").Params().Params(j.List(j.Id("set"), j.Id("name")).String()).Block(
		j.Return(set, j.Lit(m.FullName)),
	)
}

// emitTest writes the test and the fuzz target of a message.
func emitTest(file *j.File, m *Message) {
	message := j.Qual(m.Package.Path, m.Name)

	// func TestNodeRecord(t *testing.T) {
	// 	wiretest.Test[hearsayv1.NodeRecord](t)
	// }
	file.Func().Id("Test" + m.Name).Params(j.Id("t").Op("*").Qual("testing", "T")).Block(
		j.Qual(wiretestPath, "Test").Types(message).Call(j.Id("t")),
	)
	file.Line()

	// func FuzzNodeRecord(f *testing.F) {
	// 	wiretest.Fuzz[hearsayv1.NodeRecord](f)
	// }
	file.Func().Id("Fuzz" + m.Name).Params(j.Id("f").Op("*").Qual("testing", "F")).Block(
		j.Qual(wiretestPath, "Fuzz").Types(message).Call(j.Id("f")),
	)
}
