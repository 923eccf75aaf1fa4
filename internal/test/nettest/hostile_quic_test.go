package nettest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

// An attacker sends all recorded packets again to every node. The packets include
// handshakes and a leave.
func TestReplayedPacketsOfLeaveChangeNothing(t *testing.T) {
	inMemory(t, func(t *lab) {
		s := newQUICCluster(t, 4, nil)
		leaver := s.nodes[3]
		leaver.leave(t)
		nodesAgree(t, s.nodes[:3]...)
		s.nodes[3] = startNode(t, "n4", s.config("n4"), newMiddlebox(t), s.nodes[:3]...)
		nodesAgree(t, s.nodes...)

		var all [][]byte
		for _, b := range append([]*testNode{leaver}, s.nodes...) {
			all = append(all, b.box.recorded()...)
		}
		attacker := listen(t)
		t.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		surplus := func() (sum int64) { // of the received envelopes over the sent ones
			synctest.Wait()
			for _, b := range s.nodes {
				stats := b.Stats().Transport
				sum += int64(stats.Received) - int64(stats.Sent)
			}
			return sum
		}
		waitPeriods(4) // no envelope waits for a connection any more
		before := surplus()
		for _, b := range s.nodes {
			for _, d := range all {
				send(t, attacker, b, d)
			}
		}
		wantNoSuspicion(t, s.nodes...)
		if got := surplus() - before; got > 0 {
			t.Errorf("during the replay, the members received %d envelopes more than they sent", got)
		}
		t.Logf("%d packets, each sent to %d nodes", len(all), len(s.nodes))
	})
}

func TestPacketFloodIsHarmless(t *testing.T) {
	inMemory(t, func(t *lab) { floodWithPackets(t, 2_000) })
}

func TestLargePacketFloodIsHarmless(t *testing.T) {
	testenv.Long(t)
	inMemory(t, func(t *lab) { floodWithPackets(t, 20_000) })
}

func floodWithPackets(t *lab, count int) {
	s := newQUICCluster(t, 3, nil)
	sample := s.nodes[0].box.recorded()
	for _, b := range s.nodes[1:] {
		sample = append(sample, b.box.recorded()...) // for other nodes
	}
	attacker := listen(t)
	before := heap()
	for n := range count {
		send(t, attacker, s.nodes[0], floodPacket(n, t.random, sample))
		paceFlood(n, count)
	}
	wantNoSuspicion(t, s.nodes...)
	if s.nodes[0].dropped(transport.DropMalformed) == 0 {
		t.Errorf("no packet was dropped as malformed: %v", s.nodes[0].Stats().Transport.Dropped)
	}
	await(t, "the memory of incomplete handshakes is released", func() bool { return heap() < before+(8<<20) })
}

// floodPacket returns the nth packet of a flood. recorded are packets of members.
func floodPacket(n int, random *rand.Rand, recorded [][]byte) []byte {
	p := bytes.Clone(recorded[random.IntN(len(recorded))])
	switch n % 5 {
	case 0: // random bytes
		for i := range p {
			p[i] = byte(random.Uint32())
		}
	case 1: // one byte changed
		p[random.IntN(len(p))] ^= byte(1 + random.IntN(255))
	case 2: // truncated
		p = p[:random.IntN(len(p))]
	case 3: // the first packet of a handshake, with a new connection ID
		p = append(p, make([]byte, max(0, 1200-len(p)))...)
		p[0] = 0xc0 | p[0]&0x0f
		copy(p[1:], []byte{0, 0, 0, 1, 8})
		for i := 6; i < 14; i++ {
			p[i] = byte(random.Uint32())
		}
	case 4: // unchanged
	}
	return p
}

func TestSilentConnectionsDisplaceNoMember(t *testing.T) {
	testenv.Slow(t)
	inMemory(t, func(t *lab) { openSilentConnections(t, 60, 20) })
}

func TestManySilentConnectionsDisplaceNoMember(t *testing.T) {
	testenv.Long(t)
	inMemory(t, func(t *lab) { openSilentConnections(t, 1000, 100) })
}

// An attacker with valid certificates opens connections and sends nothing. The node
// keeps at most MaxConnections of them, and its members still reach it.
func openSilentConnections(t *lab, count, limit int) {
	s := newQUICCluster(t, 3, func(c *quic.Config) { c.MaxConnections = limit })
	var pending sync.WaitGroup
	next := make(chan int)
	var mu sync.Mutex
	var open []*quicgo.Conn
	for range 8 {
		d := newQUICClient(t)
		pending.Go(func() {
			for i := range next {
				pair, err := s.ca.Issue(fmt.Sprintf("silent-%d", i), devca.Options{})
				if err != nil {
					t.Error(err)
					return
				}
				conn, err := d.dial(s.nodes[0].LocalAddr(), s.tlsConfig(pair))
				if err != nil {
					continue // the node may refuse it
				}
				mu.Lock()
				open = append(open, conn)
				mu.Unlock()
			}
		})
	}
	for i := range count {
		next <- i
		paceFlood(i, count)
	}
	close(next)
	pending.Wait()
	wantNoSuspicion(t, s.nodes...)
	alive := 0
	for _, conn := range open {
		if conn.Context().Err() == nil {
			alive++
		}
	}
	if alive == 0 || alive > limit {
		t.Errorf("%d of %d silent connections are open, want 1 to %d", alive, len(open), limit)
	}
	t.Logf("%d connections opened, %d still open", len(open), alive)
}

// An attacker sends a leave with another node's ID, with each kind of wrong certificate.
func TestLeaveWithWrongCertificateChangesNothing(t *testing.T) {
	inMemory(t, func(t *lab) {
		s := newQUICCluster(t, 3, nil)
		victim := s.nodes[2]
		forged := leaveEnvelope(victim).AppendTo(nil)
		expired := devca.Options{NotBefore: time.Now().Add(-2 * time.Hour), Validity: time.Hour}
		otherCluster := newAuthority(t, "another cluster")
		for _, test := range []struct {
			name  string
			pairs []devca.Pair
		}{
			{"no certificate", nil},
			{"of another authority", []devca.Pair{issue(t, newAuthority(t, clusterName), victim.ID(), devca.Options{})}},
			{"self-signed", []devca.Pair{newAuthority(t, clusterName).Pair}},
			{"expired", []devca.Pair{issue(t, s.ca, victim.ID(), expired)}},
			{"of another cluster", []devca.Pair{issue(t, otherCluster, victim.ID(), devca.Options{})}},
			{"of another node", []devca.Pair{issue(t, s.ca, "hostile", devca.Options{})}},
		} {
			for _, b := range s.nodes {
				before := b.dropped(transport.DropUnauthenticated)
				conn, err := newQUICClient(t).dial(b.LocalAddr(), s.tlsConfig(test.pairs...))
				if err == nil {
					err = conn.SendDatagram(forged)
				}
				t.Logf("%s, to %s: %v", test.name, b.ID(), err)
				await(t, test.name+" is counted", func() bool { return b.dropped(transport.DropUnauthenticated) > before })
			}
		}
		wantNoSuspicion(t, s.nodes...)
		if got := victim.Stats().Membership.Generations; got > 0 {
			t.Errorf("the victim has begun %d further generations", got)
		}
	})
}

// An authority is replaced. The node closes a connection with a certificate of the old
// authority, and refuses new ones.
func TestReplacedAuthorityIsNoLongerTrusted(t *testing.T) {
	testenv.Slow(t)
	inMemory(t, func(t *lab) {
		s := newQUICCluster(t, 3, nil)
		before := s.ca
		intruder := issue(t, before, "intruder", devca.Options{})
		conn, err := newQUICClient(t).dial(s.nodes[0].LocalAddr(), s.tlsConfig(intruder))
		if err != nil {
			t.Fatal(err)
		}
		// These are the steps of docs/operate/keys.md: trust both authorities, replace all
		// certificates, trust only the new authority.
		next := newAuthority(t, clusterName)
		s.trust(before, next)
		s.awaitReload()
		s.ca = next
		for _, b := range s.nodes {
			if err := issue(t, next, b.ID(), devca.Options{}).Write(s.dir, true); err != nil {
				t.Fatal(err)
			}
		}
		s.awaitReload()
		s.trust(next)
		s.awaitReload()
		select {
		case <-conn.Context().Done():
		case <-time.After(timeout):
			t.Error("a connection with a certificate of the old authority is still open")
		}
		old := s.tlsConfig(intruder)
		old.RootCAs.AddCert(next.Pair.Certificate)
		refused := s.nodes[0].dropped(transport.DropUnauthenticated)
		if conn, err := newQUICClient(t).dial(s.nodes[0].LocalAddr(), old); err == nil {
			<-conn.Context().Done()
		}
		await(t, "the refusal is counted", func() bool { return s.nodes[0].dropped(transport.DropUnauthenticated) > refused })
		wantNoSuspicion(t, s.nodes...)
	})
}

// awaitReload waits until the nodes have reloaded their certificate files. Meanwhile a node
// joins and leaves repeatedly.
func (s *quicCluster) awaitReload() {
	s.t.Helper()
	deadline := time.Now().Add(2 * time.Second) // more than ReloadInterval
	for time.Now().Before(deadline) {
		temporary := startNode(s.t, "temporary", s.config("temporary"), nil, s.nodes...)
		temporary.leave(s.t)
		waitPeriods(1)
	}
	nodesAgree(s.t, s.nodes...)
}

func TestChangedAndDuplicatedPacketsAreHarmless(t *testing.T) {
	inMemory(t, func(t *lab) {
		s := newQUICCluster(t, 3, nil)
		for _, b := range s.nodes {
			b.box.setTamper(newTamper())
		}
		nodes := append(s.nodes, startNode(t, "late", s.config("late"), newMiddlebox(t), s.nodes...))
		wantNoSuspicion(t, nodes...)
	})
}

func TestReflectedPacketsAreHarmless(t *testing.T) {
	inMemory(t, func(t *lab) {
		s := newQUICCluster(t, 3, nil)
		reflect(t, s.nodes)
		wantNoSuspicion(t, s.nodes...)
	})
}
