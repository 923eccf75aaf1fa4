package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// FuzzHostileEnvelopes sends every input that decodes as an envelope to a small running
// cluster. The cluster must recover.
func FuzzHostileEnvelopes(f *testing.F) {
	record := hearsayv1.NodeRecord{ID: "node-001", Generation: 1<<32 | 5, Verdict: hearsayv1.VerdictDead}
	for _, env := range []hearsayv1.Envelope{
		{Sender: 1, Generation: 2, Sequence: 3, Digest: 4, Probe: wire.Key("node-000")},
		{Sender: wire.Key("node-001"), Sequence: 1, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{record}}},
		{Sender: 1, Sequence: 9, BucketFingerprints: &hearsayv1.BucketFingerprints{Salt: 3, Fingerprints: make([]uint32, 64)}},
		{Sender: 1, Sequence: 9, Ack: 7, RecordFingerprints: &hearsayv1.RecordFingerprints{Salt: 3, Buckets: 64, Covered: make([]byte, 8), Fingerprints: []uint32{1, 2}}},
		{Sender: 1, Sequence: 9, SyncRequest: &hearsayv1.SyncRequest{Keys: []uint64{wire.Key("node-002")}}},
		{Sender: 1, Flags: 1, Sequence: 9, Join: &hearsayv1.Join{ID: "node-002", Nonce: 3, Padding: make([]byte, 100)}},
		{Sender: wire.Key("node-000"), Sequence: 9, Ack: 1, JoinAck: &hearsayv1.JoinAck{ID: "x", KnownGeneration: 1 << 60}},
		{Sender: 1, Sequence: 9, ProbeRequest: &hearsayv1.ProbeRequest{Target: wire.Key("node-002"), Sequence: 4, TimeoutMicros: 1 << 31}},
		{Sender: 1, ProbeReply: &hearsayv1.ProbeReply{Target: wire.Key("node-002"), Sequence: 4, Result: hearsayv1.ProbeResultAck}},
		{Sender: 1, Sequence: 9, Probe: wire.Key("node-000"), Listing: &hearsayv1.Listing{Ranges: []hearsayv1.KeyRange{{Last: 1 << 63}, {First: 5, Last: 4}}}},
		{Sender: 1, Sequence: 9, Probe: wire.Key("node-000"), Checklist: &hearsayv1.Checklist{
			Buckets: &hearsayv1.BucketFingerprints{Salt: 3, Fingerprints: make([]uint32, 33)}, Members: []hearsayv1.MemberVersion{{Key: 7, Generation: 1 << 63}, {}},
		}},
		{Sender: 1, Ack: 9, ChecklistReply: &hearsayv1.ChecklistReply{EqualBuckets: make([]byte, 33), Reached: 7, Own: &hearsayv1.MemberVersion{}}},
		{Sender: 1, Accusations: []hearsayv1.Accusation{{Subject: wire.Key("node-000"), Generation: 1 << 32, Accuser: 3, Evidence: hearsayv1.EvidenceNack}}},
	} {
		f.Add(env.AppendTo(nil), byte(0))
		f.Add(env.AppendTo(nil), byte(1))
	}
	f.Fuzz(func(t *testing.T, datagram []byte, as byte) {
		env := new(hearsayv1.Envelope)
		if env.Unmarshal(datagram) != nil {
			return
		}
		c := newCluster(t, 1)
		c.grow(3)
		c.within(joinTime, "the cluster forms", func() bool { return c.allSee(3, StatusUp) })
		source := addressOf(99)
		if mask := as % 4; mask != 0 {
			member := c.nodes[mask-1]
			source = member.at
			env.Sender, env.Generation = member.key, member.nonce
		}
		for _, n := range c.nodes {
			owner := string(n.table.Self().Owner())
			for range 2 {
				n.Handle(c.now, Inbound{Source: source, Network: "udp", Version: 1, Envelope: env})
				c.step(n)
			}
			if n.Stopped() {
				return // encryption protects from attackers who read the traffic
			}
			if string(n.table.Self().Owner()) != owner {
				t.Fatal("somebody else wrote its record")
			}
		}
		c.check()
		c.run(10*time.Second, nil)
		c.check()
		for _, n := range c.nodes {
			if n.table.Digest() != c.nodes[0].table.Digest() {
				t.Fatalf("%s has another root", n.cfg.ID)
			}
		}
	})
}
