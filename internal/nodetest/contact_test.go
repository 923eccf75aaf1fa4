package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

func TestContactEndsWithTheOtherMembersAndWithTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := startAll(t, openMemory(t, time.Millisecond), "a", "b", "c")
		for _, n := range nodes {
			if contact := n.Contact(); contact.Majority || contact.Live || contact.Lag == 0 || contact.DeathLag == 0 {
				t.Errorf("%s: the first result is %+v", n.ID(), contact)
			}
		}
		after(3 * time.Second)
		for _, n := range nodes {
			if contact := n.Contact(); !contact.Majority || !contact.Live {
				t.Errorf("%s: three nodes have %+v", n.ID(), contact)
			}
		}
		_ = nodes[1].Close()
		_ = nodes[2].Close()
		after(3 * time.Second)
		for _, n := range nodes {
			if contact := n.Contact(); contact.Majority {
				t.Errorf("%s: one of three nodes runs, and has %+v", n.ID(), contact)
			}
		}
	})
}

func BenchmarkContact(b *testing.B) {
	n := start(b, quick(hearsay.Config{NodeID: "a", Transport: openMemory(b, time.Millisecond)("a")}))
	b.ReportAllocs()
	for b.Loop() {
		n.Contact()
	}
}
