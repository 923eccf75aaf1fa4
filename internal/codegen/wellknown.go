package codegen

import (
	"io/fs"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
)

// wellKnown are protobuf's files whose Go types are in package wire. This generator wrote
// them there with GenerateWellKnown.
var wellKnown = protoset.WellKnown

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
