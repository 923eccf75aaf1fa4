package transporttest

import (
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport"
)

// checkDropped checks that envelopes from n do not arrive at other, and that
// other counts the cause or n receives a notice.
func (n *node) checkDropped(other *node, cause transport.DropCause) {
	n.t.Helper()
	isReported := func() bool {
		arrived := n.drain()
		for _, in := range arrived {
			if in.Envelope != nil {
				n.t.Fatalf("an envelope came back: %+v", in)
			}
		}
		return len(arrived) > 0 || other.Info().Stats.Dropped[cause] > 0
	}
	n.s.eventually(n.t, "drop counted as "+cause.String()+", or a notice", func() bool {
		// Send may return ErrBackoff after a refusal.
		_ = n.Send(n.to(other, n.probe(1)))
		return isReported()
	})
	for _, in := range other.drain() {
		// Notices about earlier envelopes of other are harmless.
		if in.Envelope != nil {
			n.t.Fatalf("%+v arrived, want a drop: %v", in, cause)
		}
	}
	if got := other.Info().Stats.Received; got != 0 {
		n.t.Errorf("%d envelopes counted as received", got)
	}
}

func (s *suite) testFilteredSource(t *testing.T) {
	a := s.open(t, "a")
	address := a.Info().LocalAddr.Addr()
	deny := transport.Filter{Deny: []netip.Prefix{netip.PrefixFrom(address, address.BitLen())}}
	b := s.openAs(t, LocalNode("b"), Options{Filter: deny})
	a.checkDropped(b, transport.DropFiltered)
}

func (s *suite) testClusters(t *testing.T) {
	a, b, c := s.open(t, "a"), s.openAs(t, transport.LocalNode{NodeID: "b", Cluster: "another"}.WithDefaults(), Options{}), s.open(t, "c")
	a.checkDropped(b, transport.DropWrongCluster)
	b.checkDropped(a, transport.DropWrongCluster)
	a.checkReaches(c, 1)
}

func (s *suite) testVersionMismatch(t *testing.T) {
	newer := LocalNode("b")
	newer.WireMin, newer.WireMax = transport.MaxWireVersion+1, transport.MaxWireVersion+1
	a, b := s.open(t, "a"), s.openAs(t, newer, Options{})
	a.checkDropped(b, transport.DropVersion)
	b.checkDropped(a, transport.DropVersion)
}

func (s *suite) testVersionCommon(t *testing.T) {
	older, newer := LocalNode("a"), LocalNode("b")
	older.WireMin, older.WireMax = 1, 2
	newer.WireMin, newer.WireMax = 2, 3
	a, b := s.openAs(t, older, Options{}), s.openAs(t, newer, Options{})
	for _, pair := range [][2]*node{{a, b}, {b, a}} {
		out := pair[0].to(pair[1], pair[0].probe(1))
		out.Version = 2
		if err := pair[0].Send(out); err != nil {
			t.Fatalf("send version 2: %v", err)
		}
		if got := pair[1].awaitOne(); got.Version != 2 {
			t.Errorf("Version = %d, want 2, the common version", got.Version)
		}
	}
}

// causes are the causes for which a transport drops received datagrams.
var causes = []transport.DropCause{
	transport.DropMalformed, transport.DropOversize, transport.DropWrongCluster, transport.DropVersion,
	transport.DropUnauthenticated, transport.DropReplayed,
}

func (s *suite) testInject(t *testing.T) {
	if s.Inject == nil {
		t.Skip("the harness has no Inject")
	}
	a, b := s.open(t, "a"), s.open(t, "b")
	for i, cause := range causes {
		before := b.Info().Stats.Dropped[cause]
		if !s.Inject(t, b, b.local, cause) {
			t.Logf("%v: the harness cannot inject it", cause)
			continue
		}
		s.eventually(t, "counted as "+cause.String(), func() bool { return b.Info().Stats.Dropped[cause] > before })
		if got := b.drain(); len(got) != 0 {
			t.Errorf("%v: Poll returns %+v", cause, got[0])
		}
		a.checkReaches(b, uint32(i+1))
	}
}
