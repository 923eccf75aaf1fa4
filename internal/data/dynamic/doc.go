// Package dynamic reads and writes the messages of a schema that is known only at run time, both encoded and in the JSON
// mapping of protobuf. It does without the protobuf module, which a program that serves the admin API does not link.
//
// Schemas and messages may come from other members, so all input is checked and limited.
package dynamic
