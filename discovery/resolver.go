package discovery

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
)

// Resolver finds the addresses of nodes. It must be safe for concurrent use.
type Resolver interface {
	// Resolve returns the current addresses without duplicates. It may return
	// addresses together with an error: the addresses are then valid and
	// incomplete. It returns soon after ctx is done.
	Resolve(ctx context.Context) ([]netip.AddrPort, error)
}

// Static returns a resolver that always returns the given addresses, without
// duplicates and without addresses at which no node can listen.
func Static(addresses ...netip.AddrPort) Resolver {
	return static(normalize(slices.Clone(addresses)))
}

type static []netip.AddrPort

func (s static) Resolve(context.Context) ([]netip.AddrPort, error) { return slices.Clone(s), nil }

// Join returns a resolver that returns the addresses of all resolvers, in their
// order, and joins their errors. It calls them concurrently and waits for all.
func Join(resolvers ...Resolver) Resolver { return joined(slices.Clone(resolvers)) }

type joined []Resolver

func (j joined) Resolve(ctx context.Context) ([]netip.AddrPort, error) {
	return resolveAll(len(j), func(i int) ([]netip.AddrPort, error) { return j[i].Resolve(ctx) })
}

// maxParallel is the number of concurrent lookups in one call of Resolve.
const maxParallel = 16

// resolveAll calls resolve with 0 to n−1, up to maxParallel at a time. It
// returns all addresses in this order, normalized, and all errors.
func resolveAll(n int, resolve func(i int) ([]netip.AddrPort, error)) ([]netip.AddrPort, error) {
	found, errs := make([][]netip.AddrPort, n), make([]error, n)
	var workers sync.WaitGroup
	running := make(chan struct{}, maxParallel)
	for i := range n {
		running <- struct{}{}
		workers.Go(func() {
			defer func() { <-running }()
			found[i], errs[i] = resolve(i)
		})
	}
	workers.Wait()
	return normalize(slices.Concat(found...)), errortext.Join(errs...)
}

// normalize converts IPv4-mapped addresses to IPv4 and removes duplicates and
// addresses at which no node can listen. It changes the slice and keeps the
// order.
func normalize(addresses []netip.AddrPort) []netip.AddrPort {
	seen := make(map[netip.AddrPort]bool, len(addresses))
	kept := addresses[:0]
	for _, address := range addresses {
		address = netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
		if !isNodeAddress(address) || seen[address] {
			continue
		}
		seen[address] = true
		kept = append(kept, address)
	}
	return kept
}

// isNodeAddress reports whether a node can listen at address: a valid unicast
// address with a port.
func isNodeAddress(address netip.AddrPort) bool {
	ip := address.Addr()
	return address.IsValid() && address.Port() != 0 && !ip.IsUnspecified() && !ip.IsMulticast()
}
