package codegen

import (
	"errors"
	"io/fs"

	"google.golang.org/protobuf/types/pluginpb"
)

// Options are the options of Generate.
type Options struct {
	BuildOptions
	// Tests adds a test file for each message, replica and struct of handles.
	Tests bool
	// Imports are further folders in which Generate looks for imported files. Skipped has the paths of those
	// that are inside the schema folder.
	Imports []fs.FS
	Skipped []string
	// Check compares the schema with an earlier version.
	Check Check

	isPlugin bool
}

// MaxFileBytes is the largest size of a .proto file that hearsay-gen reads.
const MaxFileBytes = 4 << 20

// Generate returns the Go files for the .proto files in fsys. The same schema gives the
// same bytes. If the schema is invalid or unsupported, the error is of type Problems.
func Generate(fsys fs.FS, options Options) ([]File, error) {
	files, err := protoFiles(fsys, options.Skipped...)
	if err != nil {
		return nil, err
	}
	schema, parsed := Parse(append(searchPath{fsys}, options.Imports...), files...)
	return generate(schema, parsed, options)
}

// GenerateRequest returns the Go files for the schema in a request of protoc. They are
// the same as those of Generate. If the schema is unsupported, the error is of type
// Problems.
func GenerateRequest(request *pluginpb.CodeGeneratorRequest, options Options) ([]File, error) {
	options.isPlugin = true
	schema, parsed := ParseRequest(request)
	return generate(schema, parsed, options)
}

// generate builds a schema even if parsing found problems, to report those of both
// stages.
func generate(schema *Schema, parseErr error, options Options) ([]File, error) {
	if schema == nil {
		return nil, parseErr
	}
	model, buildErr := Build(schema, options)
	if parseErr != nil || buildErr != nil {
		return nil, joinProblems(parseErr, buildErr)
	}
	check := checker{Check: options.Check, isPlugin: options.isPlugin, model: model}
	if err := check.run(schema); err != nil {
		return nil, err
	}
	return Emit(model, options.Tests)
}

// joinProblems returns the problems of both errors as one error. Another error takes
// precedence over problems.
func joinProblems(a, b error) error {
	var all Problems
	for _, err := range []error{a, b} {
		found, ok := errors.AsType[Problems](err)
		if err != nil && !ok {
			return err
		}
		all = append(all, found...)
	}
	return all.errOrNil()
}
