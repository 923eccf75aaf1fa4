package codegen

import "google.golang.org/protobuf/reflect/protoreflect"

// An optional scalar is a value and a flag in Go, and a oneof is a value for each case and a kind. The kind is the flag of its
// cases. A program that assigns only the value compiles, so the value should count. But existing programs may clear
// a field by its flag alone, and their meaning must stay the default. This file has the choice between both meanings, and what
// the checker says about it. emit_presence.go has the code that differs.

// Presence decides when a field with a flag counts as set.
type Presence int

const (
	// PresenceDefault is PresenceFlag for a command that has not chosen. The checker suggests PresenceValue.
	PresenceDefault Presence = iota
	// PresenceFlag lets only the flag count.
	PresenceFlag
	// PresenceValue also counts a value that is not zero.
	PresenceValue
)

// hasFlag reports whether a field has the shape Optional or Case. Other messages need no flag, because they can be nil.
func hasFlag(d protoreflect.FieldDescriptor) bool {
	return oneofName(d) != "" || d.HasPresence() && d.Message() == nil
}

