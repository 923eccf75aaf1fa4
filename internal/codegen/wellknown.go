package codegen

import (
	"io/fs"
	"maps"
	"slices"
)

// wellKnown are protobuf's files whose Go types are in package wire. This generator wrote
// them there with GenerateWellKnown.
var wellKnown = map[string]bool{
	"google/protobuf/any.proto":        true,
	"google/protobuf/duration.proto":   true,
	"google/protobuf/empty.proto":      true,
	"google/protobuf/field_mask.proto": true,
	"google/protobuf/struct.proto":     true,
	"google/protobuf/timestamp.proto":  true,
	"google/protobuf/wrappers.proto":   true,
}

// GenerateWellKnown returns the files of package wire for the well-known files in fsys.
func GenerateWellKnown(fsys fs.FS) ([]File, error) {
	schema, err := Parse(fsys, slices.Collect(maps.Keys(wellKnown))...)
	if err != nil {
		return nil, err
	}
	model, err := Build(schema, Options{BuildOptions: BuildOptions{ByImportPath: true, Module: wirePath}})
	if err != nil {
		return nil, err
	}
	// Package wire has handwritten tests for them. Fuzzing each wrapper would take minutes.
	return Emit(model, false)
}
