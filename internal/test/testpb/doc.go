// Package testpb has messages of protoc-gen-go, for the tests of package hearsayproto and of their JSON. hearsay's own generator
// also has code for method.proto.
package testpb

//go:generate go run ../../tools/protocgengo schema github.com/hearsay-gossip/hearsay/internal/test/testpb order.proto legacy.proto gift.proto parcel.proto hearsay/v1/method.proto
