// Package dynamic decodes and encodes the messages of a schema that is known only at run time, by the rules of generated code. It
// does without the protobuf module, which a program with topics or cluster state need not link. Package messagejson adds JSON.
//
// Schemas and messages may come from other members, so all input is checked and limited.
package dynamic
