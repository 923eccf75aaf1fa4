//go:build unix

package address

import (
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

func TestAddressStaysWithoutAFreeFileDescriptor(t *testing.T) {
	testenv.Kernel(t)
	System{}.Has(at("127.0.0.1:7").Addr()) // the first socket needs descriptors for the poller
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	peer := at("192.0.2.9:7") // no socket can be opened, so nothing reaches it
	for name, reach := range map[string]membership.Reach{
		"alone": {}, "reached": {Peer: peer, Reached: true}, "not yet reached": {Peer: peer}, "unreached": {Peer: peer, Unreached: true},
	} {
		c := New(&fakeHost{interfaces: []string{"192.0.2.1"}}, []Network{everywhere}, nil)
		c.host = System{}
		if c.Step(membership.Instant(0).Add(time.Minute), reach) {
			t.Errorf("%s: the node advertises %v", name, c.Endpoints())
		}
	}
}
