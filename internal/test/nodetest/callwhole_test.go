package nodetest_test

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/multi"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// meteredConn ends after a number of bytes in both directions together.
type meteredConn struct {
	net.Conn
	limit int64
	used  atomic.Int64
}

func (c *meteredConn) Read(p []byte) (int, error)  { return c.count(c.Conn.Read(p)) }
func (c *meteredConn) Write(p []byte) (int, error) { return c.count(c.Conn.Write(p)) }

func (c *meteredConn) count(size int, err error) (int, error) {
	if c.used.Add(int64(size)) > c.limit {
		_ = c.Close()
	}
	return size, err
}

func openMeteredTCP(t *testing.T, bytesPerConnection int64) func(string) transport.Opener {
	network := new(memnet.Network)
	return func(string) transport.Opener {
		listener, err := network.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
		must(t, err)
		return tcp.Config{Listener: listener, Insecure: true, Dial: func(ctx context.Context, kind, address string) (net.Conn, error) {
			conn, err := network.DialContext(ctx, kind, address)
			if err != nil {
				return nil, err
			}
			return &meteredConn{Conn: conn, limit: bytesPerConnection}, nil
		}}
	}
}

// echoMany lets two nodes call each other with large messages, and checks that each call runs once and returns its own bytes.
func echoMany(t *testing.T, nodes []*hearsay.Node) (calls uint64) {
	const callers, each = 4, 8
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			for i := range each {
				size := []int{hearsay.MaxCallBytes - 4, 10_000}[i%2]
				request := &wire.BytesValue{Value: bytes.Repeat([]byte{byte(caller*each + i)}, size)}
				if response, err := echo.Call(t.Context(), nodes[caller%2], nodes[1-caller%2].ID(), request); err != nil || !response.Equal(request) {
					t.Errorf("a wrong response, or the error %v", err)
				}
			}
		})
	}
	running.Wait()
	if calls = nodes[0].Stats().Membership.CallsHandled + nodes[1].Stats().Membership.CallsHandled; calls != callers*each {
		t.Errorf("%d handlers have run for %d calls", calls, callers*each)
	}
	return calls
}

func TestLargeCallsTravelWholeOverTCP(t *testing.T) {
	for _, hasUDP := range []bool{false, true} {
		testenv.Virtual(t, func(t *testing.T) {
			first, second := openMeteredTCP(t, 1<<40), openUDP(t)
			nodes := startCallees(t, func(id string) transport.Opener {
				if hasUDP {
					return multi.Config{Transports: []transport.Opener{first(id), second(id)}}
				}
				return first(id)
			}, 2)
			after(5 * time.Second)
			before := nodes[0].Stats().Transport.Sent
			calls := echoMany(t, nodes)
			if sent := nodes[0].Stats().Transport.Sent - before; sent > 4*calls {
				t.Errorf("%d calls have taken %d envelopes; with UDP: %v", calls, sent, hasUDP)
			}
		})
	}
}

func TestLargeCallsSurviveConnectionsThatEnd(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) { echoMany(t, startCallees(t, openMeteredTCP(t, 700_000), 2)) })
}
