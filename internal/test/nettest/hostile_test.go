package nettest

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// send sends datagrams to a node.
func send(t *lab, conn *memnet.PacketConn, to *testNode, datagrams ...[]byte) {
	t.Helper()
	for _, d := range datagrams {
		if _, err := conn.WriteToUDPAddrPort(d, to.LocalAddr()); err != nil {
			t.Fatal(err)
		}
	}
}

// An attacker sends all recorded datagrams again to every node. The datagrams include a
// leave. One node has returned since the leave, and another one has joined.
func TestReplayedLeaveChangesNothing(t *testing.T) {
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, 4)
		leaver := nodes[3]
		leaver.leave(t)
		nodesAgree(t, nodes[:3]...)
		nodes[3] = startUDPNode(t, "n4", leaver.keys, newMiddlebox(t), nodes[:3]...)
		nodes = append(nodes, startUDPNode(t, "n5", leaver.keys, newMiddlebox(t), nodes[:3]...))
		nodesAgree(t, nodes...)

		var all [][]byte
		for _, b := range append([]*testNode{leaver}, nodes...) {
			all = append(all, b.box.recorded()...)
		}
		attacker := listen(t)
		for range 2 {
			t.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
			for _, d := range all {
				for _, b := range nodes {
					send(t, attacker, b, d)
				}
			}
			waitPeriods(4)
		}
		wantNoSuspicion(t, nodes...)
		for _, b := range nodes {
			await(t, "all replays are counted", func() bool { return b.dropped(transport.DropReplayed) >= uint64(len(all)) })
			if got := b.dropped(transport.DropUnauthenticated); got > 0 {
				t.Errorf("%s: %d datagrams of members counted as unauthenticated", b.ID(), got)
			}
		}
		t.Logf("%d datagrams, each sent twice to %d nodes", len(all), len(nodes))
	})
}

// leaveEnvelope returns an envelope that says that b has left the cluster.
func leaveEnvelope(b *testNode) *hearsayv1.Envelope {
	m, _ := b.View().Get(b.ID())
	return &hearsayv1.Envelope{
		Sender: wire.Key(b.ID()), Generation: uint32(b.Generation()), Sequence: 1,
		Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{{
			ID: b.ID(), Generation: uint64(b.Generation()), Incarnation: m.Incarnation, Verdict: hearsayv1.VerdictRemoved,
		}}},
	}
}

// An attacker sends a leave with another node's ID: without a key, with a wrong key, and from
// another cluster. The last part shows that the same leave has an effect with the right key.
func TestForgedLeaveChangesNothing(t *testing.T) {
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, 3)
		victim := nodes[2]
		generation := victim.Generation()
		wrong, err := udp.NewKeyring(udp.NewKey())
		if err != nil {
			t.Fatal(err)
		}
		forge := func(config udp.Config, cluster string) {
			t.Helper()
			config.Conn = listen(t)
			forger, err := config.Open(transport.LocalNode{NodeID: victim.ID(), Cluster: cluster})
			if err != nil {
				t.Fatal(err)
			}
			defer forger.Close()
			for _, b := range nodes {
				if err := forger.Send(transport.Outbound{Target: b.LocalAddr(), Envelope: leaveEnvelope(victim)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		forge(udp.Config{Insecure: true}, clusterName)
		forge(udp.Config{Keys: wrong}, clusterName)
		forge(udp.Config{Keys: victim.keys}, "another cluster")
		wantNoSuspicion(t, nodes...)
		for _, b := range nodes {
			if b.dropped(transport.DropUnauthenticated) != 2 || b.dropped(transport.DropWrongCluster) != 1 {
				t.Errorf("%s has not counted the forged datagrams: %v", b.ID(), b.Stats().Transport.Dropped)
			}
		}
		if got := victim.Generation(); got != generation {
			t.Errorf("a forged leave has changed the generation of the victim from %v to %v", generation, got)
		}

		forge(udp.Config{Keys: victim.keys}, clusterName)
		await(t, "the leave with the right key has an effect", func() bool { return victim.Generation() != generation })
		nodesAgree(t, nodes...)
	})
}

// floodDatagram returns the nth datagram of a flood. recorded are datagrams of members.
func floodDatagram(n int, random *rand.Rand, recorded [][]byte) []byte {
	sample := bytes.Clone(recorded[random.IntN(len(recorded))])
	switch n % 6 {
	case 0: // random bytes
		noise := make([]byte, random.IntN(1500))
		for i := range noise {
			noise[i] = byte(random.Uint32())
		}
		return noise
	case 1: // one byte changed
		sample[random.IntN(len(sample))] ^= byte(1 + random.IntN(255))
	case 2: // truncated
		sample = sample[:random.IntN(len(sample))]
	case 3: // too long
		sample = append(sample, make([]byte, 3000)...)
	case 4: // an unknown session
		sample[6+random.IntN(8)] ^= 1
	case 5: // in plaintext, and malformed
		sample[0] &= 0x0f
		for i := 5; i < len(sample); i++ {
			sample[i] = 0xff
		}
	}
	return sample
}

func TestFloodIsCountedAndHarmless(t *testing.T) {
	testenv.Slow(t)
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, 3)
		sample := nodes[0].box.recorded()
		attacker := listen(t)
		before, dropsBefore := heap(), droppedTotal(nodes[0])
		const count = 30_000
		for n := range count {
			send(t, attacker, nodes[0], floodDatagram(n, t.random, sample))
			paceFlood(n, count)
		}
		synctest.Wait()
		if got := droppedTotal(nodes[0]) - dropsBefore; got != count {
			t.Errorf("%d datagrams were sent, and %d counted as dropped", count, got)
		}
		for _, cause := range []transport.DropCause{transport.DropMalformed, transport.DropOversize, transport.DropUnauthenticated, transport.DropRateLimited} {
			if nodes[0].dropped(cause) == 0 {
				t.Errorf("no datagram was dropped as %v: %v", cause, nodes[0].Stats().Transport.Dropped)
			}
		}
		if after := heap(); after > before+(8<<20) {
			t.Errorf("the heap grew from %d to %d bytes", before, after)
		}
		wantNoSuspicion(t, nodes...)
		t.Logf("dropped by cause: %v", nodes[0].Stats().Transport.Dropped)
	})
}

// paceFlood waits after the nth of count datagrams, so that a flood comes in bursts and lasts for
// detectionTime.
func paceFlood(n, count int) {
	const bursts = 20
	if n%(count/bursts) == 0 {
		time.Sleep(detectionTime / bursts)
	}
}

// droppedTotal returns the number of received datagrams that b has dropped.
func droppedTotal(b *testNode) (sum uint64) {
	for cause, count := range b.Stats().Transport.Dropped {
		if transport.DropCause(cause) != transport.DropSend {
			sum += count
		}
	}
	return sum
}

func heap() uint64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

// newTamper returns a function that duplicates, reorders, truncates and changes datagrams.
func newTamper() tamper {
	var previous []byte
	return func(d []byte) [][]byte {
		flipped := bytes.Clone(d)
		flipped[len(flipped)/2] ^= 0x10
		out := [][]byte{flipped, d[:len(d)-1], d, d}
		if len(previous) > 0 {
			out = append(out, previous)
		}
		previous = d
		return out
	}
}

func TestChangedAndDuplicatedDatagramsAreHarmless(t *testing.T) {
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, 3)
		for _, b := range nodes {
			b.box.setTamper(newTamper())
		}
		late := startUDPNode(t, "late", nodes[0].keys, newMiddlebox(t), nodes...)
		nodes = append(nodes, late)
		wantNoSuspicion(t, nodes...)
		for _, b := range nodes[:3] {
			for _, cause := range []transport.DropCause{transport.DropUnauthenticated, transport.DropReplayed} {
				if b.dropped(cause) == 0 {
					t.Errorf("%s dropped no datagram as %v", b.ID(), cause)
				}
			}
			if got := b.dropped(transport.DropMalformed); got > 0 {
				t.Errorf("%s decoded %d changed datagrams", b.ID(), got)
			}
		}
	})
}

// reflect sends the datagrams to each of three nodes to the two other nodes, for five periods.
// So each datagram returns to its sender and also arrives at a wrong node.
func reflect(t *lab, nodes []*testNode) {
	t.Helper()
	attacker := listen(t)
	for range 5 {
		for i, b := range nodes {
			for _, d := range b.box.recorded() {
				send(t, attacker, nodes[(i+1)%3], d)
				send(t, attacker, nodes[(i+2)%3], d)
			}
		}
		waitPeriods(1)
	}
}

func TestReflectedDatagramsAreHarmless(t *testing.T) {
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, 3)
		reflect(t, nodes)
		wantNoSuspicion(t, nodes...)
		for _, b := range nodes {
			if err := b.Err(); err != nil {
				t.Errorf("%s ended: %v", b.ID(), err)
			}
		}
	})
}

// The key changes twice, on the nodes in random order, while a node joins and leaves
// repeatedly. No member becomes suspect, and no datagram of a member is dropped.
func TestKeyRotationLosesNoDatagram(t *testing.T) {
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, 4)
		first := nodes[0].keys.Primary()
		for range 2 {
			older, newer := nodes[0].keys.Primary(), udp.NewKey()
			for _, step := range []func(*udp.Keyring) error{
				func(k *udp.Keyring) error { _, err := k.Add(newer); return err },
				func(k *udp.Keyring) error { return k.Use(newer.ID()) },
				func(k *udp.Keyring) error { return k.Remove(older) },
			} {
				for _, at := range t.random.Perm(len(nodes)) {
					if err := step(nodes[at].keys); err != nil {
						t.Fatal(err)
					}
					temporary := startUDPNode(t, "temporary", nodes[at].keys, nil, nodes...)
					temporary.leave(t)
				}
			}
		}
		if now := nodes[0].keys.Primary(); now == first {
			t.Fatal("the primary key has not changed")
		}
		wantNoSuspicion(t, nodes...)
		for _, b := range nodes {
			for _, cause := range []transport.DropCause{transport.DropUnauthenticated, transport.DropReplayed, transport.DropMalformed} {
				if got := b.dropped(cause); got > 0 {
					t.Errorf("%s dropped %d datagrams of members as %v", b.ID(), got, cause)
				}
			}
		}
	})
}
