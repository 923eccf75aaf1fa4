package nodeapi

import (
	"reflect"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// Registry has the values that exist once in a process, such as the quorum's group or the hub of all topics. A value's type is its key,
// so the node need not link its library. The zero value is empty, and it is safe for concurrent use.
type Registry struct{ byType sync.Map }

// Register stores a value, unless the process has one of that type already. It returns the value that is kept from now on.
func Register[T any](host Host, value T) T {
	kept, _ := host.Registry().byType.LoadOrStore(reflect.TypeFor[T](), value)
	return kept.(T)
}

// Library returns the value that Register has stored for a type, or the zero value.
func Library[T any](host Host) T {
	kept, _ := host.Registry().byType.Load(reflect.TypeFor[T]())
	value, _ := kept.(T)
	return value
}

// Quorum returns the group that quorum.Start has registered, or nil. It serves packages that must not link Raft.
func Quorum(host Host) locks.Group { return Library[locks.Group](host) }
