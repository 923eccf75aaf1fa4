package codegen

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// servicesIn returns the services of a file that get code: those with the option calls, unless the file is only imported.
func (b *builder) servicesIn(file protoreflect.FileDescriptor) []protoreflect.ServiceDescriptor {
	if !b.requested[file.Path()] {
		return nil
	}
	var list []protoreflect.ServiceDescriptor
	for d := range each(file.Services()) {
		if value, ok := b.option(d, optionCalls); ok && value.Bool() && d.Methods().Len() > 0 {
			list = append(list, d)
		}
	}
	return list
}

// services builds the services of all files. They get their names last, so that a new rpc never renames a type.
func (b *builder) services(files []protoreflect.FileDescriptor) {
	for _, file := range files {
		for _, other := range b.imported(file) { // an import and a variable cannot have the same name
			b.names[b.ofFile[file.Path()]][other.Name] = true
		}
	}
	for _, file := range files {
		pkg := b.ofFile[file.Path()]
		for _, d := range b.servicesIn(file) {
			name := typeName(string(d.Name()))
			s := &Service{Name: name, Source: file.Path(), Doc: commentOf(d), File: b.files[pkg].take(fileName(name))}
			for rpc := range each(d.Methods()) {
				s.Methods = append(s.Methods, b.method(rpc, b.takeName(name+typeName(string(rpc.Name())), "rpc", rpc)))
			}
			pkg.Services = append(pkg.Services, s)
		}
	}
}

// method builds an rpc. It is incomplete if checkMethod refuses the rpc.
func (b *builder) method(d protoreflect.MethodDescriptor, name string) Method {
	m := Method{
		Name: name, FullName: fmt.Sprintf("%s/%s", d.Parent().FullName(), d.Name()), Doc: commentOf(d),
		Request: b.messages[d.Input().FullName()], Response: b.messages[d.Output().FullName()],
	}
	b.checkMethod(d, m.FullName)
	switch {
	case len(m.Doc) == 0:
		m.Doc = []string{fmt.Sprintf("%s is the method %s.", name, m.FullName)}
	case strings.HasPrefix(m.Doc[0]+" ", string(d.Name())+" "): // "Drop removes" becomes "CacheDrop removes"
		m.Doc[0] = name + strings.TrimPrefix(m.Doc[0], string(d.Name()))
	}
	m.Doc = withDeprecation(m.Doc, d, d.Parent())
	return m
}

// checkMethod adds a problem for each reason why members cannot call an rpc by this name.
func (b *builder) checkMethod(d protoreflect.MethodDescriptor, fullName string) {
	if d.IsStreamingClient() || d.IsStreamingServer() {
		b.problems.at(d, "rpc %s: streams are not supported, because a call has one request and one response: "+
			"remove the word stream and use a repeated field, or move the rpc to a service without the option %s", d.FullName(), optionCalls)
	}
	for _, t := range []protoreflect.Descriptor{d.Input(), d.Output()} {
		if reason := unsupportedType(t); reason != "" {
			b.problems.at(d, "rpc %s: %s", d.FullName(), reason)
		}
	}
	id := typeID(fullName)
	if other, taken := b.methodIDs[id]; taken {
		b.problems.at(d, "rpc %s has the same ID on the wire as %s: rename one of them", d.FullName(), other)
	}
	b.methodIDs[id] = d.FullName()
}
