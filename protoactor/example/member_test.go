//go:build unix

package main

import (
	"bufio"
	"context"
	"log"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// role is the environment variable that makes the test binary the example ("main") or a member with a cut ("member").
const role = "EXAMPLE_ROLE"

func TestMain(m *testing.M) {
	switch os.Getenv(role) {
	case "main":
		main()
	case "member":
		example := newMember(os.Args[3:])
		example.node.ProbeInterval, _ = time.ParseDuration(os.Args[1]) // world.start has written them
		example.node.PauseTolerance, _ = time.ParseDuration(os.Args[2])
		if err := runWithCut(example); err != nil {
			log.Fatal(err)
		}
	default:
		os.Exit(m.Run())
	}
}

// runWithCut runs a member that logs JSON. Each line of its input has the addresses that it cannot reach from then on.
// It stops at the end of its input, so that it does not outlive a test that has crashed.
func runWithCut(m *member) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	c := &cut{changed: sync.NewCond(new(sync.Mutex))}
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			c.set(strings.Fields(lines.Text()))
		}
		stop()
	}()
	go logStalls()
	m.node.Logger = slog.Default()
	m.node.Transport = udp.Config{Conn: cutSocket{socket, c}, Insecure: true}
	m.remote.DialOptions = append(m.remote.DialOptions, grpc.WithContextDialer(c.dial))
	return m.run(ctx)
}

// logStalls logs the times in which the process does not run.
func logStalls() {
	last := time.Now()
	for range time.Tick(20 * time.Millisecond) {
		if length := time.Since(last); length > 150*time.Millisecond {
			slog.Info(stalled, "length", length)
		}
		last = time.Now()
	}
}

// cut is one side of a split. Gossip with the other side is lost. The connections of the actor system stall without an
// error, and continue after the heal, as those of TCP do, but without its delay for retransmissions. HTTP is not cut.
type cut struct {
	changed   *sync.Cond
	addresses []string // with their network: "udp/127.0.0.1:7946"
}

// allGossip stands for the gossip addresses of all members.
const allGossip = "udp/*"

func (c *cut) set(addresses []string) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	c.addresses = addresses
	c.changed.Broadcast()
}

func (c *cut) drops(address string) bool {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	return slices.Contains(c.addresses, "udp/"+address) || slices.Contains(c.addresses, allGossip)
}

// stall returns when an address is reachable.
func (c *cut) stall(address string) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for slices.Contains(c.addresses, "tcp/"+address) {
		c.changed.Wait()
	}
}

func (c *cut) dial(ctx context.Context, address string) (net.Conn, error) {
	c.stall(address)
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return cutConn{conn, c}, nil
}

type cutSocket struct {
	net.PacketConn
	cut *cut
}

func (s cutSocket) ReadFrom(p []byte) (int, net.Addr, error) {
	for {
		if n, from, err := s.PacketConn.ReadFrom(p); err != nil || !s.cut.drops(from.String()) {
			return n, from, err
		}
	}
}

func (s cutSocket) WriteTo(p []byte, to net.Addr) (int, error) {
	if s.cut.drops(to.String()) {
		return len(p), nil
	}
	return s.PacketConn.WriteTo(p, to)
}

type cutConn struct {
	net.Conn
	cut *cut
}

func (c cutConn) Read(p []byte) (int, error) {
	defer c.cut.stall(c.RemoteAddr().String())
	return c.Conn.Read(p)
}

func (c cutConn) Write(p []byte) (int, error) {
	c.cut.stall(c.RemoteAddr().String())
	return c.Conn.Write(p)
}

func TestShutDownSurvivesOnlyAClosedConnection(t *testing.T) {
	closed := make(chan bool)
	close(closed)
	shutDown(func(graceful bool) { closed <- graceful })
	defer func() {
		if cause := recover(); cause != "another cause" {
			t.Errorf("the panic is %v", cause)
		}
	}()
	shutDown(func(bool) { panic("another cause") })
}
