// Package protoset encodes the schema of messages as members send it to each other. The generator and the agent share it,
// so a handler of an agent has the same description as a generated one. Package hearsayproto links it into services, so it
// imports no compiler.
package protoset
