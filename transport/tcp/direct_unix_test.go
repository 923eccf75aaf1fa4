//go:build unix

package tcp

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// The peer reads only when the kernel's buffers are full, so a write that waited would never return.
func TestDirectWritesNeverWaitAndLoseNothing(t *testing.T) {
	testenv.Kernel(t)
	l := &lab{TB: t, ca: newAuthority(t)}
	a := l.open("a")
	reader := l.open("b").socketTo(a.address)
	a.mu.Lock()
	writer := slices.Collect(maps.Values(a.sessions))[0].main
	a.mu.Unlock()
	payload := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%11d", i), 1000) }
	l.check(writer.send(frameAnswer, payload(0)))
	sent := 1
	for writer.trySend(frameAnswer, payload(sent)) {
		sent++
	}
	go writer.send(frameAnswer, payload(sent))
	for i := 0; i <= sent; {
		kind, length, err := reader.frames.header(maxEnvelopeBytes)
		l.check(err)
		buffer := mesh.NewMemory(frameMemory).Buffer()
		if got, err := reader.frames.payload(length, &buffer); kind != frameAnswer {
			continue
		} else if err != nil || !bytes.Equal(got, payload(i)) {
			t.Fatalf("frame %d of %d is damaged: %v", i, sent, err)
		}
		i++
	}
	if sent == 1 {
		t.Error("nothing was written directly")
	}
}
