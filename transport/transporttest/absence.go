package transporttest

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// resendInterval is the time after which a test sends again, because an
// envelope or a notice may be lost.
const resendInterval = 100 * time.Millisecond

// resendUntil sends out repeatedly until a condition is true.
func (n *node) resendUntil(out transport.Outbound, condition string, done func() bool) {
	n.t.Helper()
	var sent time.Time
	n.s.eventually(n.t, condition, func() bool {
		if done() {
			return true
		}
		if time.Since(sent) > resendInterval {
			_ = n.Send(out) // may return ErrBackoff, or fail while an old connection exists
			sent = time.Now()
		}
		return false
	})
}

func (s *suite) testClosedPort(t *testing.T) {
	if s.ClosedPort == nil {
		t.Skip("the harness has no ClosedPort")
	}
	a, b := s.open(t, "a"), s.open(t, "b")
	target := s.ClosedPort(t)
	if err := a.Send(transport.Outbound{Target: target, Envelope: a.probe(1)}); err != nil {
		t.Fatalf("Send to a closed port returns %v, want nil", err)
	}
	if s.ClosedPortNotice == transport.NoticeNone {
		a.checkReaches(b, 1)
		return
	}
	got := a.awaitNotice(s.ClosedPortNotice, transport.Outbound{Target: target, Envelope: a.probe(1)})
	if got.Source != target {
		t.Errorf("the notice has the source %v, want %v", got.Source, target)
	}
	if a.Info().Stats.Notices == 0 {
		t.Errorf("Stats.Notices does not count the notice")
	}
	a.checkReaches(b, 1)
}

// awaitNotice sends out repeatedly until Poll returns the notice.
func (n *node) awaitNotice(want transport.Notice, out transport.Outbound) (notice transport.Inbound) {
	n.t.Helper()
	n.resendUntil(out, "notice "+want.String(), func() bool {
		for _, in := range n.drain() {
			if in.Notice == want {
				notice = in
				return true
			}
			if in.Envelope != nil {
				n.t.Fatalf("an envelope arrived instead of a notice: %+v", in)
			}
		}
		return false
	})
	return notice
}

func (s *suite) testWrongIdentity(t *testing.T) {
	a, b := s.open(t, "a"), s.open(t, "b")
	out := a.to(b, a.probe(1))
	out.ExpectedID = "another"
	if !a.Info().HasIdentities {
		if err := a.Send(out); err != nil {
			t.Fatalf("a transport without identities must ignore ExpectedID, and Send returns %v", err)
		}
		b.awaitOne()
		return
	}
	got := a.awaitNotice(transport.NoticeWrongIdentity, out)
	if got.Identity != "b" || got.Source != b.Info().LocalAddr {
		t.Errorf("the notice names %q at %v, want %q at %v", got.Identity, got.Source, "b", b.Info().LocalAddr)
	}
	if arrived := b.drain(); len(arrived) != 0 {
		t.Errorf("%+v reached a node with another ID", arrived[0])
	}
	out.ExpectedID = "b"
	a.sendRetrying(out)
	b.awaitOne()
}

func (s *suite) testForget(t *testing.T) {
	a, b := s.open(t, "a"), s.open(t, "b")
	for _, target := range []netip.AddrPort{{}, netip.AddrPortFrom(b.Info().LocalAddr.Addr(), 1), b.Info().LocalAddr} {
		a.Forget(target) // unknown targets
	}
	a.checkReaches(b, 1)
	for i := range uint32(3) {
		a.Forget(b.Info().LocalAddr)
		a.checkReaches(b, i+2)
		b.checkReaches(a, i+2)
	}
}

func (s *suite) testRestart(t *testing.T) {
	a, b := s.open(t, "a"), s.open(t, "b")
	a.checkReaches(b, 1)
	b.checkReaches(a, 1)
	address := b.Info().LocalAddr
	if err := b.Close(); err != nil {
		t.Fatalf("close: %v", err)
	}
	restarted := s.openAs(t, LocalNode("b"), Options{Listen: address})
	if got := restarted.Info().LocalAddr; got != address {
		t.Fatalf("the harness opened %v, want %v", got, address)
	}
	a.resendUntil(a.to(restarted, a.probe(2)), "an envelope reaches the restarted node", func() bool {
		return len(restarted.drain()) > 0
	})
	a.drain() // notices about the closed transport
	restarted.resendUntil(restarted.to(a, restarted.probe(3)), "the restarted node reaches its peer", func() bool {
		return a.drainFinds(3)
	})
}
