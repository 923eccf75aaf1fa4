package hearsay

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// lateRoutes has routes to IPv6 addresses only if hasIPv6 is set.
type lateRoutes struct{ hasIPv6 atomic.Bool }

func (r *lateRoutes) Route(target netip.AddrPort) (netip.Addr, error) {
	if target.Addr().Is6() && !r.hasIPv6.Load() {
		return netip.Addr{}, errors.New("network is unreachable")
	}
	return target.Addr(), nil
}

// dualOpener opens transports that report a socket for all addresses.
type dualOpener struct{ transport.Opener }

type dualTransport struct{ transport.Transport }

func (o dualOpener) Open(local transport.LocalNode) (transport.Transport, error) {
	t, err := o.Opener.Open(local)
	return dualTransport{t}, err
}

func (d dualTransport) Info() transport.Info {
	described := d.Transport.Info()
	described.LocalAddr = netip.AddrPortFrom(netip.IPv6Unspecified(), described.LocalAddr.Port())
	return described
}

// A host gets its IPv6 address after the start of the node. The other member has only IPv6.
func TestSeedIsContactedWhenItsRouteComes(t *testing.T) {
	routes := &lateRoutes{}
	before := seedRoutes
	seedRoutes = routes
	defer func() { seedRoutes = before }()
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var driver sync.WaitGroup
		driver.Go(func() { _ = memory.Drive(ctx, network, time.Millisecond) })
		defer driver.Wait()
		defer cancel()
		open := func(id string, address netip.AddrPort, seeds ...string) *Node {
			n, err := Start(ctx, Config{
				NodeID: id, Cluster: "test", Advertise: address, Seeds: seeds, Seed: testnode.Seed(t),
				Transport: dualOpener{memory.Config{Network: network, Address: address}},
			})
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		self, other := netip.MustParseAddrPort("10.0.0.1:7"), netip.MustParseAddrPort("[2001:db8::2]:7")
		b := open("b", other)
		defer b.Close()
		a := open("a", self, self.String(), other.String())
		defer a.Close()
		<-time.After(time.Second)
		if !a.Joined() || a.View().Len() != 1 {
			t.Errorf("without a route to b, a has joined is %v, and it sees %d members", a.Joined(), a.View().Len())
		}
		routes.hasIPv6.Store(true)
		<-time.After(10 * time.Second)
		if got := a.View().Len(); got != 2 {
			t.Errorf("with a route to b, a sees %d members", got)
		}
	})
}
