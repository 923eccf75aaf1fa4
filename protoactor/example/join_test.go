//go:build unix

package main

import (
	"net"
	"regexp"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestMemberNamesItsSilentSeedAndHandlesSIGTERM(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	seed := silent.LocalAddr().String()
	p := process.StartIn(t, "a", process.Self(role+"=main", "member", "-id", "a", "-seeds", seed))
	p.Await(t, "WARN.*"+regexp.QuoteMeta(seed))
	p.Send(t, syscall.SIGTERM)
	if err := p.AwaitEnd(t); p.ExitCode() < 0 {
		t.Errorf("the member has ended with %v", err)
	}
}
