package main

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestJoinCrashAndLeaveOverUDP(t *testing.T) {
	testenv.Long(t)
	var out strings.Builder
	err := Run(testenv.Context(t), udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}, &out)
	const want = "n1 sees n1 up\nn1 sees n2 up\nn1 sees n3 up\nn1 sees n3 dead\nn1 sees n2 removed\n"
	if err != nil || out.String() != want {
		t.Errorf("%v, output:\n%s", err, &out)
	}
}
