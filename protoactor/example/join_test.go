//go:build unix

package main

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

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
	process := command(t, "main", "member", "-id", "a", "-seeds", seed)
	log, err := process.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	defer context.AfterFunc(testenv.Context(t), func() { _ = process.Process.Kill() })()
	isNamed := false
	for lines := bufio.NewScanner(log); !isNamed && lines.Scan(); {
		isNamed = strings.Contains(lines.Text(), "WARN") && strings.Contains(lines.Text(), seed)
	}
	_ = process.Process.Signal(syscall.SIGTERM)
	rest, _ := io.ReadAll(log)
	if err := process.Wait(); !isNamed || !process.ProcessState.Exited() {
		t.Errorf("the seed is named: %v; the member has ended with %v after %s", isNamed, err, rest)
	}
}
