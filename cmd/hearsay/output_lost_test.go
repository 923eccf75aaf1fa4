package main

import (
	"io"
	"strings"
	"syscall"
	"testing"
)

// outputOnFullDisk fails each write.
type outputOnFullDisk struct{}

func (outputOnFullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestQueriesFailWhenTheirOutputIsLost(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		t.Setenv(adminVariable, h.startAgent(t, "a", "-kv", ephemeralKV, "-placement", "shards=4").address)
		h.mustRun(t, "keygen", "-file", "keys")
		h.mustRun(t, "kv", "set", "a", "b")
		for _, line := range []string{"members", "status", "keygen list -file keys", "kv get a", "kv list", "kv export", "shards", "shards a"} {
			h.mustRun(t, strings.Fields(line)...)
			code := run(t.Context(), h, strings.Fields(line), outputOnFullDisk{}, io.Discard)
			if code == exitDone {
				t.Errorf("hearsay %s reports success", line)
			}
		}
	})
}
