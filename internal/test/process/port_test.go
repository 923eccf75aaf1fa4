package process

import (
	"net"
	"strconv"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestReservedPortGoesToNobodyElse(t *testing.T) {
	testenv.Kernel(t)
	reserved, err := strconv.Atoi(ReservePort(t))
	if err != nil {
		t.Fatal(err)
	}
	other, lock, err := reserveFrom(reserved - firstPort)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if other == reserved {
		t.Errorf("port %d is reserved twice", other)
	}
	socket, err := net.ListenPacket("udp", loopback(reserved))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if checkFree(reserved) == nil {
		t.Error("a port with a UDP socket counts as free")
	}
}
