// Package openapi checks requests and answers against admin/openapi.yaml.
//
// It knows only the keywords of JSON Schema that this file uses, and reports any other one. It is stricter than the
// standard: an object must have no field that its schemas do not name. The file cannot say so itself, because clients must
// accept the fields of later versions.
//
// The file is not generated, because that would lose its explanations.
package openapi
