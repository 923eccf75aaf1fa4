// Package messages converts the requests and responses of calls between protobuf and JSON, for programs without
// generated code. The types come from the agent's .proto files, or from the descriptions of other members.
//
// Package wirejson is not used, because it trusts a schema, and keeps each one indefinitely.
package messages
