// Package hearsayproto declares maps, topics and methods for the messages of protoc-gen-go, in proto2, proto3 or an edition, and
// with any of its APIs. docs/guides/protobuf.md is the guide.
package hearsayproto
