package codegen

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
)

// descriptorFile is the name of the file with a package's descriptor, without the ending.
const descriptorFile = "descriptor"

// descriptorSet returns an encoded FileDescriptorSet of the named files and their imports.
func descriptorSet(files []protoreflect.FileDescriptor, names []string) string {
	named := slices.DeleteFunc(slices.Clone(files), func(file protoreflect.FileDescriptor) bool { return !slices.Contains(names, file.Path()) })
	return protoset.Encode(named, func(file protoreflect.FileDescriptor) *protoregistry.Types {
		if sees(file, annotationsFile) { // protoc can send a message of options in parts
			return optionTypes()[annotationsFile]
		}
		return nil
	})
}
