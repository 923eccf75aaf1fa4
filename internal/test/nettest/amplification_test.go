package nettest

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// requests returns the kinds of envelopes that can make a node send an answer.
func requests(nodes []*testNode) map[string]*hearsayv1.Envelope {
	victim := nodes[0]
	m, _ := victim.View().Get(victim.ID())
	var keys []uint64
	for _, b := range nodes {
		keys = append(keys, wire.Key(b.ID()))
	}
	noRecord := uint32(hearsayv1.EnvelopeFlagNoRecord)
	old := hearsayv1.NodeRecord{ID: victim.ID(), Generation: 1<<32 | 1, Verdict: hearsayv1.VerdictDead}
	accused := hearsayv1.Accusation{
		Subject: wire.Key(victim.ID()), Generation: uint64(victim.Generation()), Incarnation: m.Incarnation, Accuser: keys[1],
	}
	return map[string]*hearsayv1.Envelope{
		"empty":                {},
		"probe":                {Sequence: 7, Probe: keys[0]},
		"probe, observer":      {Sequence: 7, Probe: keys[0], Flags: noRecord},
		"another digest":       {Digest: 1},
		"bucket fingerprints":  {Sequence: 7, Digest: 1, BucketFingerprints: &hearsayv1.BucketFingerprints{Salt: 1, Fingerprints: []uint32{1}}},
		"buckets, observer":    {Sequence: 7, Digest: 1, Flags: noRecord, BucketFingerprints: &hearsayv1.BucketFingerprints{Salt: 1, Fingerprints: []uint32{1, 2, 3, 4}}},
		"sync request":         {SyncRequest: &hearsayv1.SyncRequest{Keys: keys}},
		"sync, observer":       {Flags: noRecord, SyncRequest: &hearsayv1.SyncRequest{Keys: keys}},
		"record fingerprints":  {RecordFingerprints: &hearsayv1.RecordFingerprints{Salt: 1, Buckets: 1, Covered: []byte{1}}},
		"join":                 {Sequence: 7, Flags: noRecord, Join: &hearsayv1.Join{ID: "x", Nonce: 1}},
		"join, known id":       {Sequence: 7, Flags: noRecord, Join: &hearsayv1.Join{ID: victim.ID(), Nonce: 1}},
		"challenge":            {Sequence: 7, Challenge: make([]byte, 8)},
		"old record":           {Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{old}}},
		"old record, observer": {Flags: noRecord, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{old}}},
		"probe request":        {Sequence: 7, ProbeRequest: &hearsayv1.ProbeRequest{Target: keys[1], Generation: uint64(nodes[1].Generation()), Sequence: 8, TimeoutMicros: 1000}},
		"accusation":           {Accusations: []hearsayv1.Accusation{accused}},
		"probe, old record":    {Sequence: 7, Probe: keys[0], Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{old}}},
	}
}

// In plaintext an attacker can send requests with the source address of a victim. The victim
// must not receive more bytes than the attacker sends, after one request and after several.
func TestAnswersAreNotLargerThanRequests(t *testing.T) {
	inMemory(t, func(t *lab) {
		var nodes []*testNode
		for _, id := range []string{"n1", "n2", "n3", "a node whose ID is much longer than the others"} {
			nodes = append(nodes, startUDPNode(t, id, nil, nil, nodes...))
		}
		nodesAgree(t, nodes...)
		type attempt struct {
			name    string
			request *hearsayv1.Envelope
			source  transport.Transport
		}
		var all []attempt
		for name, request := range requests(nodes) {
			for _, sender := range []string{"unknown", "n2"} {
				for _, count := range []int{1, 10} {
					request := request.Clone()
					request.Sender, request.Generation = wire.Key(sender), 1
					source, err := udp.Config{Conn: listen(t), Insecure: true}.Open(transport.LocalNode{NodeID: "unknown", Cluster: clusterName})
					if err != nil {
						t.Fatal(err)
					}
					defer source.Close()
					for range count {
						if err := source.Send(transport.Outbound{Target: nodes[0].LocalAddr(), Envelope: request}); err != nil {
							t.Fatal(err)
						}
					}
					all = append(all, attempt{name + " as " + sender, request, source})
				}
			}
		}
		time.Sleep(detectionTime) // in this time the requests of the node itself get no answer
		for _, a := range all {
			stats := a.source.Info().Stats
			if a.request.Probe != 0 && stats.Received == 0 {
				t.Errorf("%s: no answer: the test proves nothing", a.name)
			}
			if stats.ReceivedBytes > stats.SentBytes {
				t.Errorf("%s: the answer has %d bytes in %d datagrams, the request %d bytes in %d",
					a.name, stats.ReceivedBytes, stats.Received, stats.SentBytes, stats.Sent)
			}
		}
	})
}
