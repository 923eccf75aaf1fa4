package nodetest_test

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const cluster = "test"

// transportCase is a kind of transport for tests that run on several.
type transportCase struct {
	name string
	// open prepares a network for one test. It returns a function that makes the
	// transport of a node, with an address that the system chooses. A transport serves one start.
	open func(tb testing.TB) func(id string) transport.Opener
}

var loopback = netip.MustParseAddrPort("127.0.0.1:0")

// transports are for tests in virtual time. Open them inside the bubble.
var transports = []transportCase{
	{"memory", func(tb testing.TB) func(string) transport.Opener { return openMemory(tb, time.Millisecond) }},
	{"udp", openUDP},
	{"quic", openQUIC},
	{"tcp", openTCP},
}

// kernelTransports use the sockets of the kernel, and so run in real time.
var kernelTransports = []transportCase{{"udp", openKernelUDP}, {"quic", openKernelQUIC}, {"tcp", openKernelTCP}}

// inVirtualTime runs a test with testing/synctest on a memory network.
func inVirtualTime(t *testing.T, run func(t *testing.T, open func(string) transport.Opener)) {
	testenv.Virtual(t, func(t *testing.T) { run(t, openMemory(t, time.Millisecond)) })
}

// onEveryTransport runs a test with testing/synctest, once on each of the transports.
func onEveryTransport(t *testing.T, run func(t *testing.T, open func(string) transport.Opener)) {
	for _, m := range transports {
		t.Run(m.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) { run(t, m.open(t)) })
		})
	}
}

// after waits in virtual time.
func after(d time.Duration) { <-time.After(d) }

// openMemory creates a network in memory. It delivers every interval.
func openMemory(tb testing.TB, interval time.Duration) func(string) transport.Opener {
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1), ReportUnreachable: true})
	if err != nil {
		tb.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var driver sync.WaitGroup
	sent := make(chan struct{}, 1)
	network.Tap(func(_, _ netip.AddrPort, _ []byte) {
		select {
		case sent <- struct{}{}:
		default:
		}
	})
	driver.Go(func() { deliver(ctx, network, interval, sent) })
	tb.Cleanup(func() {
		cancel()
		driver.Wait()
	})
	return func(string) transport.Opener { return memory.Config{Network: network} }
}

// deliver is memory.Drive for links without latency. While the network is empty, it waits for sent:
// idle ticks would take most of the time of a test.
func deliver(ctx context.Context, network *memory.Network, interval time.Duration, sent <-chan struct{}) {
	for began := time.Now(); ctx.Err() == nil; network.Advance(time.Since(began)) {
		if _, isBusy := network.Next(); !isBusy {
			select {
			case <-sent:
			case <-ctx.Done():
			}
		}
		after(interval - time.Since(began)%interval)
	}
}

func openUDP(tb testing.TB) func(string) transport.Opener {
	return func(string) transport.Opener { return udp.Config{Conn: testnode.Socket(tb), Insecure: true} }
}

func openKernelUDP(testing.TB) func(string) transport.Opener {
	return func(string) transport.Opener { return udp.Config{Listen: loopback, Insecure: true} }
}

func openQUIC(tb testing.TB) func(string) transport.Opener { return openQUICOf(tb, cluster) }

// openQUICOf is openQUIC for a cluster with another name.
func openQUICOf(tb testing.TB, cluster string) func(string) transport.Opener {
	issue := newAuthority(tb, cluster)
	return func(id string) transport.Opener {
		cfg := issue(id)
		cfg.Conn = testnode.Socket(tb)
		return cfg
	}
}

func openKernelQUIC(tb testing.TB) func(string) transport.Opener {
	issue := newAuthority(tb, cluster)
	return func(id string) transport.Opener {
		cfg := issue(id)
		cfg.Listen = loopback
		return cfg
	}
}

func openTCP(tb testing.TB) func(string) transport.Opener {
	issue := newAuthority(tb, cluster)
	return func(id string) transport.Opener { return tcpAt(tb, loopback, issue(id)) }
}

// tcpAt returns a TCP transport in the network of a test, with the files of a QUIC transport.
func tcpAt(tb testing.TB, at netip.AddrPort, files quic.Config) tcp.Config {
	network := testnode.Network(tb)
	listener, err := network.Listen(at)
	if err != nil {
		tb.Fatal(err)
	}
	return tcp.Config{Listener: listener, Dial: network.DialFrom(at.Addr()), CertFile: files.CertFile, KeyFile: files.KeyFile, CAFile: files.CAFile}
}

func openKernelTCP(tb testing.TB) func(string) transport.Opener {
	issue := newAuthority(tb, cluster)
	return func(id string) transport.Opener {
		files := issue(id)
		return tcp.Config{Listen: loopback, CertFile: files.CertFile, KeyFile: files.KeyFile, CAFile: files.CAFile}
	}
}

// newAuthority returns a function that issues the certificate of a node. The certificates are valid
// by the clock of the caller, so a bubble needs an authority of its own.
func newAuthority(tb testing.TB, cluster string) func(id string) quic.Config {
	ca, err := devca.New(cluster, devca.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	dir := tb.TempDir()
	if err := ca.Write(dir, false); err != nil {
		tb.Fatal(err)
	}
	return func(id string) quic.Config {
		pair, err := ca.Issue(id, devca.Options{})
		if err != nil {
			tb.Fatal(err)
		}
		if err := pair.Write(dir, true); err != nil {
			tb.Fatal(err)
		}
		return quic.Config{
			CertFile: pair.CertFile(dir),
			KeyFile:  pair.KeyFile(dir),
			CAFile:   ca.Pair.CertFile(dir),
		}
	}
}

// quick sets the cluster and the timing of most tests. Nodes probe twice as often as by default,
// and tolerate the default pause.
func quick(cfg hearsay.Config) hearsay.Config {
	cfg.Cluster = cluster
	cfg.ProbeInterval = 500 * time.Millisecond
	cfg.PauseTolerance = 3 * time.Second
	return cfg
}

// start starts a node with the next seed of the test, and closes it with the test.
func start(tb testing.TB, cfg hearsay.Config) *hearsay.Node {
	tb.Helper()
	cfg.Seed = testnode.Seed(tb)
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
		if err := n.WaitJoined(testenv.Context(tb)); err != nil {
			tb.Fatalf("%s: %v", n.ID(), err)
		}
	}
	return nodes
}

// await waits until isSo returns true for the view of a node. want describes this for
// the error.
func await(tb testing.TB, n *hearsay.Node, want string, isSo func(*hearsay.View) bool) {
	tb.Helper()
	for event := range n.Events(testenv.Context(tb), 0) {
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
	var differs *hearsay.Node
	defer func() {
		if differs != nil {
			tb.Logf("the views stay different:\n%s\n%s", dump(differs.View()), dump(nodes[0].View()))
		}
	}()
	for _, differs = range nodes[1:] {
		testenv.Eventually(tb, "equal views", func() bool { return differs.View().Hash == nodes[0].View().Hash })
	}
	differs = nil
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
