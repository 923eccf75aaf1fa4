package nodetest_test

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const cluster = "test"

// transportCase is a kind of transport for tests that run on several.
type transportCase struct {
	name string
	// open prepares a network for one test. It returns a function that makes the
	// transport of a node, with an address that the system chooses.
	open func(tb testing.TB) func(id string) transport.Opener
}

var loopback = netip.MustParseAddrPort("127.0.0.1:0")

var transports = []transportCase{
	{"memory", func(tb testing.TB) func(string) transport.Opener { return openMemory(tb, time.Millisecond) }},
	{"udp", openUDP},
	{"quic", openQUIC},
}

// openMemory creates a network in memory. Its clock advances every interval.
func openMemory(tb testing.TB, interval time.Duration) func(string) transport.Opener {
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: 1, ReportUnreachable: true})
	if err != nil {
		tb.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var driver sync.WaitGroup
	driver.Go(func() { _ = memory.Drive(ctx, network, interval) })
	tb.Cleanup(func() {
		cancel()
		driver.Wait()
	})
	return func(string) transport.Opener { return memory.Config{Network: network} }
}

func openUDP(testing.TB) func(string) transport.Opener {
	return func(string) transport.Opener { return udp.Config{Listen: loopback, Insecure: true} }
}

func openQUIC(tb testing.TB) func(string) transport.Opener { return openQUICOf(tb, cluster) }

// openQUICOf creates an authority for the certificates of a cluster.
func openQUICOf(tb testing.TB, cluster string) func(string) transport.Opener {
	ca, err := devca.New(cluster, devca.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	dir := tb.TempDir()
	if err := ca.Write(dir, false); err != nil {
		tb.Fatal(err)
	}
	return func(id string) transport.Opener {
		pair, err := ca.Issue(id, devca.Options{})
		if err != nil {
			tb.Fatal(err)
		}
		if err := pair.Write(dir, true); err != nil {
			tb.Fatal(err)
		}
		return quic.Config{
			Listen:   loopback,
			CertFile: pair.CertFile(dir),
			KeyFile:  pair.KeyFile(dir),
			CAFile:   ca.Pair.CertFile(dir),
		}
	}
}

// quick sets the timing for tests in real time. Nodes probe twice as often as by
// default, and tolerate the default pause, because the machine may be busy with other
// tests.
func quick(cfg hearsay.Config) hearsay.Config {
	cfg.Cluster = cluster
	cfg.ProbeInterval = 500 * time.Millisecond
	cfg.PauseTolerance = 3 * time.Second
	return cfg
}

// start starts a node and closes it with the test.
func start(tb testing.TB, cfg hearsay.Config) *hearsay.Node {
	tb.Helper()
	n, err := hearsay.Start(tb.Context(), cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = n.Close() })
	return n
}

// startAll starts nodes with the first one as their seed, and waits until all have
// joined.
func startAll(tb testing.TB, open func(string) transport.Opener, ids ...string) []*hearsay.Node {
	tb.Helper()
	var nodes []*hearsay.Node
	for _, id := range ids {
		cfg := quick(hearsay.Config{NodeID: id, Transport: open(id)})
		if len(nodes) > 0 {
			cfg.Seeds = []string{nodes[0].LocalAddr().String()}
		}
		nodes = append(nodes, start(tb, cfg))
	}
	for _, n := range nodes {
		if err := n.WaitJoined(deadline(tb)); err != nil {
			tb.Fatalf("%s: %v", n.ID(), err)
		}
	}
	return nodes
}

// deadline returns a context that ends after a minute, so that a test cannot hang.
func deadline(tb testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
	tb.Cleanup(cancel)
	return ctx
}

// await waits until isSo returns true for the view of a node. want describes this for
// the error.
func await(tb testing.TB, n *hearsay.Node, want string, isSo func(*hearsay.View) bool) {
	tb.Helper()
	for event := range n.Events(deadline(tb), 0) {
		if _, ok := event.(hearsay.TopologyUpdated); ok && isSo(n.View()) {
			return
		}
	}
	tb.Fatalf("%s does not see %s, but\n%s", n.ID(), want, dump(n.View()))
}

// awaitAll waits until every node sees exactly these nodes as live members, all up, and all views are
// equal. A node may learn its own address only after it has joined.
func awaitAll(tb testing.TB, nodes ...*hearsay.Node) {
	tb.Helper()
	for _, n := range nodes {
		await(tb, n, "all nodes", func(v *hearsay.View) bool { return sees(v, nodes...) })
	}
	look, ctx := time.NewTicker(5*time.Millisecond), deadline(tb)
	defer look.Stop()
	for _, n := range nodes[1:] {
		for n.View().Hash != nodes[0].View().Hash {
			select {
			case <-look.C:
			case <-ctx.Done():
				tb.Fatalf("the views stay different:\n%s%s", dump(n.View()), dump(nodes[0].View()))
			}
		}
	}
}

// sees reports whether exactly these nodes are live in a view, all up and with their
// current generation.
func sees(v *hearsay.View, nodes ...*hearsay.Node) bool {
	if v.Len() != len(nodes) {
		return false
	}
	for _, n := range nodes {
		m, ok := v.Get(n.ID())
		if !ok || m.Status != hearsay.StatusUp || m.Generation != n.Generation() {
			return false
		}
	}
	return true
}

// hasStatus returns a condition for await: a member has one of the statuses.
func hasStatus(id string, statuses ...hearsay.Status) func(*hearsay.View) bool {
	return func(v *hearsay.View) bool {
		m, _ := v.Get(id)
		for _, status := range statuses {
			if m.Status == status {
				return true
			}
		}
		return false
	}
}
