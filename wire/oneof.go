package wire

import "reflect"

// HasCase reports whether a oneof is set: it is neither nil nor a nil wrapper.
func HasCase(oneof any) bool {
	v := reflect.ValueOf(oneof)
	return v.IsValid() && !v.IsNil()
}

// Wrapped lets a decoder allocate the wrapper of a case together with its message.
type Wrapped[Wrapper, Message any] struct {
	Wrapper Wrapper
	Message Message
}
