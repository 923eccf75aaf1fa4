package quic

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestConcurrentWritesKeepTheirTargets(t *testing.T) {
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
	var writers sync.WaitGroup
	for id := range byte(4) {
		target := listen()
		_ = target.SetReadDeadline(time.Now().Add(testenv.Hung))
		writers.Go(func() {
			got := make([]byte, 1)
			for range 500 {
				err := sender.write([]byte{id}, nil, target.LocalAddr().(*net.UDPAddr))
				if err == nil {
					_, err = target.Read(got)
				}
				if err != nil || got[0] != id {
					t.Errorf("target %d has received %d: %v", id, got[0], err)
					return
				}
			}
		})
	}
	writers.Wait()
}
