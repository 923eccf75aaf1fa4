package testnode

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// loopback is the address for which a network chooses the port.
var loopback = netip.MustParseAddrPort("127.0.0.1:0")

// shared is what the nodes of one test share.
type shared struct {
	network memnet.Network
	// seeds is the number of seeds that Seed has returned.
	seeds atomic.Uint64
}

// byTest maps each running testing.TB to its *shared.
var byTest sync.Map

func sharedOf(t testing.TB) *shared {
	s, isKnown := byTest.LoadOrStore(t, new(shared))
	if !isKnown {
		t.Cleanup(func() {
			byTest.Delete(t)
			if t.Failed() {
				t.Logf("the seeds of the nodes are from %s=%d", testenv.ShiftVariable, testenv.Seed(0))
			}
		})
	}
	return s.(*shared)
}

// Seed returns the Config.Seed for the next node of a test. Each call returns another one, because a
// restarted node must not repeat the random part of its generation.
func Seed(t testing.TB) [2]uint64 { return [2]uint64{testenv.Seed(1), sharedOf(t).seeds.Add(1)} }

// Network returns the network of a test.
func Network(t testing.TB) *memnet.Network { return &sharedOf(t).network }

// Socket returns a socket on 127.0.0.1 in the network of a test, for the setting Conn of a transport.
func Socket(t testing.TB) *memnet.PacketConn {
	t.Helper()
	socket, err := Network(t).ListenPacket(loopback)
	if err != nil {
		t.Fatal(err)
	}
	return socket
}

// Listener returns a listener on 127.0.0.1 in the network of a test.
func Listener(t testing.TB) *memnet.Listener {
	t.Helper()
	listener, err := Network(t).Listen(loopback)
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// Serve runs a function such as status.Serve on a new [Listener] until the test ends, and returns
// the address. The test fails if the function returns an error.
func Serve(t testing.TB, serve func(context.Context, net.Listener, http.Handler) error, handler http.Handler) string {
	t.Helper()
	listener := Listener(t)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- serve(ctx, listener, handler) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("the server has ended with %v", err)
		}
	})
	return listener.Addr().String()
}

// Client returns a client for the servers in the network of a test.
func Client(t testing.TB) *http.Client {
	client := &http.Client{Transport: &http.Transport{DialContext: Network(t).DialContext}}
	t.Cleanup(client.CloseIdleConnections)
	return client
}
