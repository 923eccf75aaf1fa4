package nodecore

import "reflect"

// A library that exists once in each process, such as the quorum or the hub of all topics, keeps its value in the machine.
// The value's type is the key, so this package need not link the library. Any goroutine may call these functions.

// Register stores the value of a library, unless the machine has a value of that type already. It returns the value that the
// machine keeps from now on.
func Register[T any](m *Machine, value T) T {
	kept, _ := m.libraries.LoadOrStore(reflect.TypeFor[T](), value)
	return kept.(T)
}

// Library returns the value that Register has stored for a type, or the zero value.
func Library[T any](m *Machine) T {
	kept, _ := m.libraries.Load(reflect.TypeFor[T]())
	value, _ := kept.(T)
	return value
}
