package udp

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// A service manager passes a file descriptor, from which package net makes a
// *net.UDPConn.
func TestConnFromFileDescriptor(t *testing.T) {
	testenv.Kernel(t)
	bound := listen(t)
	file, err := bound.File()
	if err != nil {
		testenv.Unavailable(t, "the socket has no file descriptor: %v", err)
	}
	conn, err := net.FilePacketConn(file)
	if err = errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	if _, ok := conn.(*net.UDPConn); !ok {
		t.Errorf("the connection is a %T and would be used without batches", conn)
	}
	node, err := Config{Conn: conn, Insecure: true}.Open(transporttest.LocalNode("a"))
	if err != nil {
		t.Fatal(err)
	}
	if got := node.Info().LocalAddr; got != addressOf(bound) {
		t.Errorf("bound to %v, want %v", got, addressOf(bound))
	}
	peer := openLoopback(t, "b", nil)
	if err := peer.Send(probe(node.Info().LocalAddr, 7)); err != nil {
		t.Fatal(err)
	}
	if got := await(t, node); got.Envelope.Sequence != 7 {
		t.Errorf("received %+v", got)
	}
	if err := node.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.WriteTo(nil, conn.LocalAddr()); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write after Close returns %v, want net.ErrClosed", err)
	}
}

func TestFailedSocketEndsTransport(t *testing.T) {
	testenv.Kernel(t)
	conn := listen(t)
	node, err := Config{Conn: conn, Insecure: true}.Open(transporttest.LocalNode("a"))
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	_ = conn.Close() // not by the transport
	testenv.Receive(t, "the end of the transport", node.Ready())
	if _, err := node.Poll(nil); !errors.Is(err, transport.ErrClosed) || !strings.Contains(err.Error(), "read") {
		t.Errorf("poll: %v, want the error of the socket", err)
	}
}

// lossyConn drops every second datagram that is written.
type lossyConn struct {
	*net.UDPConn
	written int
}

func (l *lossyConn) WriteTo(bytes []byte, to net.Addr) (int, error) {
	if l.written++; l.written%2 == 0 {
		return len(bytes), nil
	}
	return l.UDPConn.WriteTo(bytes, to)
}

// The wrapper embeds a *net.UDPConn, so it has methods that would bypass WriteTo.
func TestWrappedConnSeesEveryDatagram(t *testing.T) {
	testenv.Kernel(t)
	wrapped := &lossyConn{UDPConn: listen(t)}
	node, err := Config{Conn: wrapped, Keys: keyringOf(testKey(1))}.Open(transporttest.LocalNode("a"))
	if err != nil {
		t.Fatal(err)
	}
	peer := openLoopback(t, "b", func(c *Config) { c.Keys, c.Insecure = keyringOf(testKey(1)), false })
	sendMany(t, node, peer.Info().LocalAddr, 10)
	for want := uint32(0); want < 10; want += 2 {
		if got := await(t, peer); got.Envelope.Sequence != want {
			t.Fatalf("received %d, want %d", got.Envelope.Sequence, want)
		}
	}
	if err := (patient{node.(*Transport)}).Close(); err != nil { // waits for the writer
		t.Fatal(err)
	}
	if wrapped.written != 10 {
		t.Errorf("%d datagrams passed the wrapper, want 10", wrapped.written)
	}
}

func TestFailedOpenLeavesConnOpen(t *testing.T) {
	testenv.Kernel(t)
	conn := listen(t)
	for name, test := range map[string]struct {
		config Config
		want   string
	}{
		"Listen is also set":   {Config{Listen: addressOf4, Conn: conn, Insecure: true}, "remove one"},
		"an empty ring":        {Config{Conn: conn, Keys: new(Keyring)}, "NewKeyring"},
		"key file not found":   {Config{Conn: conn, KeyFile: t.TempDir() + "/none"}, "keygen"},
		"not a UDP connection": {Config{Conn: unixConn(t), Insecure: true}, "*net.UnixAddr"},
	} {
		t.Run(name, func(t *testing.T) {
			if test.config.Conn.LocalAddr() == nil {
				testenv.Unavailable(t, "the system has no such sockets")
			}
			_, err := test.config.Open(transporttest.LocalNode("a"))
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v, want one that contains %q", err, test.want)
			}
		})
	}
	if _, err := conn.WriteToUDPAddrPort([]byte{1}, addressOf(conn)); err != nil {
		t.Errorf("the connection was closed: %v", err)
	}
}

func unixConn(t *testing.T) net.PacketConn {
	folder, err := os.MkdirTemp("", "hearsay")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	conn, err := net.ListenPacket("unixgram", folder+"/socket")
	if err != nil {
		return &net.UDPConn{}
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// noDeadlineConn does not support deadlines.
type noDeadlineConn struct{ net.PacketConn }

func (noDeadlineConn) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (noDeadlineConn) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (noDeadlineConn) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }

func TestCloseNeedsNoDeadlines(t *testing.T) {
	inMemory(t, func(t *testing.T, network *memory) {
		const count = 100
		node, err := Config{Conn: noDeadlineConn{network.socket(t)}, Insecure: true}.Open(transporttest.LocalNode("a"))
		if err != nil {
			t.Fatal(err)
		}
		peer := network.open(t, "b", nil)
		sendMany(t, node, peer.Info().LocalAddr, count)
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		awaitMany(t, peer, count)
	})
}

// blockedConn blocks in WriteTo until it is closed.
type blockedConn struct {
	net.PacketConn
	closed chan struct{}
}

func (c *blockedConn) WriteTo([]byte, net.Addr) (int, error) {
	<-c.closed
	return 0, net.ErrClosed
}

func (c *blockedConn) Close() error {
	close(c.closed)
	return c.PacketConn.Close()
}

func TestCloseEndsWriteThatBlocks(t *testing.T) {
	inMemory(t, func(t *testing.T, network *memory) {
		const count = 3
		node, err := Config{Conn: &blockedConn{network.socket(t), make(chan struct{})}, Insecure: true}.Open(transporttest.LocalNode("a"))
		if err != nil {
			t.Fatal(err)
		}
		sendMany(t, node, addressOf4, count)
		began := time.Now()
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != closeTimeout {
			t.Errorf("Close took %v, want %v", took, closeTimeout)
		}
		if got := node.Info().Stats.Dropped[transport.DropSend]; got != count {
			t.Errorf("%d counted as DropSend, want %d", got, count)
		}
	})
}
