package address

import (
	"net/netip"
	"sync/atomic"
)

// Advertised gives a transport the addresses of a Chooser, which is made only when the transport is open. It is safe for
// concurrent use.
type Advertised struct{ chooser atomic.Pointer[Chooser] }

// Follow sets the Chooser.
func (a *Advertised) Follow(c *Chooser) { a.chooser.Store(c) }

// On returns the address on a network, or the zero value before Follow.
func (a *Advertised) On(network string) netip.AddrPort {
	if c := a.chooser.Load(); c != nil {
		for _, e := range c.Endpoints() {
			if e.Network == network {
				return e.Address
			}
		}
	}
	return netip.AddrPort{}
}
