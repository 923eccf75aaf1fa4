package main

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// The link of n0 has been down for 6 s. It is not isolated yet, and all members have once confirmed its view.
func TestCommandsDoNotTrustANodeThatIsCutOff(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(0)})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = memory.Drive(t.Context(), network, time.Millisecond) }()
		nodes := cluster(t, func(string) transport.Opener { return memory.Config{Network: network} }, "n0", "n1", "n2", "n3")
		<-time.After(10 * time.Second)
		if _, err := nodes[0].WaitConverged(t.Context()); err != nil {
			t.Fatal(err)
		}
		var all []netip.AddrPort
		for _, n := range nodes {
			all = append(all, n.LocalAddr())
		}
		network.Partition(all[:1], all[1:])
		<-time.After(6 * time.Second)
		const finding = "n0: gets no answer from any member"
		node, w := observer{nodes[0]}, waitCondition{clusterFlags: clusterFlags{timeout: time.Second}, members: 4}
		soon := func() context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			t.Cleanup(cancel)
			return ctx
		}

		found, err := w.observeAt(t.Context(), soon(), node)
		if err != nil {
			t.Fatal(err)
		}
		requireAll(t, fmt.Sprint("members: ", found.Converged, " ", found.problem()), "members: false no member answers this node", finding)
		_, err = w.waitAt(t.Context(), soon(), node)
		requireAll(t, fmt.Sprint("wait: ", err), "wait: node n0: cut off", finding)
		s := topScreen{view: nodes[0].View()}
		if s.findings, err = askFindings(t.Context(), node); err != nil {
			t.Fatal(err)
		}
		requireAll(t, s.frame(time.Now()), finding)
		if nodes[0].Isolated() {
			t.Error("the node is isolated already")
		}
	})
}

func TestMembersNamesANodeThatIsAlone(t *testing.T) {
	var out strings.Builder
	alone := gossip.Finding{Kind: "alone", Nodes: []string{"a"}, Problem: "is a cluster of its own", Remedy: "start the others"}
	if err := printMembers(&out, observation{Converged: true, View: sampleView(t), Findings: []gossip.Finding{alone}}); err != nil {
		t.Fatal(err)
	}
	requireAll(t, out.String(), "\na: is a cluster of its own; start the others\n")
}
