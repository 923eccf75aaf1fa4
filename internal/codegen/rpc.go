package codegen

import (
	"fmt"
	"path"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// RPCs returns the rpcs of all services in the schema, by the names with which members call them.
func (s *Schema) RPCs() map[string]protoreflect.MethodDescriptor {
	all := make(map[string]protoreflect.MethodDescriptor)
	for _, file := range s.files {
		for service := range each(file.Services()) {
			for rpc := range each(service.Methods()) {
				all[methodName(rpc)] = rpc
			}
		}
	}
	return all
}

// methodName returns the name with which members call an rpc.
func methodName(rpc protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("%s/%s", rpc.Parent().FullName(), rpc.Name())
}

// DescriptorSet returns the encoded schema of a message, as the method ProtoDescriptor of its generated type does: the
// files in its folder, with their imports.
func (s *Schema) DescriptorSet(message protoreflect.MessageDescriptor) string {
	own := message.ParentFile()
	if wellKnown[own.Path()] {
		return ""
	}
	var names []string
	files := closure(s.files)
	for _, file := range files {
		if path.Dir(file.Path()) == path.Dir(own.Path()) {
			names = append(names, file.Path())
		}
	}
	return descriptorSet(files, names)
}
