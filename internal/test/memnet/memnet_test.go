package memnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func socketAt(t *testing.T, n *Network, address string) *PacketConn {
	t.Helper()
	c, err := n.ListenPacket(netip.MustParseAddrPort(address))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestDatagramArrivesWithItsSource(t *testing.T) {
	for _, c := range []struct{ sender, receiver, to, source string }{
		{"10.0.0.1:1", "10.0.0.2:2", "10.0.0.2:2", "10.0.0.1:1"},
		{"10.0.0.1:1", "10.0.0.2:2", "[::ffff:10.0.0.2]:2", "10.0.0.1:1"},
		{"0.0.0.0:1", "0.0.0.0:2", "127.0.0.1:2", "127.0.0.1:1"},
		{"[::]:1", "[::]:2", "127.0.0.1:2", "127.0.0.1:1"},
		{"[::]:1", "[::]:2", "[::1]:2", "[::1]:1"},
	} {
		testenv.Virtual(t, func(t *testing.T) {
			var n Network
			sender, receiver := socketAt(t, &n, c.sender), socketAt(t, &n, c.receiver)
			buffer := []byte("hello")
			_, err := sender.WriteTo(buffer, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(c.to)))
			wantError(t, "write", err, nil)
			clear(buffer)
			if size, from, err := receiver.ReadFrom(buffer); err != nil || string(buffer[:size]) != "hello" || from.String() != c.source {
				t.Errorf("%v: got %q from %v, %v", c, buffer[:size], from, err)
			}
		})
	}
}

func TestAddressIsInUseUntilClose(t *testing.T) {
	var n Network
	first, second := socketAt(t, &n, "127.0.0.1:0"), socketAt(t, &n, "127.0.0.1:0")
	_, err := n.ListenPacket(first.AddrPort())
	wantError(t, "second bind", err, syscall.EADDRINUSE)
	wantError(t, "close", first.Close(), nil)
	socketAt(t, &n, first.AddrPort().String())
	_, err = first.WriteToUDPAddrPort(nil, second.AddrPort())
	wantError(t, "write of the old socket", err, net.ErrClosed)
	wantError(t, "second close", first.Close(), net.ErrClosed)
}

func TestWaitingReadEndsAtANewDeadlineAndAtClose(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, began := socketAt(t, new(Network), "127.0.0.1:0"), time.Now()
		time.AfterFunc(time.Second, func() { c.SetReadDeadline(began.Add(3 * time.Second)) })
		_, _, err := c.ReadFrom(nil)
		wantError(t, "read with a deadline", err, os.ErrDeadlineExceeded)
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("the read took %v, want 3s", took)
		}
		c.SetReadDeadline(time.Time{})
		time.AfterFunc(time.Hour, func() { c.Close() })
		_, _, err = c.ReadFrom(nil)
		wantError(t, "read during Close", err, net.ErrClosed)
	})
}

func TestConnectionCarriesBytesAtTheSpeedOfItsReader(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var n Network
		l, err := n.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
		if err != nil {
			t.Fatal(err)
		}
		client, err := n.DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		data := bytes.Repeat([]byte("abc"), window)
		client.SetWriteDeadline(time.Now().Add(time.Second))
		written, err := client.Write(data)
		wantError(t, "write without a reader", err, os.ErrDeadlineExceeded)
		client.SetDeadline(time.Time{})
		go func() {
			client.Write(data[written:])
			client.Close()
		}()
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, data) {
			t.Errorf("got %d of %d bytes, %v", len(got), len(data), err)
		}
		_, err = server.Write(data)
		wantError(t, "write to a closed peer", err, syscall.EPIPE)

		l.Close()
		_, err = l.Accept()
		wantError(t, "accept after Close", err, net.ErrClosed)
		_, err = n.DialContext(t.Context(), "tcp", l.Addr().String())
		wantError(t, "dial after Close", err, syscall.ECONNREFUSED)
	})
}
