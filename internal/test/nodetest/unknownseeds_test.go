package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

var errNoDNS = errors.New("name server is down")

const onlyOwnName = "only its own name"

// brokenResolvers are the ways in which the node at own can lack its seeds.
var brokenResolvers = map[string]func(t *testing.T, own netip.AddrPort) discovery.Resolver{
	"error":      func(*testing.T, netip.AddrPort) discovery.Resolver { return &mutableResolver{err: errNoDNS} },
	"hang":       func(*testing.T, netip.AddrPort) discovery.Resolver { return slowResolver{} },
	"no address": func(*testing.T, netip.AddrPort) discovery.Resolver { return &mutableResolver{} },
	onlyOwnName: func(_ *testing.T, own netip.AddrPort) discovery.Resolver {
		return &mutableResolver{found: []netip.AddrPort{own}, err: errNoDNS}
	},
	"missing file": func(t *testing.T, _ netip.AddrPort) discovery.Resolver {
		return discovery.File{Path: filepath.Join(t.TempDir(), "seeds")}
	},
	"empty file": func(t *testing.T, _ netip.AddrPort) discovery.Resolver {
		path := filepath.Join(t.TempDir(), "seeds")
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		return discovery.File{Path: path}
	},
}

// fixedHosts starts nodes that keep their addresses and their data directories.
type fixedHosts struct {
	t *testing.T
	// network is "udp", "quic" or "tcp".
	network string
	dir     string
	issue   func(id string) quic.Config
}

func newFixedHosts(t *testing.T, network string) *fixedHosts {
	return &fixedHosts{t: t, network: network, dir: t.TempDir(), issue: newAuthority(t, cluster)}
}

func fixedAddress(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(i + 1)}), 7946)
}

func (h *fixedHosts) opener(id string, at netip.AddrPort) transport.Opener {
	if h.network == "tcp" {
		return tcpAt(h.t, at, h.issue(id))
	}
	socket, err := testnode.Network(h.t).ListenPacket(at)
	if err != nil {
		h.t.Fatal(err)
	}
	if h.network == "udp" {
		return udp.Config{Conn: socket, Insecure: true}
	}
	cfg := h.issue(id)
	cfg.Conn = socket
	return cfg
}

func (h *fixedHosts) start(i int, cfg hearsay.Config) *hearsay.Node {
	cfg.NodeID = fmt.Sprint("n", i)
	cfg.Transport = h.opener(cfg.NodeID, fixedAddress(i))
	cfg.DataDir = filepath.Join(h.dir, cfg.NodeID)
	return start(h.t, quick(cfg))
}

// startCluster returns when the nodes have saved each other.
func (h *fixedHosts) startCluster(size int) (nodes []*hearsay.Node) {
	for i := range size {
		nodes = append(nodes, h.start(i, hearsay.Config{Resolver: discovery.Static(fixedAddress(0))}))
	}
	awaitAll(h.t, nodes...)
	after(5 * time.Second)
	return nodes
}

func leaveAll(t *testing.T, nodes ...*hearsay.Node) {
	t.Helper()
	for _, n := range nodes {
		if err := errors.Join(n.Leave(testenv.Context(t)), n.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

func isCurrentView(v *hearsay.View) bool { return v.Freshness == hearsay.FreshnessCurrent }

// The node has left, so no member looks for it.
func TestRestartFindsSavedMembersWithoutSeeds(t *testing.T) {
	for name, broken := range brokenResolvers {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				hosts := newFixedHosts(t, "udp")
				nodes := hosts.startCluster(3)
				observer := hosts.start(3, hearsay.Config{Observer: true, Resolver: discovery.Static(fixedAddress(0))})
				await(t, observer, "a current view", isCurrentView)
				after(time.Second)
				_ = observer.Close()
				leaveAll(t, nodes[2])

				nodes[2] = hosts.start(2, hearsay.Config{Resolver: broken(t, fixedAddress(2))})
				observer = hosts.start(3, hearsay.Config{Observer: true, Resolver: broken(t, fixedAddress(3))})
				after(5 * time.Second)
				if !nodes[2].Joined() || !observer.Joined() {
					t.Fatalf("joined: the member %v, the observer %v", nodes[2].Joined(), observer.Joined())
				}
				awaitAll(t, nodes...)
				await(t, observer, "all members", func(v *hearsay.View) bool { return sees(v, nodes...) })
			})
		})
	}
}

func TestWholeClusterRestartsWithoutSeeds(t *testing.T) {
	testenv.Slow(t)
	for _, network := range []string{"udp", "quic", "tcp"} {
		for _, pause := range []time.Duration{0, time.Minute} {
			t.Run(fmt.Sprint(network, " ", pause), func(t *testing.T) {
				testenv.Virtual(t, func(t *testing.T) {
					hosts := newFixedHosts(t, network)
					nodes := hosts.startCluster(3)
					for _, n := range nodes {
						_ = n.Close()
					}
					for i := range nodes {
						nodes[i] = hosts.start(i, hearsay.Config{Resolver: &mutableResolver{err: errNoDNS}})
						after(pause)
						if i == 0 && nodes[0].Joined() {
							t.Fatal("the first node has started a cluster alone")
						}
					}
					awaitAll(t, nodes...)
					for _, n := range nodes {
						await(t, n, "a current view", isCurrentView)
					}
				})
			})
		}
	}
}

// A node that resolves its own name goes on, as the first of hosts that start in order, and get their names only then.
func TestUnknownSeedsStartNoCluster(t *testing.T) {
	for name, broken := range brokenResolvers {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				hosts := newFixedHosts(t, "udp")
				leaveAll(t, hosts.startCluster(2)...)
				restarted := hosts.start(1, hearsay.Config{Resolver: broken(t, fixedAddress(1))})
				fresh := hosts.start(2, hearsay.Config{Resolver: broken(t, fixedAddress(2))})
				after(2 * time.Minute)
				if want := name == onlyOwnName; restarted.Joined() != want || fresh.Joined() != want {
					t.Errorf("joined: the restarted node %v, the new one %v", restarted.Joined(), fresh.Joined())
				}
			})
		})
	}
}

func TestWaitForUnknownSeedsEnds(t *testing.T) {
	const limit = 30 * time.Second
	for name, end := range map[string]func(*hearsay.Node, *mutableResolver) error{
		"the node is the only seed": func(n *hearsay.Node, r *mutableResolver) error { r.set(nil, n.LocalAddr()); return nil },
		"it joins itself": func(n *hearsay.Node, _ *mutableResolver) error {
			return n.Join(context.Background(), n.LocalAddr().String())
		},
		"start_alone_after": func(*hearsay.Node, *mutableResolver) error { after(limit); return nil },
	} {
		for _, isRestart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", restart ", isRestart), func(t *testing.T) {
				testenv.Virtual(t, func(t *testing.T) {
					hosts := newFixedHosts(t, "udp")
					if isRestart {
						leaveAll(t, hosts.startCluster(2)...)
					}
					names := &mutableResolver{err: errNoDNS}
					n := hosts.start(0, hearsay.Config{Resolver: names, SeedInterval: time.Second, StartAloneAfter: limit})
					after(limit / 2)
					if err := end(n, names); err != nil {
						t.Fatal(err)
					}
					after(2 * time.Second) // the longest wait for the resolver
					if !n.Joined() {
						t.Error("the node still waits")
					}
				})
			})
		}
	}
}

// The saved member returns late, and does not know the node, so only the node can make contact.
func TestSavedMembersOutlastUselessAnswers(t *testing.T) {
	for name, err := range map[string]error{"stale addresses": nil, "some names": errNoDNS} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				hosts := newFixedHosts(t, "udp")
				leaveAll(t, hosts.startCluster(2)...)
				names := &mutableResolver{found: []netip.AddrPort{fixedAddress(8)}, err: err}
				n := hosts.start(0, hearsay.Config{Resolver: names})
				after(20 * time.Second)
				names.set(err, fixedAddress(9))
				after(20 * time.Second)
				awaitAll(t, n, newFixedHosts(t, "udp").start(1, hearsay.Config{}))
			})
		})
	}
}

// Two of five members find each other. The others return later, and do not know them.
func TestMinorityKeepsLookingForSavedMembers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		hosts := newFixedHosts(t, "udp")
		nodes := hosts.startCluster(5)
		for _, n := range nodes {
			_ = n.Close()
		}
		for i := range 2 {
			nodes[i] = hosts.start(i, hearsay.Config{Resolver: slowResolver{}})
		}
		awaitAll(t, nodes[:2]...)
		after(time.Minute)
		if isCurrentView(nodes[0].View()) {
			t.Error("two of five members have a current view")
		}
		hosts = newFixedHosts(t, "udp")
		for i := 2; i < 5; i++ {
			nodes[i] = hosts.start(i, hearsay.Config{Resolver: discovery.Static(fixedAddress(2))})
		}
		awaitAll(t, nodes...)
	})
}

func TestRestartDoesNotWaitForNamesToFindItsRoute(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		a := start(t, quick(hearsay.Config{NodeID: "a", Transport: open("a")}))
		cfg := quick(hearsay.Config{NodeID: "b", Transport: open("b"), DataDir: t.TempDir(), Resolver: discovery.Static(a.LocalAddr())})
		b := start(t, cfg)
		awaitAll(t, a, b)
		leaveAll(t, b)
		cfg.Transport, cfg.Resolver = unspecifiedOpener{open("b")}, slowResolver{}
		before := time.Now()
		b = start(t, cfg)
		if took := time.Since(before); took > 0 {
			t.Errorf("Start took %v", took)
		}
		if err := b.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
	})
}

// failingLookup fails as the system's resolver does: from a new port each time, and for two reasons in turn.
type failingLookup struct{ calls atomic.Int64 }

func (l *failingLookup) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	call := l.calls.Add(1)
	reason := []string{"i/o timeout", "read: connection refused"}[call%2]
	return nil, &net.DNSError{Name: host, Err: fmt.Sprintf("read udp 127.0.0.1:%d->127.0.0.1:53: %s", 40000+call, reason)}
}

func TestEachCauseOfUnresolvedSeedsIsLoggedOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		var j journal
		names := discovery.DNS{Names: []string{"seed.example.test:7946"}, Lookup: new(failingLookup)}
		start(t, quick(hearsay.Config{NodeID: "a", Transport: open("a"), Resolver: names, Logger: logTo(&j)}))
		after(10 * time.Minute)
		if lines := j.lines("seed.example.test"); len(lines) != 2 {
			t.Errorf("logged %q", lines)
		}
	})
}
