package transporttest

import (
	"fmt"
	"math/rand/v2"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Cluster is the cluster of the nodes that LocalNode returns.
const Cluster = "transporttest"

// LocalNode returns a node with the given ID in Cluster, with the wire versions
// of this build.
func LocalNode(id string) transport.LocalNode {
	return transport.LocalNode{NodeID: id, Cluster: Cluster}.WithDefaults()
}

// ProbeEnvelope returns an envelope with a header and a probe, the most
// frequent envelope in an idle cluster. Tests can use sequence as they like.
func ProbeEnvelope(sender string, sequence uint32) *hearsayv1.Envelope {
	return &hearsayv1.Envelope{
		Sender: wire.Key(sender), Generation: 1, Incarnation: 2, Sequence: sequence,
		Digest: 0x0123456789abcdef, Probe: 7,
	}
}

// EnvelopeOfSize returns an envelope whose encoded size is size bytes, or
// slightly less if no envelope has exactly this size. size must be at least the
// size of the header; 128 is always enough.
func EnvelopeOfSize(sender string, size int) *hearsayv1.Envelope {
	e := ProbeEnvelope(sender, 1)
	e.Join = &hearsayv1.Join{ID: sender, Padding: make([]byte, size)}
	for i := range e.Join.Padding {
		e.Join.Padding[i] = byte(i)
	}
	for excess := e.Size() - size; excess > 0; excess = e.Size() - size {
		if excess > len(e.Join.Padding) {
			panic(fmt.Sprintf("BUG: transporttest: %d bytes are too few for an envelope", size))
		}
		// Each byte of padding takes at least one byte of the envelope.
		e.Join.Padding = e.Join.Padding[:len(e.Join.Padding)-max(1, excess/2)]
	}
	// Length prefixes grow too, so padding alone does not reach all sizes.
	for missing := size - e.Size(); missing > 0; missing-- {
		e.Token = make([]byte, missing)
		if e.Size() <= size {
			return e
		}
	}
	e.Token = nil
	return e
}

// RandomEnvelope returns a valid envelope with random parts and at most size
// bytes. size must be at least 128.
func RandomEnvelope(rng *rand.Rand, sender string, size int) *hearsayv1.Envelope {
	e := &hearsayv1.Envelope{
		Sender: wire.Key(sender), Generation: rng.Uint32(), Incarnation: rng.Uint32N(10),
		Sequence: rng.Uint32(), Digest: rng.Uint64(), Flags: rng.Uint32N(2),
	}
	for range rng.IntN(8) {
		smaller := e.Clone()
		addPart(rng, e)
		if e.Size() > size {
			return smaller
		}
	}
	return e
}

// addPart adds a random part to e.
func addPart(rng *rand.Rand, e *hearsayv1.Envelope) {
	switch rng.IntN(13) {
	case 0:
		e.Probe = rng.Uint64()
	case 1:
		e.Ack = rng.Uint32()
	case 2:
		e.Delta = &hearsayv1.MembershipDelta{From: rng.Uint64N(9), To: rng.Uint64N(99)}
		for range rng.IntN(8) {
			e.Delta.Records = append(e.Delta.Records, randomRecord(rng))
		}
	case 3:
		e.Accusations = append(e.Accusations, hearsayv1.Accusation{
			Subject: rng.Uint64(), Generation: rng.Uint64(), Incarnation: rng.Uint32N(9),
			Accuser: rng.Uint64(), Evidence: hearsayv1.EvidenceNack,
		})
	case 4:
		e.ProbeRequest = &hearsayv1.ProbeRequest{Target: rng.Uint64(), Sequence: rng.Uint32(), TimeoutMicros: rng.Uint32N(1e6)}
	case 5:
		e.ProbeReply = &hearsayv1.ProbeReply{Target: rng.Uint64(), Sequence: rng.Uint32(), Result: hearsayv1.ProbeResultAck}
	case 6:
		e.BucketFingerprints = &hearsayv1.BucketFingerprints{Salt: rng.Uint64() | 1, Fingerprints: randomTags(rng, 1<<rng.IntN(6))}
	case 7:
		e.RecordFingerprints = &hearsayv1.RecordFingerprints{Salt: rng.Uint64() | 1, Buckets: 8, Covered: randomBytes(rng, 1), Fingerprints: randomTags(rng, rng.IntN(16))}
	case 8:
		e.SyncRequest = &hearsayv1.SyncRequest{Keys: []uint64{rng.Uint64(), rng.Uint64()}, Salt: rng.Uint64(), Fingerprints: randomTags(rng, rng.IntN(8))}
	case 9:
		e.Join = &hearsayv1.Join{ID: randomName(rng), Nonce: rng.Uint32(), Padding: randomBytes(rng, rng.IntN(100))}
	case 10:
		e.Challenge, e.Token = randomBytes(rng, 8), randomBytes(rng, 8)
	case 11:
		e.State = append(e.State, hearsayv1.StateDelta{
			Owner: rng.Uint64(), Generation: rng.Uint64(), Type: rng.Uint32N(9), From: rng.Uint64N(9), To: rng.Uint64N(99),
		})
	case 12:
		e.App = append(e.App, hearsayv1.AppMessage{Channel: rng.Uint32N(9), Payload: randomBytes(rng, rng.IntN(200))})
	}
}

func randomRecord(rng *rand.Rand) hearsayv1.NodeRecord {
	return hearsayv1.NodeRecord{
		ID: randomName(rng), Generation: rng.Uint64(), Incarnation: rng.Uint32N(9),
		Verdict: hearsayv1.VerdictDead, Version: rng.Uint32N(99), Owner: randomBytes(rng, 20+rng.IntN(40)),
	}
}

func randomName(rng *rand.Rand) string { return fmt.Sprintf("node-%08x", rng.Uint32()) }

func randomBytes(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

func randomTags(rng *rand.Rand, n int) []uint32 {
	tags := make([]uint32, n)
	for i := range tags {
		tags[i] = rng.Uint32()
	}
	return tags
}
