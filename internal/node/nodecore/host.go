package nodecore

import (
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

var _ nodeapi.Host = (*Machine)(nil)

// Of returns the machine of a hearsay.AnyNode, or nil for a mock. It is for the code that operates a node. A library uses nodeapi.Of.
func Of[R nodeapi.PublicRuntime](node interface{ Runtime() R }) *Machine {
	machine, _ := nodeapi.Of(node).Host.(*Machine)
	return machine
}

// Registry implements nodeapi.Host.
func (m *Machine) Registry() *nodeapi.Registry { return &m.registry }

// Interceptors implements nodeapi.Host.
func (m *Machine) Interceptors() *methods.Pipeline { return m.Pipeline }
