package main

import (
	"context"
	"fmt"
	"os"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/sim"
)

// countingNode counts the calls of a store, and the bytes of their requests and responses.
type countingNode struct {
	*sim.Node
	calls, bytes float64
}

func (n *countingNode) Call(ctx context.Context, method string, request []byte, members ...string) ([]hearsay.Answer[[]byte], error) {
	answers, err := n.Node.Call(ctx, method, request, members...)
	n.calls, n.bytes = n.calls+1, n.bytes+float64(len(request))
	for _, a := range answers {
		n.bytes += float64(len(a.Response))
	}
	return answers, err
}

// repairCase has the bars for a number of new or of replaced entries.
type repairCase struct {
	added, replaced int
	kilobytes       float64
	calls           float64
}

var repairCases = []repairCase{
	{0, 0, 0.125, 1.25},
	{1, 0, 1.75, noBar}, {10, 0, 6.375, noBar}, {100, 0, 26.25, noBar}, {1000, 0, 176.25, noBar}, {10_000, 0, 1662.5, noBar},
	{0, 1, 2.75, 7.5}, {0, 10, 16.25, 8.75}, {0, 100, 85, 8.75}, {0, 1000, 450, 15}, {0, 10_000, 2383.75, 46.25},
}

func (r *run) repair() {
	table("Two simulated members start from files, of which one lacks some writes. The bytes are those of requests and responses.\n"+
		"The member that has the writes makes the calls, one after the other. The last column has the calls of the other member.",
		"differences", "KB", "bar", "calls", "bar", "other member, KB")
	base := newHistory(r.entries, r.entries, 100)
	for _, c := range repairCases {
		r.repairRow(base, c)
	}
	r.repairRow(newHistory(r.entries, r.entries, r.entries/10), repairCase{0, 100, 202.5, noBar})
	r.repairRow(newHistory(10*r.entries, 10*r.entries, 100), repairCase{0, 100, 128.75, noBar})
}

func (r *run) repairRow(behind *history, c repairCase) {
	ahead := behind.clone()
	ahead.add(c.added)
	ahead.replace(c.replaced)
	var nodes [2]countingNode
	s := simulate(sim.Options{Nodes: 2}, func(n *sim.Node) (*clusterstate.Store, *values) {
		nodes[n.Index()].Node = n
		return openStore(&nodes[n.Index()], []*history{ahead, behind}[n.Index()].save(r.folder, n.Cluster()))
	})
	verify(s.values[1].Get, ahead.since(behind))
	s.Close()
	check(os.RemoveAll(r.folder))
	check(os.Mkdir(r.folder, 0o700))

	name := count(c.replaced) + " replaced"
	if c.added > 0 {
		name = count(c.added) + " new"
	}
	name = fmt.Sprintf("%s among %s entries of %s writers", name, count(len(behind.live)), count(len(behind.writers)))
	callsBar := ""
	if c.calls != noBar {
		callsBar = number(c.calls)
	}
	row(name, r.judged(name+", KB", nodes[0].bytes/1000, c.kilobytes), number(c.kilobytes),
		r.judged(name+", calls", nodes[0].calls, c.calls), callsBar, number(nodes[1].bytes/1000))
}
