package blocks_test

import (
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/docs/snippets/blocks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestJoinCrashAndLeaveOverUDP(t *testing.T) {
	testenv.Long(t)
	ctx := testenv.Context(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	opener := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	nodes := map[string]*blocks.Node{}
	var seeds []netip.AddrPort
	for _, id := range []string{"n1", "n2", "n3"} {
		local := transport.LocalNode{NodeID: id, Cluster: "blocks"}
		link, err := opener.Open(local)
		must(err)
		defer link.Close()
		nodes[id], err = blocks.Assemble(local, link, seeds...)
		must(err)
		must(nodes[id].Loop.Start())
		defer nodes[id].Loop.Stop()
		seeds = append(seeds, link.Info().LocalAddr)
		must(nodes["n1"].Await(ctx, id, membership.StatusUp))
	}
	must(nodes["n3"].Loop.Stop()) // it falls silent, as in a crash
	must(nodes["n1"].Await(ctx, "n3", membership.StatusDead))
	must(nodes["n2"].Leave(ctx))
	must(nodes["n1"].Await(ctx, "n2", membership.StatusRemoved))
}
