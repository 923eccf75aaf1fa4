// Package messages reads the rpcs and topics in an agent's .proto files, so that programs without generated code can use
// them with JSON.
package messages
