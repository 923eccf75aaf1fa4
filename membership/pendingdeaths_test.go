package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// declareElsewhere merges a death that this node did not expect.
func (n *testNode) declareElsewhere(t *testing.T, member *testNode) {
	t.Helper()
	n.begin(n.now)
	rec := n.table.Lookup(member.key).Record()
	rec.Verdict = hearsayv1.VerdictDead
	if _, outcome, err := n.table.Merge(n.now, &rec); err != nil || !outcome.Has(records.Changed) {
		t.Fatalf("merge: %v, %v", outcome, err)
	}
	n.detector.noteRecord(n.table.Lookup(member.key))
}

func TestRefutationEndsAPendingDeath(t *testing.T) {
	c := formed(t, 47, 4, nil)
	n, member := c.nodes[0], c.nodes[3]
	n.declareElsewhere(t, member)
	if picked := n.pickPeers(9, nil); n.watched(member.key).pendingUntil == 0 || len(picked) != 3 {
		t.Fatalf("%+v; %d peers receive updates, want 3", n.watched(member.key), len(picked))
	}
	rec := n.table.Lookup(member.key).Record()
	refute(&rec)
	if _, _, err := n.table.Merge(c.now, &rec); err != nil {
		t.Fatal(err)
	}
	n.detector.noteRecord(n.table.Lookup(member.key))
	if picked := n.pickPeers(9, nil); n.watched(member.key).pendingUntil != 0 || len(picked) != 3 {
		t.Fatalf("%+v; %d peers receive updates, want 3", n.watched(member.key), len(picked))
	}
}

// The member has two seconds to refute. Then the node requests its record from three
// other members, and waits for the answers for one gossip interval of 200 ms.
func TestPendingDeathIsVisibleAfterOtherMembersWereAsked(t *testing.T) {
	c := formed(t, 3311, 6, nil)
	n, member := c.nodes[0], c.nodes[3]
	c.cut = func(from, to netip.AddrPort) bool { return from == member.at || to == member.at }
	requests := 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if from == n && out.Envelope.SyncRequest != nil && slices.Contains(out.Envelope.SyncRequest.Keys, member.key) {
			requests++
		}
	}
	n.begin(c.now)
	n.declareElsewhere(t, member)
	c.run(1999*time.Millisecond, nil)
	before := requests
	c.run(200*time.Millisecond, nil)
	if status := n.statusOf(member.cfg.ID); requests != before+3 || status != StatusUp {
		t.Fatalf("after 2.2 s: %d requests, want 3, and the member is %v", requests-before, status)
	}
	c.run(200*time.Millisecond, nil)
	if status := n.statusOf(member.cfg.ID); status != StatusDead {
		t.Fatalf("after 2.4 s, the member is %v", status)
	}
}
