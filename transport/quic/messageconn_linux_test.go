package quic

import (
	"fmt"
	"net"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestConcurrentWritesKeepTheirTargets(t *testing.T) {
	testenv.Kernel(t)
	listen := func() *net.UDPConn {
		conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	conn := listen()
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	sender := newMessageConn(conn, raw)
	const writers = 4
	results := make(chan error, writers)
	for id := range byte(writers) {
		target := listen()
		go func() { results <- writeAndRead(sender, target, id) }()
	}
	for range writers {
		if err := testenv.Receive(t, "a writer", results); err != nil {
			t.Fatal(err)
		}
	}
}

// writeAndRead sends id to target again and again, and reads it there.
func writeAndRead(sender *messageConn, target *net.UDPConn, id byte) error {
	got := make([]byte, 1)
	for range 500 {
		if err := sender.write([]byte{id}, nil, target.LocalAddr().(*net.UDPAddr)); err != nil {
			return err
		}
		if _, err := target.Read(got); err != nil {
			return err
		}
		if got[0] != id {
			return fmt.Errorf("target %d has received the packet of %d", id, got[0])
		}
	}
	return nil
}
