package transporttest

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

const (
	// maxSends is the number of sends that fill any bounded queue, even while
	// the transport empties it.
	maxSends = 1 << 18
	// maxHeapGrowth is more than the full queues of a transport take, in bytes.
	maxHeapGrowth = 64 << 20
)

// maxSendTime returns the longest time that a Send without blocking takes on a
// busy machine.
func (s *suite) maxSendTime() time.Duration {
	if s.Synctest {
		return 0
	}
	return max(time.Second, s.Timeout/10)
}

// fill sends out repeatedly and reports whether the queue became full.
func (n *node) fill(out transport.Outbound) bool {
	n.t.Helper()
	for range maxSends {
		began := time.Now()
		err := n.Send(out)
		if took := time.Since(began); took > n.s.maxSendTime() {
			n.t.Fatalf("a send took %v", took)
		}
		switch {
		case errors.Is(err, transport.ErrQueueFull):
			return true
		case err != nil && !errors.Is(err, transport.ErrBackoff):
			n.t.Fatalf("send: %v", err)
		}
	}
	return false
}

func (s *suite) testQueueFull(t *testing.T) {
	if s.SilentAddress == nil {
		t.Skip("the harness has no SilentAddress")
	}
	a := s.open(t, "a")
	out := transport.Outbound{Target: s.SilentAddress(t), Envelope: EnvelopeOfSize("a", 1000)}
	before := heap()
	if !a.fill(out) {
		t.Fatalf("%d sends did not fill the queue, want a bounded queue", maxSends)
	}
	if grown := heap() - before; grown > maxHeapGrowth {
		t.Errorf("a full queue takes %d bytes", grown)
	}
	// A transport with connections may return ErrBackoff by now.
	s.eventually(t, "the queue accepts envelopes again", func() bool {
		return !errors.Is(a.Send(out), transport.ErrQueueFull)
	})
}

func heap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func (s *suite) testSilentPeer(t *testing.T) {
	if s.SilentAddress == nil {
		t.Skip("the harness has no SilentAddress")
	}
	a, b := s.open(t, "a"), s.open(t, "b")
	out := transport.Outbound{Target: s.SilentAddress(t), Envelope: EnvelopeOfSize("a", 1000)}
	for i := range uint32(8) {
		a.fill(out)
		a.checkReaches(b, i+1)
	}
}

func (s *suite) testCloseWithQueue(t *testing.T) {
	a, b := s.open(t, "a"), s.open(t, "b")
	a.checkReaches(b, 1)
	if s.SilentAddress != nil {
		a.fill(transport.Outbound{Target: s.SilentAddress(t), Envelope: a.probe(1)})
	}
	closed := make(chan error, 1)
	go func() { closed <- a.Close() }()
	select {
	case err := <-closed:
		if err != nil {
			t.Errorf("close: %v", err)
		}
	case <-time.After(s.Timeout):
		t.Fatalf("close did not return within %v", s.Timeout)
	}
}
