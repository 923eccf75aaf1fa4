package transporttest

import (
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
)

// node is an open transport with methods for tests.
type node struct {
	transport.Transport
	t     testing.TB
	s     *suite
	local transport.LocalNode
	batch [64]transport.Inbound
}

// open opens a transport for the node id in Cluster.
func (s *suite) open(t testing.TB, id string) *node {
	t.Helper()
	return s.openAs(t, LocalNode(id), Options{})
}

// openAs opens a transport for local. It skips the test if the system lacks
// IPv6.
func (s *suite) openAs(t testing.TB, local transport.LocalNode, options Options) *node {
	t.Helper()
	opened := s.Open(t, local, options)
	if opened == nil {
		if options.IPv6 {
			t.Skip("the system has no IPv6")
		}
		t.Fatal("Harness.Open returned nil")
	}
	t.Cleanup(func() {
		if err := opened.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return &node{Transport: opened, t: t, s: s, local: local}
}

func (n *node) to(other *node, envelope *hearsayv1.Envelope) transport.Outbound {
	return transport.Outbound{Target: other.Info().LocalAddr, Envelope: envelope}
}

// send sends an envelope and fails the test on an error.
func (n *node) send(other *node, envelope *hearsayv1.Envelope) {
	n.t.Helper()
	if err := n.Send(n.to(other, envelope)); err != nil {
		n.t.Fatalf("send: %v", err)
	}
}

// sendProbes sends count probes, with the sequence numbers from 0.
func (n *node) sendProbes(other *node, count uint32) {
	n.t.Helper()
	for i := range count {
		n.send(other, n.probe(i))
	}
}

// probe returns an envelope of n.
func (n *node) probe(sequence uint32) *hearsayv1.Envelope {
	return ProbeEnvelope(n.local.NodeID, sequence)
}

// await polls until count items have arrived and returns them. The envelopes
// are copies. More than count items fail the test.
func (n *node) await(count int) []transport.Inbound {
	n.t.Helper()
	var all []transport.Inbound
	n.until("arrivals", func() bool {
		all = append(all, n.drain()...)
		return len(all) >= count
	})
	if len(all) > count {
		n.t.Fatalf("%d arrived, want %d; the last is %+v", len(all), count, all[len(all)-1])
	}
	return all
}

// awaitOne polls until one envelope has arrived and returns it.
func (n *node) awaitOne() transport.Inbound {
	n.t.Helper()
	one := n.await(1)[0]
	if one.Envelope == nil {
		n.t.Fatalf("a notice arrived, want an envelope: %+v", one)
	}
	return one
}

// drain polls until no item is left and returns all items. The envelopes are
// copies.
func (n *node) drain() []transport.Inbound {
	n.t.Helper()
	var all []transport.Inbound
	for {
		got := n.poll(n.batch[:])
		for i := range got {
			if got[i].Envelope != nil {
				got[i].Envelope = got[i].Envelope.Clone()
			}
		}
		all = append(all, got...)
		if len(got) == 0 {
			return all
		}
	}
}

// drainFinds drains n, and reports whether an envelope had a sequence number.
func (n *node) drainFinds(sequence uint32) bool {
	n.t.Helper()
	return slices.ContainsFunc(n.drain(), func(in transport.Inbound) bool { return in.Envelope != nil && in.Envelope.Sequence == sequence })
}

// poll polls into dst and checks the rules for all items.
func (n *node) poll(dst []transport.Inbound) []transport.Inbound {
	n.t.Helper()
	count, err := n.Poll(dst)
	if err != nil {
		n.t.Fatalf("poll: %v", err)
	}
	for _, in := range dst[:count] {
		if (in.Envelope == nil) == (in.Notice == transport.NoticeNone) {
			n.t.Fatalf("an inbound must carry either an envelope or a notice: %+v", in)
		}
		if in.Source.Addr().Is4In6() {
			n.t.Fatalf("source %v is an IPv4-mapped address", in.Source)
		}
	}
	return dst[:count]
}

// until calls done whenever n is ready, until done returns true. If the harness
// has an Advance, until advances the time instead.
func (n *node) until(description string, done func() bool) {
	n.t.Helper()
	deadline := time.NewTimer(n.s.Timeout)
	defer deadline.Stop()
	for !done() {
		if n.s.Advance != nil {
			select {
			case <-deadline.C:
				n.t.Fatalf("no %s within %v", description, n.s.Timeout)
			default:
				n.s.Advance()
			}
			n.s.yield()
			continue
		}
		select {
		case <-n.Ready():
		case <-deadline.C:
			n.t.Fatalf("no %s within %v", description, n.s.Timeout)
		}
	}
}

// yield lets other goroutines run. A loop with a deadline must call it, because
// virtual time advances only while all goroutines wait.
func (s *suite) yield() {
	if s.Synctest {
		<-time.After(time.Millisecond)
	} else {
		runtime.Gosched()
	}
}

// eventually checks a condition every millisecond until it is true.
func (s *suite) eventually(t testing.TB, condition string, done func() bool) {
	t.Helper()
	deadline := time.NewTimer(s.Timeout)
	defer deadline.Stop()
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for !done() {
		if s.Advance != nil {
			s.Advance()
		}
		select {
		case <-ticker.C:
		case <-deadline.C:
			t.Fatalf("not true within %v: %s", s.Timeout, condition)
		}
	}
}

// sendRetrying sends out, and again after ErrQueueFull and ErrBackoff.
func (n *node) sendRetrying(out transport.Outbound) {
	n.t.Helper()
	n.s.eventually(n.t, "Send accepts the envelope", func() bool {
		err := n.Send(out)
		if err != nil && !errors.Is(err, transport.ErrQueueFull) && !errors.Is(err, transport.ErrBackoff) {
			n.t.Fatalf("send: %v", err)
		}
		return err == nil
	})
}

// checkReaches checks that an envelope from n arrives at other.
func (n *node) checkReaches(other *node, sequence uint32) {
	n.t.Helper()
	want := n.probe(sequence)
	n.sendRetrying(n.to(other, want))
	if got := other.awaitOne(); !got.Envelope.Equal(want) {
		n.t.Fatalf("%+v arrived, want %+v", got.Envelope, want)
	}
}
