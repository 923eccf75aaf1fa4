package nodetest_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestNodeWithoutSeedsStartsACluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a")})
		before := time.Now()
		if err := n.WaitJoined(t.Context()); err != nil {
			t.Fatal(err)
		}
		if d := time.Since(before); d > 0 {
			t.Errorf("joined after %v, want at once", d)
		}
		if !sees(n.View(), n) {
			t.Errorf("the node has joined, but sees\n%s", dump(n.View()))
		}
	})
}

func TestNodeThatIsItsOnlySeedStartsACluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, _ func(string) transport.Opener) {
		network, err := memory.NewNetwork(memory.NetworkConfig{})
		if err != nil {
			t.Fatal(err)
		}
		own := netip.MustParseAddrPort("10.1.1.1:7")
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Seeds: []string{own.String()},
			Transport: memory.Config{Network: network, Address: own},
		})
		if err := n.WaitJoined(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestWaitJoinedEndsWithItsContext(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"), Seeds: []string{"10.9.9.9:7"},
		})
		cause := errors.New("canceled by the test")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, cause)
		defer cancel()
		before := time.Now()
		if err := n.WaitJoined(ctx); !errors.Is(err, cause) {
			t.Errorf("WaitJoined returns %v", err)
		}
		if d := time.Since(before); d != time.Minute {
			t.Errorf("WaitJoined returned after %v", d)
		}
		if m, ok := n.View().Get("a"); ok && m.Status == hearsay.StatusUp {
			t.Error("the node is up, but its seed does not answer")
		}
	})
}

func TestWaitJoinedEndsWithTheNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"), Seeds: []string{"10.9.9.9:7"},
		})
		var waiters sync.WaitGroup
		for range 3 {
			waiters.Go(func() {
				if err := n.WaitJoined(t.Context()); !errors.Is(err, hearsay.ErrClosed) {
					t.Errorf("WaitJoined returns %v", err)
				}
			})
		}
		synctest.Wait()
		_ = n.Close()
		waiters.Wait()
	})
}

func TestContextOfStartDoesNotEndTheNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		ctx, cancel := context.WithCancel(t.Context())
		cfg := hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), Seed: testnode.Seed(t)}
		n, err := hearsay.Start(ctx, cfg)
		if err != nil {
			t.Fatal(err)
		}
		cancel()
		after(time.Minute)
		if err := n.Err(); err != nil {
			t.Errorf("the node has ended with the context of Start: %v", err)
		}
		_ = n.Close()
		if _, err := hearsay.Start(ctx, cfg); !errors.Is(err, context.Canceled) {
			t.Errorf("Start with an ended context returns %v", err)
		}
	})
}

// mutableResolver is a resolver with a result that tests change.
type mutableResolver struct {
	mu    sync.Mutex
	found []netip.AddrPort
	err   error
	calls int
}

func (a *mutableResolver) Resolve(context.Context) ([]netip.AddrPort, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls++
	return a.found, a.err
}

func (a *mutableResolver) set(err error, found ...netip.AddrPort) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.found, a.err = found, err
}

func (a *mutableResolver) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.calls
}

func TestNodeJoinsWhenItsResolverFindsASeed(t *testing.T) {
	for name, err := range map[string]error{"no address": nil, "an error": errors.New("name server is down")} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
				first := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a")})
				resolver := &mutableResolver{err: err}
				n := start(t, hearsay.Config{NodeID: "b", Cluster: cluster, Transport: open("b"), Resolver: resolver})
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := n.WaitJoined(ctx); err == nil {
					t.Fatal("the node has joined without a seed")
				}
				resolver.set(nil, first.LocalAddr())
				ctx, cancel = context.WithTimeout(t.Context(), 2*hearsay.DefaultSeedInterval)
				defer cancel()
				if err := n.WaitJoined(ctx); err != nil {
					t.Fatal(err)
				}
				awaitAll(t, first, n)
			})
		})
	}
}

func TestSeparateClustersMergeWhenTheResolverFindsBoth(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		resolver := &mutableResolver{}
		a := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"), Resolver: resolver, SeedInterval: 5 * time.Second,
		})
		resolver.set(nil, a.LocalAddr())
		if err := a.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		b := start(t, hearsay.Config{NodeID: "b", Cluster: cluster, Transport: open("b")})
		awaitAll(t, b)
		resolver.set(errors.New("half of the name servers are down"), a.LocalAddr(), b.LocalAddr())
		for _, n := range []*hearsay.Node{a, b} {
			await(t, n, "both nodes", func(v *hearsay.View) bool { return sees(v, a, b) })
		}
	})
}

func TestResolverIsCalledAgainWithJitter(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openMemory(t, time.Second)
		resolver := &mutableResolver{found: []netip.AddrPort{netip.MustParseAddrPort("10.9.9.9:7")}}
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"), Resolver: resolver, SeedInterval: time.Minute,
		})
		after(100 * time.Minute)
		if calls := resolver.count(); calls < 70 || calls > 140 {
			t.Errorf("%d calls in 100 intervals", calls)
		}
		_ = n.Close()
		calls := resolver.count()
		after(10 * time.Minute)
		if now := resolver.count(); now != calls {
			t.Error("the resolver is called after the end of the node")
		}
	})
}

func TestSlowResolverDelaysNeitherStartNorClose(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		first := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a")})
		before := time.Now()
		n := start(t, hearsay.Config{NodeID: "b", Cluster: cluster, Transport: open("b"), Resolver: slowResolver{}})
		if d := time.Since(before); d > 0 {
			t.Errorf("Start took %v", d)
		}
		after(time.Minute)
		before = time.Now()
		_ = n.Close()
		if d := time.Since(before); d > 0 {
			t.Errorf("Close took %v", d)
		}
		_ = first.Close()
	})
}

// slowResolver is a resolver that returns when its context ends.
type slowResolver struct{}

func (slowResolver) Resolve(ctx context.Context) ([]netip.AddrPort, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

var _ discovery.Resolver = slowResolver{}

func TestMethodsReturnAfterTheEndOfTheNode(t *testing.T) {
	ends := map[string]func(*hearsay.Node) error{
		"closed": (*hearsay.Node).Close,
		"left":   func(n *hearsay.Node) error { return n.Leave(context.Background()) },
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
				nodes := startAll(t, open, "a", "b")
				awaitAll(t, nodes...)
				n := nodes[1]
				view, address := n.View(), n.LocalAddr()
				if err := end(n); err != nil {
					t.Fatal(err)
				}
				<-n.Done()
				checks := map[string]error{
					"Err":            n.Err(),
					"WaitJoined":     n.WaitJoined(t.Context()),
					"Forget":         n.Forget("a"),
					"Leave":          n.Leave(t.Context()),
					"SetHealth":      n.SetHealth(hearsay.HealthHealthy),
					"SetLabelsEntry": n.Metadata().SetLabelsEntry("k", "v"),
				}
				for method, err := range checks {
					if !errors.Is(err, hearsay.ErrClosed) || !errors.Is(err, net.ErrClosed) {
						t.Errorf("%s returns %v", method, err)
					}
					if errors.Is(err, hearsay.ErrLeft) != (name == "left") {
						t.Errorf("%s returns %v after it was %s", method, err, name)
					}
				}
				if err := n.Close(); err != nil {
					t.Errorf("Close returns %v", err)
				}
				for e := range n.Events(t.Context(), 0) {
					t.Errorf("received %v", e)
				}
				if n.ID() != "b" || n.LocalAddr() != address || n.Generation() == 0 || n.Stats().Gossiper.Steps == 0 {
					t.Error("a getter returns another value after the end")
				}
				if name == "closed" && n.View() != view {
					t.Error("Close has changed the view")
				}
				if len(slices.Collect(n.Members())) != n.View().Len() {
					t.Error("Members and View disagree")
				}
			})
		})
	}
}

func TestLeaveEndsWithItsContext(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b")
		awaitAll(t, nodes...)
		if err := nodes[0].Close(); err != nil { // it confirms nothing
			t.Fatal(err)
		}
		cause := errors.New("canceled by the test")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Millisecond, cause)
		defer cancel()
		before := time.Now()
		if err := nodes[1].Leave(ctx); !errors.Is(err, cause) {
			t.Errorf("Leave returns %v", err)
		}
		if d := time.Since(before); d > 400*time.Millisecond { // two gossip intervals, for the announcement
			t.Errorf("Leave took %v", d)
		}
		if err := nodes[1].Err(); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("Err is %v", err)
		}
	})
}

func TestLeaveWorksBeforeJoining(t *testing.T) {
	resolvers := map[string]discovery.Resolver{
		"seeds do not answer":  discovery.Static(netip.MustParseAddrPort("10.9.9.9:7")),
		"there are no seeds":   &mutableResolver{},
		"the resolver is slow": slowResolver{},
	}
	for name, resolver := range resolvers {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
				n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), Resolver: resolver})
				after(time.Minute)
				if err := n.Leave(testenv.Context(t)); err != nil {
					t.Errorf("Leave returns %v", err)
				}
			})
		})
	}
}

func TestConcurrentCallsOfLeaveAndCloseReturn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b")
		awaitAll(t, nodes...)
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() {
				if err := nodes[1].Leave(t.Context()); err != nil && !errors.Is(err, hearsay.ErrClosed) {
					t.Errorf("Leave returns %v", err)
				}
			})
			callers.Go(func() {
				<-nodes[1].Done()
				if err := nodes[1].Close(); err != nil {
					t.Errorf("Close returns %v", err)
				}
			})
		}
		callers.Wait()
		if err := nodes[1].Err(); !errors.Is(err, hearsay.ErrLeft) {
			t.Errorf("Err is %v", err)
		}
	})
}

func TestNodeEndsWithItsTransport(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		opener := &recordingOpener{Opener: open("a")}
		n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: opener})
		_ = opener.opened.Close()
		<-n.Done()
		if err := n.Err(); !errors.Is(err, hearsay.ErrClosed) || !errors.Is(err, transport.ErrClosed) {
			t.Errorf("Err is %v", err)
		}
	})
}

func TestFailedSocketEndsNodeWithCause(t *testing.T) {
	testenv.Kernel(t)
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: udp.Config{Conn: conn, Insecure: true}})
	_ = conn.Close() // not by the node
	testenv.Receive(t, "the end of the node", n.Done())
	if err := n.Err(); !errors.Is(err, hearsay.ErrClosed) || !strings.Contains(err.Error(), "read udp") {
		t.Errorf("Err is %v, want the error of the socket", err)
	}
}

// recordingOpener stores the transport that it opens.
type recordingOpener struct {
	transport.Opener
	opened transport.Transport
}

func (o *recordingOpener) Open(local transport.LocalNode) (t transport.Transport, err error) {
	o.opened, err = o.Opener.Open(local)
	return o.opened, err
}

func TestTakeoverSupersedesTheOlderProcess(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b", "c")
		awaitAll(t, nodes...)
		var superseded []hearsay.Superseded
		var follower sync.WaitGroup
		follower.Go(func() {
			for e := range nodes[2].Events(t.Context(), 0) {
				if e, ok := e.(hearsay.Superseded); ok {
					superseded = append(superseded, e)
				}
			}
		})
		synctest.Wait()
		again := start(t, quick(hearsay.Config{
			NodeID: "c", Transport: open("c"), Seeds: []string{nodes[0].LocalAddr().String()}, Takeover: true,
		}))
		<-nodes[2].Done()
		if err := nodes[2].Err(); !errors.Is(err, hearsay.ErrSuperseded) || !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("the older process has ended with %v", err)
		}
		follower.Wait()
		if len(superseded) != 1 || superseded[0].Generation != again.Generation() {
			t.Errorf("the older process has received %+v, want generation %v", superseded, again.Generation())
		}
		awaitAll(t, nodes[0], nodes[1], again)
	})
}

func TestStateFileRaisesTheGenerationAtEachStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.state")
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		for starts := range uint32(3) {
			n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), StateFile: path})
			if err := n.WaitJoined(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
			if counter := n.Generation().Counter(); counter != starts+1 {
				t.Errorf("start %d has counter %d", starts+1, counter)
			}
			_ = n.Close()
		}
		n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), MinCounter: 41})
		if err := n.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		if counter := n.Generation().Counter(); counter != 42 {
			t.Errorf("the counter after 41 is %d", counter)
		}
	})
	content, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(content), `"counter":3`) {
		t.Errorf("the file contains %s, %v", content, err)
	}
}

func TestConfiguredAddressIsAdvertised(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := start(t, hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: open("a"), Zone: "here",
			Advertise: netip.MustParseAddrPort("203.0.113.5:0"),
		})
		if err := n.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		await(t, n, "that it is up", hasStatus("a", hearsay.StatusUp))
		self, _ := n.View().Get("a")
		want := netip.AddrPortFrom(netip.MustParseAddr("203.0.113.5"), n.LocalAddr().Port())
		if len(self.Endpoints) != 1 || self.Endpoints[0].Address != want || self.Endpoints[0].Network != "memory" {
			t.Errorf("the node advertises %+v, want %v", self.Endpoints, want)
		}
		if self.Zone != "here" {
			t.Errorf("the zone is %q", self.Zone)
		}
	})
}

var _ io.Closer = (*hearsay.Node)(nil)

func TestJoinUnderAUsedIDEndsTheNewcomer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b", "c")
		awaitAll(t, nodes...)
		again := start(t, quick(hearsay.Config{NodeID: "c", Transport: open("c"), MinCounter: 9})) // its generation is the greater one
		if err := again.WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
		if err := again.Join(testenv.Context(t), nodes[0].LocalAddr().String()); !errors.Is(err, hearsay.ErrNodeIDInUse) {
			t.Errorf("Join returns %v, want ErrNodeIDInUse", err)
		}
		time.Sleep(time.Minute)
		if err := nodes[2].Err(); err != nil {
			t.Errorf("the established member has ended: %v", err)
		}
		awaitAll(t, nodes...)
	})
}
