package codegen

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/pluginpb"
)

// ParseRequest reads a schema from the request that protoc and buf send to a plugin. The
// request contains the descriptors of compiled files.
func ParseRequest(request *pluginpb.CodeGeneratorRequest) (*Schema, error) {
	schema := &Schema{}
	files := new(protoregistry.Files)
	// In a request, each file follows its imports.
	for _, raw := range request.GetProtoFile() {
		file, err := protodesc.NewFile(raw, files)
		if err == nil {
			err = files.RegisterFile(file)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", raw.GetName(), err)
		}
	}
	for _, name := range slices.Sorted(slices.Values(request.GetFileToGenerate())) {
		if wellKnown[name] || isOptionsFile(name) {
			continue
		}
		file, err := files.FindFileByPath(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		schema.files = append(schema.files, file)
	}
	return schema, nil
}
