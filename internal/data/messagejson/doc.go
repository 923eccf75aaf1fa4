// Package messagejson converts between encoded messages and their JSON, by a schema that is known only at run time. Package
// protojson does the conversion. Schemas and messages may come from other members, so this package adds limits to it. Package
// wirejson, in contrast, trusts a schema and keeps it indefinitely.
//
// [Type] converts the messages of calls, and those of topics in an agent's own schema. [Schema] converts the values of cluster
// state and maps, and the messages of other topics. Their JSON differs in a few details, which style.go lists.
//
//	schema.go     a schema, in the forms of package dynamic and of the protobuf module
//	value.go      values, including those that are not messages
//	type.go       the messages of calls
//	link.go       descriptors for a schema that nobody has checked
//	marshal.go    to JSON
//	unmarshal.go  from JSON
//	style.go      the two styles of JSON
//	errors.go     the errors and panics of the protobuf module
package messagejson
