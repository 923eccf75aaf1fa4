// Package wire is the runtime of generated codecs.
//
// A generated message encodes itself to your buffer and decodes untrusted bytes:
//
//	buffer = message.AppendTo(buffer[:0])
//
//	err := message.Unmarshal(datagram)
//	if errors.Is(err, wire.ErrLimit) {
//		// The message would take too much memory.
//	}
//
// The encoding is protobuf's. It equals the deterministic encoding of protobuf-go.
//
// # Memory
//
// Unmarshal, CopyFrom and Reset give the message fresh memory, so what you have taken from it
// earlier stays as it is.
//
// UnmarshalWithin is for loops that must not allocate, such as that of a transport. It reuses the
// slices, maps, messages and equal strings of the message, and so overwrites what you have taken from
// it or assigned to it. The message then keeps the largest values that it has ever decoded.
//
// A StringCache avoids allocations for strings that move between fields and messages.
//
// # Untrusted input
//
// Decoders never panic. They reject strings that are not UTF-8. They keep unknown fields,
// which AppendTo writes after all other fields. Limits restricts the memory, the depth
// and the number of elements of a message. A length in the input never causes an
// allocation by itself.
//
// # Well-known types
//
// The Go types of google.protobuf.Timestamp, Duration, Any and the other well-known types
// are in this package. They keep every decoded value. IsValid reports whether a time is in
// protobuf's range:
//
//	event.At = wire.NewTimestamp(time.Now())
//	age := time.Since(event.At.Time())
//
// NewValue, NewStruct and NewList convert Go values to the types for JSON data.
//
// # Concurrency
//
// Several goroutines may read a message concurrently, including calls of AppendTo and
// Size. A write must not be concurrent with any other use.
//
// # Generated code
//
// All other functions are for generated code. They may change with each version of the
// generator. The constant Version2_RunHearsayGenOfThisVersionAgain prevents a mix of
// versions.
package wire
