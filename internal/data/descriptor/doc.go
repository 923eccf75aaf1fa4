// Package descriptor reads an encoded FileDescriptorSet, which is how generated code and other members describe their
// messages. It does not use the protobuf module, so that a node need not link it.
//
// The result is a plain list of declarations. Packages layout and dynamic build their own types from that list.
package descriptor
