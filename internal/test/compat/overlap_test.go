package compat

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// releasedHolder keeps track of another member's copy as a holder of firstSharded does.
type releasedHolder struct {
	// all is a push with all its entries.
	all hearsayv1.ShardPush
	// receiverCopy is the number of the other copy, or 0. isSent: the holder believes that it has the entries.
	receiverCopy uint64
	isSent       bool
}

func (h *releasedHolder) nextPush() hearsayv1.ShardPush {
	p := h.all
	p.IsHolder, p.ReceiverCopy = true, h.receiverCopy
	if h.receiverCopy == 0 || h.isSent {
		p.Entries = nil
	}
	return p
}

// note takes a reply. The release does not consider for which copy it had made the push.
func (h *releasedHolder) note(reply hearsayv1.ShardReply) {
	h.isSent = reply.IsEqual || reply.Copy == h.receiverCopy
	h.receiverCopy = reply.Copy
}

// Such a holder pushes from two goroutines: one fills new copies, and one confirms a write.
func TestOverlappingPushesOfAReleasedHolderFillTheCopy(t *testing.T) {
	for name, holder := range map[string]releasedHolder{"unknown copy": {}, "dropped copy": {receiverCopy: 7, isSent: true}} {
		for _, isReversed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", reversed ", isReversed), func(t *testing.T) {
				testenv.Virtual(t, func(t *testing.T) { testOverlappingPushes(t, holder, isReversed) })
			})
		}
	}
}

func testOverlappingPushes(t *testing.T, holder releasedHolder, isReversed bool) {
	old, m := startBehindReleasedHolder(t)
	must(t, holder.all.Unmarshal(old.answers[dataPush].Request.Body))
	push := func() hearsayv1.ShardReply { return m.replyTo(old.host, holder.nextPush()) }
	overlapping := []hearsayv1.ShardReply{push(), push()}
	if isReversed {
		slices.Reverse(overlapping)
	}
	for _, reply := range overlapping {
		holder.note(reply)
	}
	holder.note(push())
	time.Sleep(testenv.Hung)
	if value, _ := m.Save("kept"); string(value) != "välue" || !holder.isSent || old.shards.Owner(nil) != "n2" {
		t.Errorf("n2 has %q, the holder counts it as sent: %v, and %s is the first owner", value, holder.isSent, old.shards.Owner(nil))
	}
}

// The released member can lose the shard between its two pushes.
func TestOverlappingPushesToTheNextHolderAreNoProof(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, m := startHolder(t, nil)
		old, first := c.joinReleased(placementName), hearsayv1.ShardPush{Sender: "n1", Copy: 1, IsLast: true, Digest: 1}
		var former releasedHolder
		former.note(m.replyTo(old.host, first))
		former.note(m.replyTo(old.host, first))
		if former.isSent {
			t.Error("the released member counts its entries as sent")
		}
	})
}

// replyTo returns the reply to a push that must succeed.
func (m *shardMember) replyTo(from string, p hearsayv1.ShardPush) (reply hearsayv1.ShardReply) {
	t := m.cluster.t
	t.Helper()
	e := m.exchangePush(from, p)
	if e.Status != http.StatusOK {
		t.Fatalf("a push gets %d %s", e.Status, e.Answer.Body)
	}
	must(t, reply.Unmarshal(e.Answer.Body))
	return reply
}
