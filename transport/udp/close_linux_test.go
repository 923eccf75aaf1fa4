package udp

import (
	"os"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// countSockets returns the number of sockets of this process.
func countSockets(t *testing.T) (count int) {
	t.Helper()
	const descriptors = "/proc/self/fd"
	entries, err := os.ReadDir(descriptors)
	if err != nil {
		testenv.Unavailable(t, "cannot list the descriptors: %v", err)
	}
	for _, entry := range entries {
		// A descriptor may have been closed since ReadDir.
		target, err := os.Readlink(descriptors + "/" + entry.Name())
		if err == nil && strings.HasPrefix(target, "socket:") {
			count++
		}
	}
	return count
}

func TestTransportUsesOneSocket(t *testing.T) {
	testenv.Kernel(t)
	before := countSockets(t)
	node, peer := openLoopback(t, "a", nil), openLoopback(t, "b", nil)
	if got := countSockets(t) - before; got != 2 {
		t.Errorf("two transports use %d sockets", got)
	}
	node.Close()
	peer.Close()
	if got := countSockets(t) - before; got != 0 {
		t.Errorf("%d sockets are open after Close", got)
	}
}
