// Package codegen generates Go types with codecs from protobuf schemas.
//
// It has three stages, each a pure function. Parse reads and links .proto files. Build
// converts them to a Model with all Go names, tags and sizes. Emit converts the model to
// files. Generate runs the three stages, and Write writes the files to disk.
// GenerateRequest accepts a request of protoc instead of .proto files. Both ways generate
// the same bytes.
//
// Schemas that the generator does not support are rejected. The error lists all problems
// of a schema with their positions.
//
// Before Emit, a Check looks for breaking changes. It reads the earlier schema from the descriptors in generated
// code (baseline.go), compares both versions (compare*.go), and reports or refuses what it finds (check.go).
// It also follows the Go names (identifiers.go).
package codegen
