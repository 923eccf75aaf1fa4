package main

// This file lists the messages that are measured.

// A subject is a message type that the codecs are compared on.
type subject struct {
	// Name is that of the function in package turns which compares the codecs on this type.
	Name    string
	Message string
	// file declares the message. It is relative to the folder of the schema, as imports are.
	file string
	// pooled are the messages for which vtprotobuf keeps pools.
	pooled []string
}

// Pools slow down vtprotobuf's decoding into a new message, so the comparison of reuse has code of its own.
var subjects = []subject{
	{Name: "Gossip", Message: "Envelope", file: "hearsay/v1/envelope.proto"},
	{Name: "ReusedGossip", Message: "Envelope", file: "hearsay/v1/envelope.proto",
		pooled: []string{"Envelope", "MembershipDelta", "NodeRecord", "StateDelta", "Change"}},
}
