// Command blocks assembles three nodes from a transport, a coordinator and a gossiper, without hearsay.Start. They join over
// UDP on loopback; then one crashes, and one leaves.
//
// The code to copy is in node.go, and node_test.go tests it with the generated mocks.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/netip"
	"os"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func main() {
	// Any transport.Opener fits here, such as a quic.Config or a tcp.Config. Beyond loopback, give UDP a key.
	opener := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	if err := Run(context.Background(), opener, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

// Run starts three nodes, and prints what the first one sees.
func Run(ctx context.Context, opener transport.Opener, out io.Writer) error {
	nodes := map[string]*Node{}
	report := func(id string, status membership.Status) error {
		if err := nodes["n1"].Await(ctx, id, status); err != nil {
			return err
		}
		_, err := fmt.Fprintln(out, "n1 sees", id, status)
		return err
	}

	var seeds []netip.AddrPort
	for _, id := range []string{"n1", "n2", "n3"} {
		local := transport.LocalNode{NodeID: id, Cluster: "blocks"}
		link, err := opener.Open(local)
		if err != nil {
			return err
		}
		defer link.Close()
		node, err := Assemble(local, link, seeds...)
		if err != nil {
			return err
		}
		if err := node.Loop.Start(); err != nil {
			return err
		}
		defer node.Loop.Stop()
		nodes[id] = node
		seeds = append(seeds, link.Info().LocalAddr)
		if err := report(id, membership.StatusUp); err != nil {
			return err
		}
	}

	if err := nodes["n3"].Loop.Stop(); err != nil { // it falls silent, as in a crash
		return err
	}
	if err := report("n3", membership.StatusDead); err != nil {
		return err
	}
	if err := nodes["n2"].Leave(ctx); err != nil {
		return err
	}
	return report("n2", membership.StatusRemoved)
}
