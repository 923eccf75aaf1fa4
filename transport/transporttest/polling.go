package transporttest

import (
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport"
)

// burst is the number of envelopes that a test sends at once. All queues and
// socket buffers can hold them.
const burst = 32

func (s *suite) testEmptyPoll(t *testing.T) {
	a := s.open(t, "a")
	for range 1000 {
		if got := a.poll(a.batch[:]); len(got) != 0 {
			t.Fatalf("%+v arrived, although no envelope was sent", got)
		}
	}
	select {
	case <-a.Ready():
		t.Error("Ready is signalled, although no envelope arrived")
	default:
	}
}

func (s *suite) testOrder(t *testing.T) {
	a, b := s.open(t, "a"), s.open(t, "b")
	a.checkReaches(b, 1000) // establishes the connections
	a.sendProbes(b, burst)
	for i, got := range b.await(burst) {
		if got.Envelope.Sequence != uint32(i) {
			t.Fatalf("envelope %d arrived at position %d", got.Envelope.Sequence, i)
		}
	}
}

func (s *suite) testBoundedPoll(t *testing.T) {
	const limit = 3
	a, b := s.open(t, "a"), s.open(t, "b")
	a.checkReaches(b, 1000)
	a.sendProbes(b, burst)
	s.eventually(t, "all envelopes are received", func() bool { return b.Info().Stats.Received >= burst+1 })
	if got := b.poll(nil); len(got) != 0 {
		t.Fatalf("a poll of 0 items returned %d", len(got))
	}
	next := uint32(0)
	for next < burst {
		got := b.poll(b.batch[:limit])
		if want := min(limit, burst-int(next)); len(got) != want {
			t.Fatalf("a poll of up to %d returned %d with %d waiting", limit, len(got), burst-next)
		}
		for _, in := range got {
			if in.Envelope.Sequence != next {
				t.Fatalf("envelope %d polled, want %d", in.Envelope.Sequence, next)
			}
			next++
		}
	}
	if got := b.poll(b.batch[:]); len(got) != 0 {
		t.Fatalf("%d additional envelopes arrived", len(got))
	}
}

func (s *suite) testReady(t *testing.T) {
	a, b := s.open(t, "a"), s.open(t, "b")
	if cap(b.Ready()) != 1 {
		t.Errorf("Ready has capacity %d, want 1", cap(b.Ready()))
	}
	a.checkReaches(b, 1000)
	a.sendProbes(b, 4)
	s.eventually(t, "all envelopes are received", func() bool { return b.Info().Stats.Received >= 5 })
	for i := range 4 {
		select {
		case <-b.Ready():
		default:
			t.Fatalf("Ready is not signalled with %d envelopes waiting", 4-i)
		}
		if got := b.poll(b.batch[:1]); len(got) != 1 {
			t.Fatalf("a poll returned %d after Ready was signalled, want 1", len(got))
		}
	}
}

func (s *suite) testOnReady(t *testing.T) {
	calls := make(chan struct{}, 1)
	local := LocalNode("b")
	local.OnReady = func() {
		select {
		case calls <- struct{}{}:
		default:
		}
	}
	a, b := s.open(t, "a"), s.openAs(t, local, Options{})
	wasCalled := func() bool {
		select {
		case <-calls:
			return true
		default:
			return false
		}
	}
	if wasCalled() {
		t.Error("OnReady is called, although no envelope arrived")
	}
	a.send(b, a.probe(1))
	s.eventually(t, "OnReady is called", wasCalled)
	if len(b.Ready()) == 0 {
		t.Error("OnReady is called before Ready is signalled")
	}
	b.awaitOne()
	wasCalled() // removes a second call
	if err := b.Close(); err != nil {
		t.Fatalf("close: %v", err)
	}
	s.eventually(t, "Close calls OnReady", wasCalled)
}

func (s *suite) testOwnership(t *testing.T) {
	a, b := s.open(t, "a"), s.open(t, "b")
	want := EnvelopeOfSize("a", 400)
	name := strings.Clone(want.Join.ID)
	a.send(b, want)
	var polled []transport.Inbound
	b.until("envelope", func() bool {
		polled = b.poll(b.batch[:1])
		return len(polled) == 1
	})
	kept := polled[0].Envelope.Join.ID
	a.sendProbes(b, burst)
	s.eventually(t, "the other envelopes are received", func() bool { return b.Info().Stats.Received >= burst+1 })
	if !polled[0].Envelope.Equal(want) {
		t.Errorf("a polled envelope changed before the next poll")
	}
	b.await(burst)
	if kept != name {
		t.Errorf("a kept string changed to %q from %q", kept, name)
	}
}
