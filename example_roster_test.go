package hearsay_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

func followBackends(ctx context.Context, node hearsay.AnyNode, use func([]netip.AddrPort)) error {
	rosters, err := hearsay.Rosters(ctx, node, node.Metadata())
	if err != nil {
		return err
	}
	for roster := range rosters { // at once, and after each change
		var backends []netip.AddrPort
		for m := range roster.Members() {
			address, ok := m.Service("http")
			if ok && m.Available() && slices.Contains(m.State.Roles, "web") {
				backends = append(backends, address)
			}
		}
		use(backends)
	}
	return nil
}

// Work goes to the members that offer the service, have the role and are available. Here
// three members offer HTTP on port 8080. One has another role, and one is unhealthy.
func ExampleRosters() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	nodes, _, err := startOnMemory(ctx, "a", "b", "c")
	defer closeAll(nodes)
	if err != nil {
		fmt.Println(err)
		return
	}
	if err := nodes[0].Metadata().SetRoles([]string{"db"}); err != nil {
		fmt.Println(err)
		return
	}
	if err := nodes[2].SetHealth(hearsay.HealthUnhealthy); err != nil {
		fmt.Println(err)
		return
	}
	if _, err := nodes[2].WaitConverged(ctx); err != nil {
		fmt.Println(err)
		return
	}
	err = followBackends(ctx, nodes[0], func(backends []netip.AddrPort) {
		if len(backends) == 1 { // the view of a shows that c is unhealthy
			fmt.Println("route to", backends)
			cancel()
		}
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// route to [10.0.0.2:8080]
}
