// Package codec compares protobuf codecs and msgpack on a delta of ten records, which has 826
// bytes of protobuf, most of them text. The codecs are hearsay's generated code, protobuf-go,
// vtprotobuf, and go-msgpack as memberlist calls it.
//
// All types except those for msgpack are generated from schema/delta.proto. make generate in the
// repository's root writes hearsay's code. go generate in this folder writes the other code.
package codec

//go:generate go run ./generate schema/delta.proto google
