// Package hearsayproto declares maps, topics and methods for the messages of protoc-gen-go, in proto2, proto3 or an edition, and
// with any of its APIs. The results are the usual types of hearsay, and take and return your messages themselves:
//
//	var orderMap = hearsayproto.DeclareMap[pb.Order]("orders")
//
//	orders, err := app.Map(a, orderMap)
//	…
//	err = orders.Put(ctx, order.GetId(), order, 0)
//
// The messages have the type checks, the limits and the JSON of those that hearsay generates, and members can mix both kinds.
// A writer also refuses a message that lacks a required field, even a nil one. Member state and cluster state need hearsay's
// generator. docs/guides/schemas.md#use-existing-protobuf-types is the guide.
//
// In JSON, an absent field is null even if it has a default, and an extension has its full name in brackets. JSON has no form for a string
// that is not UTF-8, or for an Any whose type is outside the message's file and its imports. An export keeps such a value encoded.
//
//	declare.go  the constructors
//	adapter.go  the methods of a generated message, for a proto.Message
//	meter.go    the limits of memory and depth, before a message is decoded
//	shape.go    the memory of each field
//	items.go    the option max_items, after it is decoded
package hearsayproto
