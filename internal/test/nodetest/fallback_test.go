package nodetest_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// block is what a firewall drops of one network of a host.
type block struct {
	network string
	in, out bool
}

// dualCluster has members with two transports. The last one is behind a firewall.
type dualCluster struct {
	t         *testing.T
	network   memnet.Network
	issue     func(id string) quic.Config
	others    []*hearsay.Node
	guarded   *hearsay.Node
	guardedIP netip.Addr
	block     atomic.Pointer[block]
}

func dualIP(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}) }

// newDualCluster starts members with the networks in one order, and the last one with its own.
func newDualCluster(t *testing.T, count int, order, lastOrder [2]string) *dualCluster {
	c := &dualCluster{t: t, issue: newAuthority(t, cluster), guardedIP: dualIP(count - 1)}
	var nodes []*hearsay.Node
	var seeds []string
	for i := range count {
		if i == count-1 {
			order = lastOrder
		}
		id := fmt.Sprint("n", i)
		n := start(t, hearsay.Config{NodeID: id, Cluster: cluster, Seeds: seeds,
			Transport: c.open(order[0], id, dualIP(i)), AdditionalTransports: []transport.Opener{c.open(order[1], id, dualIP(i))}})
		must(t, echo.Handle(n, func(_ context.Context, r *wire.BytesValue) (*wire.BytesValue, error) { return r, nil }))
		must(t, n.WaitJoined(testenv.Context(t)))
		nodes = append(nodes, n)
		seeds = []string{nodes[0].LocalAddr().String()}
	}
	awaitAll(t, nodes...)
	after(10 * time.Second)
	c.others, c.guarded = nodes[:count-1], nodes[count-1]
	return c
}

func (c *dualCluster) open(network, id string, ip netip.Addr) transport.Opener {
	if network == tcp.NetworkName {
		return c.openTCP(id, ip)
	}
	socket, err := c.network.ListenPacket(netip.AddrPortFrom(ip, map[string]uint16{"udp": 7946, "quic": 7947}[network]))
	must(c.t, err)
	conn := filteredSocket{socket, func(to netip.Addr) bool { return c.drops(network, ip, to) }}
	if network == "udp" {
		return udp.Config{Conn: conn, Insecure: true}
	}
	cfg := c.issue(id)
	cfg.Conn = conn
	return cfg
}

// openTCP has the port number of UDP. A block in either direction stops a connection, because it needs acks.
func (c *dualCluster) openTCP(id string, ip netip.Addr) transport.Opener {
	listener, err := c.network.Listen(netip.AddrPortFrom(ip, 7946))
	must(c.t, err)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		to := netip.MustParseAddrPort(address).Addr()
		drops := func() bool { return c.drops(tcp.NetworkName, ip, to) || c.drops(tcp.NetworkName, to, ip) }
		if drops() {
			<-ctx.Done()
		}
		conn, err := c.network.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &filteredStream{Conn: conn, drops: drops}, nil
	}
	files := c.issue(id)
	return tcp.Config{Listener: listener, Dial: dial, CertFile: files.CertFile, KeyFile: files.KeyFile, CAFile: files.CAFile}
}

// filteredStream stays silent in both directions after its first loss.
type filteredStream struct {
	net.Conn
	drops   func() bool
	hasLost atomic.Bool
}

func (s *filteredStream) isSilent() bool {
	s.hasLost.CompareAndSwap(false, s.drops())
	return s.hasLost.Load()
}

func (s *filteredStream) Read(buffer []byte) (int, error) {
	for {
		if n, err := s.Conn.Read(buffer); err != nil || !s.isSilent() {
			return n, err
		}
	}
}

func (s *filteredStream) Write(data []byte) (int, error) {
	if s.isSilent() {
		return len(data), nil
	}
	return s.Conn.Write(data)
}

func (c *dualCluster) drops(network string, from, to netip.Addr) bool {
	b := c.block.Load()
	return b != nil && b.network == network && (b.in && to == c.guardedIP || b.out && from == c.guardedIP)
}

type filteredSocket struct {
	net.PacketConn
	drops func(to netip.Addr) bool
}

func (s filteredSocket) WriteTo(payload []byte, to net.Addr) (int, error) {
	if s.drops(to.(*net.UDPAddr).AddrPort().Addr().Unmap()) {
		return len(payload), nil
	}
	return s.PacketConn.WriteTo(payload, to)
}

// fallbackTime is the deadline of a call that must find another route.
const fallbackTime = 3 * time.Second

func (c *dualCluster) call(from, to *hearsay.Node, size int) {
	ctx, cancel := context.WithTimeout(c.t.Context(), fallbackTime)
	defer cancel()
	request := &wire.BytesValue{Value: bytes.Repeat([]byte("fallback"), size/8)}
	if response, err := echo.Call(ctx, from, to.ID(), request); err != nil || !bytes.Equal(response.Value, request.Value) {
		c.t.Errorf("%s calls %s with %d bytes: %v", from.ID(), to.ID(), size, err)
	}
}

// callAcross makes one call between the guarded member and each other one, in both directions and of two sizes in turn.
func (c *dualCluster) callAcross() {
	began := time.Now()
	var calls sync.WaitGroup
	for i, n := range c.others {
		ends := [2]*hearsay.Node{n, c.guarded}
		calls.Go(func() { c.call(ends[i%2], ends[1-i%2], [2]int{100, 30_000}[i/2%2]) })
	}
	calls.Wait()
	c.t.Logf("the slowest call took %v", time.Since(began))
}

// wantFindings fails unless doctor finds nothing but fallback routes, with each of the texts, or nothing without texts.
func (c *dualCluster) wantFindings(texts ...string) {
	c.t.Helper()
	d, err := c.others[1].Diagnose(testenv.Context(c.t))
	must(c.t, err)
	if slices.ContainsFunc(d.Findings, func(f hearsay.Finding) bool { return f.Kind != "fallback_route" || len(texts) == 0 }) ||
		slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(fmt.Sprint(d.Findings), text) }) {
		c.t.Errorf("got the findings %v, want %q", d.Findings, texts)
	}
}

func (c *dualCluster) wantNoAccusation() {
	c.t.Helper()
	for _, n := range append(c.others, c.guarded) {
		if count := n.Stats().Membership.Accusations; count > 0 {
			c.t.Errorf("%s has made %d accusations", n.ID(), count)
		}
	}
}

// inEachOrder runs a test in virtual time for pairs of transports.
func inEachOrder(t *testing.T, run func(t *testing.T, order [2]string)) {
	for _, order := range [][2]string{{"udp", "quic"}, {"quic", "udp"}, {"udp", "tcp"}, {"tcp", "udp"}} {
		t.Run(order[0]+","+order[1], func(t *testing.T) { testenv.Virtual(t, func(t *testing.T) { run(t, order) }) })
	}
}

func TestCallsFallBackAndReturn(t *testing.T) {
	testenv.Long(t)
	inEachOrder(t, func(t *testing.T, order [2]string) {
		c := newDualCluster(t, 32, order, order)
		for _, b := range []block{{order[0], true, true}, {order[0], true, false}, {order[0], false, true}} {
			t.Logf("%+v", b)
			c.block.Store(&b)
			c.callAcross()
			after(6 * time.Second)
			// An end whose messages arrive need not fall back, if the other end has done so before the call.
			only := fmt.Sprintf(" only over %s, not over %s", order[1], order[0])
			if b.in {
				c.wantFindings("and 23 more: reaches n31" + only)
			}
			if b.out {
				c.wantFindings("n31: reaches n0, n1, ", "and 23 more"+only)
			}
			c.callAcross()
			c.block.Store(nil)
			after(20 * time.Second)
			c.wantFindings()
		}
		c.wantNoAccusation()
	})
}

// In the second step of a move, the two ends prefer different networks. Then calls arrive, and only their answers are lost.
func TestAnswersFallBack(t *testing.T) {
	testenv.Slow(t)
	inEachOrder(t, func(t *testing.T, order [2]string) {
		c := newDualCluster(t, 20, order, [2]string{order[1], order[0]})
		c.block.Store(&block{order[1], true, true})
		c.callAcross()
		c.wantNoAccusation()
	})
}

func TestOpenCallsFallBackAndRunOnce(t *testing.T) {
	testenv.Slow(t)
	inEachOrder(t, func(t *testing.T, order [2]string) {
		c := newDualCluster(t, 20, order, order)
		c.callAcross()
		slowEcho := hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("test/slow-echo")
		var made, handled atomic.Int32
		must(t, slowEcho.Handle(c.guarded, func(_ context.Context, r *wire.BytesValue) (*wire.BytesValue, error) {
			if handled.Add(1) == 30 {
				c.block.Store(&block{order[0], true, true})
			}
			after(10 * time.Millisecond)
			return r, nil
		}))
		var callers sync.WaitGroup
		for i, n := range c.others {
			callers.Go(func() {
				request := &wire.BytesValue{Value: bytes.Repeat([]byte{byte(i)}, [2]int{100, 100_000}[i%2])}
				for range 4 {
					made.Add(1)
					ctx, cancel := context.WithTimeout(t.Context(), fallbackTime)
					if response, err := slowEcho.Call(ctx, n, c.guarded.ID(), request); err != nil || !bytes.Equal(response.Value, request.Value) {
						t.Errorf("%s, %d bytes: %v", n.ID(), len(request.Value), err)
					}
					cancel()
				}
			})
		}
		if callers.Wait(); handled.Load() != made.Load() {
			t.Errorf("%d calls have run %d handlers", made.Load(), handled.Load())
		}
	})
}

func TestQuestionsToAllMembersFallBack(t *testing.T) {
	testenv.Slow(t)
	inEachOrder(t, func(t *testing.T, order [2]string) {
		c := newDualCluster(t, 20, order, order)
		c.block.Store(&block{order[0], true, true})
		ctx, cancel := context.WithTimeout(t.Context(), fallbackTime)
		defer cancel()
		d, err := c.others[1].Diagnose(ctx)
		if err != nil || len(d.Examined) != 20 {
			t.Errorf("doctor has examined %v: %v", d.Examined, err)
		}
		_, err = c.guarded.WaitConverged(ctx)
		must(t, err)
	})
}
