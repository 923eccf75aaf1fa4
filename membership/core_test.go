package membership

import (
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
)

// TestABurstOfEnvelopesLeavesNoMemoryBehind: when the driver has taken them, the
// outbox holds what a step with news needs, and no more.
func TestABurstOfEnvelopesLeavesNoMemoryBehind(t *testing.T) {
	var b outbox
	b.begin()
	for range maxOutbox + 10 {
		b.send(b.open(destination{}))
	}
	if got := len(b.take()); got != maxOutbox || b.dropped != 10 {
		t.Errorf("%d of %d envelopes are taken, %d dropped", got, maxOutbox+10, b.dropped)
	}
	b.begin()
	if cap(b.out) > maxReusedCap || cap(b.drafts) > keptDrafts {
		t.Errorf("the memory of %d envelopes and %d drafts is kept", cap(b.out), cap(b.drafts))
	}
}

// largeState returns changes of about size bytes in fields of different lengths.
func largeState(size int) []state.Change {
	var changes []state.Change
	for i := 0; size > 0; i++ {
		n := min([]int{100, 3000, 40_000}[i%3], size)
		changes = append(changes, field(1, fmt.Sprint(i), strings.Repeat(string(rune('a'+i%26)), n)))
		size -= n
	}
	return changes
}

// maxClaimTraffic is the most that false claims may make each member send per probe interval.
const maxClaimTraffic = 64 << 10

// costlyClaims are false claims about a victim with large state. i counts the claims.
var costlyClaims map[string]func(c *cluster, to, liar, victim *testNode, i uint64)

func init() {
	costlyClaims = map[string]func(c *cluster, to, liar, victim *testNode, i uint64){
		"removals": func(c *cluster, to, liar, victim *testNode, _ uint64) {
			c.hearsay(to, liar, hearsayv1.NodeRecord{ID: victim.cfg.ID, Generation: uint64(victim.Generation()), Verdict: hearsayv1.VerdictRemoved})
		},
		"greater generations": func(c *cluster, to, liar, victim *testNode, _ uint64) {
			rec := victim.table.Self().Record()
			rec.Generation += 1 << 32
			c.hearsay(to, liar, rec)
		},
		"deaths of greater generations": func(c *cluster, to, liar, victim *testNode, _ uint64) {
			c.hearsay(to, liar, hearsayv1.NodeRecord{ID: victim.cfg.ID, Generation: uint64(victim.Generation()) + 1<<32, Verdict: hearsayv1.VerdictDead})
		},
		"exhausted incarnations": func(c *cluster, to, liar, victim *testNode, _ uint64) {
			rec := victim.table.Self().Record()
			rec.Incarnation, rec.Verdict = math.MaxUint32, hearsayv1.VerdictDead
			c.hearsay(to, liar, rec)
		},
		"exhausted versions": func(c *cluster, to, liar, victim *testNode, _ uint64) {
			rec := victim.table.Self().Record()
			rec.Version = math.MaxUint32
			c.hearsay(to, liar, rec)
		},
		"exhausted state versions": func(c *cluster, to, liar, victim *testNode, _ uint64) {
			rec := victim.table.Self().Record()
			rec.StateVersion = math.MaxUint64
			c.hearsay(to, liar, rec)
		},
		"greater state versions": func(c *cluster, to, liar, victim *testNode, i uint64) {
			rec := victim.table.Self().Record()
			rec.StateVersion += 1000
			c.hearsay(to, liar, rec)
		},
		"greater GC versions": func(c *cluster, to, liar, victim *testNode, i uint64) {
			c.claimState(to, liar, victim, state.Delta{GCVersion: victim.OwnState().LatestVersion() + 1000})
		},
		"exhausted GC versions": func(c *cluster, to, liar, victim *testNode, i uint64) {
			c.claimState(to, liar, victim, state.Delta{GCVersion: math.MaxUint64})
		},
		"false fields": func(c *cluster, to, liar, victim *testNode, i uint64) {
			version := victim.OwnState().LatestVersion()
			c.claimState(to, liar, victim, state.Delta{From: version, To: version + 1, LatestVersion: version + 1, Changes: []state.Change{written(field(9, "", "false"), version+1)}})
		},
		"false fields and removals": func(c *cluster, to, liar, victim *testNode, i uint64) {
			costlyClaims["false fields"](c, to, liar, victim, i)
			costlyClaims["removals"](c, to, liar, victim, i)
		},
		"erased state": func(c *cluster, to, liar, victim *testNode, i uint64) {
			version := victim.OwnState().LatestVersion() + 1000
			c.claimState(to, liar, victim, state.Delta{To: version, GCVersion: version})
		},
		"erased state of the last version": func(c *cluster, to, liar, victim *testNode, i uint64) {
			c.claimState(to, liar, victim, state.Delta{To: math.MaxUint64, GCVersion: math.MaxUint64})
		},
	}
}

// Defective members make false claims about another member, ten times a second. The traffic that this
// causes does not depend on the size of the victim's state.
func TestFalseClaimsCauseLittleTraffic(t *testing.T) {
	testenv.Slow(t)
	measureFalseClaims(t, 50_000)
}

func TestFalseClaimsAboutLargeStateCauseLittleTraffic(t *testing.T) {
	testenv.Long(t)
	measureFalseClaims(t, 1<<20, 4<<20)
}

func measureFalseClaims(t *testing.T, sizes ...int) {
	const nodes, periods = 4, 10
	for _, size := range sizes {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			c := formed(t, 3420, nodes, func(cfg *Config) { cfg.StateBudget = 8 << 20 })
			victim := c.nodes[3]
			c.write(victim, largeState(size)...)
			c.stateWithin(transferTime(size), "the state is everywhere")
			for _, name := range slices.Sorted(maps.Keys(costlyClaims)) {
				for _, liars := range []int{1, 2} {
					c.run(2*time.Second, nil)
					sent := -c.sentBytes()
					for i := range uint64(10 * periods) {
						for liar := range liars {
							costlyClaims[name](c, c.nodes[(int(i)+liar)%nodes], c.nodes[liar], victim, i)
						}
						c.run(100*time.Millisecond, nil)
					}
					sent += c.sentBytes()
					perMember := sent / nodes / periods
					t.Logf("%s, %d liars: %d bytes per member and probe interval", name, liars, perMember)
					if perMember > maxClaimTraffic {
						t.Errorf("%s by %d members: %d bytes per member and probe interval", name, liars, perMember)
					}
					c.stateWithin(fetchTime, "the victim's state is everywhere after "+name)
					c.check()
				}
			}
		})
	}
}

// A member that cannot carry the state over receives it again in each new generation. The victim then
// begins fewer generations because of false state versions.
func TestTransfersDelayNewGenerations(t *testing.T) {
	testenv.Slow(t)
	const size, periods = 1 << 20, 20
	c := formed(t, 3421, 4, nil)
	victim, liar, old := c.nodes[3], c.nodes[0], c.nodes[1]
	c.write(victim, largeState(size)...)
	c.stateWithin(transferTime(size), "the state is everywhere")
	for i := range uint64(10 * periods) {
		costlyClaims["greater state versions"](c, c.nodes[2], liar, victim, i)
		from := uint64(0)
		c.spy = func(_ *testNode, out Outbound, _ int) {
			for _, d := range out.Envelope.State {
				if out.Target == old.at && d.Owner == victim.key {
					from = max(from, d.To)
				}
			}
		}
		for range 10 { // requests of a node that has no state
			victim.Handle(c.now, Inbound{Source: old.at, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
				Sender: old.key, Generation: old.nonce, Sequence: 1, SyncRequest: &hearsayv1.SyncRequest{
					States: []hearsayv1.StateRequest{{Owner: victim.key, Generation: uint64(victim.Generation()), From: from}},
				},
			}})
			c.step(victim)
		}
		c.run(100*time.Millisecond, nil)
	}
	if begun, limit := victim.Stats().Generations, uint64(1+periods*replacedBytes/size+1); begun == 0 || begun > limit {
		t.Errorf("%d generations in %d periods, want 1 to %d", begun, periods, limit)
	}
}

// sentBytes returns how much all nodes have sent.
func (c *cluster) sentBytes() int {
	sent := 0
	for _, n := range c.nodes {
		sent += n.bytes
	}
	return sent
}

// ask delivers an envelope to a node and returns the answers.
func (c *cluster) ask(n *testNode, source netip.AddrPort, env hearsayv1.Envelope) []hearsayv1.Envelope {
	n.Outbound()
	n.Handle(c.now, Inbound{Source: source, Network: "udp", Version: 1, Envelope: &env})
	var answers []hearsayv1.Envelope
	for _, out := range n.Outbound() {
		if out.Target == source {
			answers = append(answers, *out.Envelope.Clone())
		}
	}
	return answers
}

// header returns the header of a node's envelopes.
func (n *testNode) header() hearsayv1.Envelope {
	return hearsayv1.Envelope{Sender: n.key, Generation: n.nonce, Digest: n.table.Digest()}
}

func TestAnswerToAnUnprovenAddressIsNoLongerThanTheRequest(t *testing.T) {
	c := formed(t, 82, 5, nil)
	n := c.nodes[0]
	n.updates.broadcast(sendqueue.ID{Subject: c.nodes[1].key}, 0, false) // an update that waits
	stranger := hearsayv1.Envelope{Sender: 99, Generation: 1, Sequence: 5}
	impostor := c.nodes[1].header()
	impostor.Sequence = 5
	for name, ask := range map[string]func(*hearsayv1.Envelope){
		"probe": func(e *hearsayv1.Envelope) { e.Digest, e.Probe = 1, n.key },
		"comparison": func(e *hearsayv1.Envelope) {
			e.BucketFingerprints = &hearsayv1.BucketFingerprints{Salt: 1, Fingerprints: make([]uint32, 64)}
		},
		"record request": func(e *hearsayv1.Envelope) { e.SyncRequest = &hearsayv1.SyncRequest{Keys: []uint64{n.key}} },
		"join":           func(e *hearsayv1.Envelope) { e.Join = &hearsayv1.Join{ID: "x"} },
		"an outdated record": func(e *hearsayv1.Envelope) {
			rec := c.nodes[2].table.Self().Record()
			rec.Generation -= 1 << 31
			e.Delta = &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}}
		},
		"only a header": func(*hearsayv1.Envelope) {},
	} {
		for _, sender := range []hearsayv1.Envelope{stranger, impostor} {
			env := *sender.Clone()
			ask(&env)
			total := 0
			for _, answer := range c.ask(n, addressOf(250), env) {
				total = max(total, answer.Size())
			}
			if total > env.Size() {
				t.Errorf("%s: %d bytes are answered with %d", name, env.Size(), total)
			}
		}
	}
}

func TestTokenProvesAnAddress(t *testing.T) {
	c := formed(t, 83, 4, nil)
	n, elsewhere := c.nodes[0], addressOf(250)
	env := hearsayv1.Envelope{
		Sender: 99, Generation: 1, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), Sequence: 5,
		BucketFingerprints: &hearsayv1.BucketFingerprints{Salt: 1, Fingerprints: make([]uint32, 64)},
	}
	answers := c.ask(n, elsewhere, env)
	if len(answers) != 1 || len(answers[0].Challenge) != tokenBytes || answers[0].Ack != 5 || answers[0].Delta != nil {
		t.Fatalf("answers %+v", answers)
	}
	env.Token = answers[0].Challenge
	records := 0
	for _, answer := range c.ask(n, elsewhere, env) {
		if answer.Delta != nil {
			records += len(answer.Delta.Records)
		}
	}
	if records != 4 {
		t.Fatalf("%d records", records)
	}
	if answers := c.ask(n, addressOf(251), env); len(answers) != 1 || len(answers[0].Challenge) == 0 {
		t.Fatal("the token is valid for another address")
	}
}

// An attacker can forge a source address to direct answers to another host. All answers to one
// datagram together must not be longer than the datagram.
func TestAnswersToADatagramAreTogetherNoLonger(t *testing.T) {
	c := formed(t, 3290, 6, nil)
	n, member := c.nodes[0], c.nodes[2]
	self := n.table.Self()
	stale := member.table.Self().Record()
	stale.Version, stale.Owner = 0, nil
	accusation := hearsayv1.Accusation{
		Subject: member.key, Generation: uint64(self.Generation()) + 1<<32, Accuser: 77, Evidence: hearsayv1.EvidenceNack,
	}
	for _, test := range []struct {
		name string
		env  hearsayv1.Envelope
	}{
		{"a probe from another generation", hearsayv1.Envelope{Sender: member.key, Generation: member.nonce + 1, Sequence: 9, Digest: 4, Probe: n.key}},
		{"a probe from an unknown node", hearsayv1.Envelope{Sender: 99, Generation: 3, Sequence: 9, Digest: 4, Probe: n.key}},
		{"a probe with a newer accusation", hearsayv1.Envelope{Sender: 98, Generation: 3, Sequence: 9, Digest: 4, Probe: n.key, Accusations: []hearsayv1.Accusation{accusation}}},
		{"an outdated record", hearsayv1.Envelope{Sender: 97, Generation: 3, Digest: 4, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{stale}}}},
		{"a record request", hearsayv1.Envelope{Sender: 96, Generation: 3, Sequence: 9, SyncRequest: &hearsayv1.SyncRequest{Keys: []uint64{member.key}}}},
		{"a record request with a newer accusation", hearsayv1.Envelope{Sender: 95, Generation: 3, Sequence: 9, SyncRequest: &hearsayv1.SyncRequest{Keys: []uint64{1}}, Accusations: []hearsayv1.Accusation{accusation}}},
	} {
		c.run(2*time.Second, nil) // each key can be requested once per period
		n.Handle(c.now, Inbound{Source: addressOf(200), Network: "udp", Version: 1, Envelope: &test.env})
		sent := 0
		for _, out := range n.Outbound() {
			if out.Target == addressOf(200) {
				sent += out.Envelope.Size()
			}
		}
		if sent == 0 || sent > test.env.Size() {
			t.Errorf("%s: %d bytes are answered with %d", test.name, test.env.Size(), sent)
		}
	}
}

// An unknown node announces three records. Requests for all of them would be longer than its
// datagram. The node requests the rest from the next member that announces them.
func TestWithheldRequestGoesToAnotherMember(t *testing.T) {
	c := formed(t, 3291, 6, nil)
	n, member := c.nodes[0], c.nodes[2]
	unknown := []uint64{77, 78, 79}
	told := make([]hearsayv1.StateDelta, len(unknown))
	for i, owner := range unknown {
		told[i] = hearsayv1.StateDelta{Owner: owner, Generation: 1, Latest: 1}
	}
	withheld, asked := n.Stats().AnswersWithheld, map[uint64]int{}
	hear := func(env hearsayv1.Envelope, source netip.AddrPort) {
		env.State = told
		n.Handle(c.now, Inbound{Source: source, Network: "udp", Version: 1, Envelope: &env})
		for _, out := range n.Outbound() {
			if out.Envelope.SyncRequest != nil {
				for _, key := range out.Envelope.SyncRequest.Keys {
					asked[key]++
				}
			}
		}
	}
	hear(hearsayv1.Envelope{Sender: 99, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord)}, addressOf(200))
	if len(asked) == 0 || n.Stats().AnswersWithheld == withheld {
		t.Fatalf("requested %v from the unknown node, and withheld no request", asked)
	}
	hear(hearsayv1.Envelope{Sender: member.key, Generation: member.nonce}, member.cfg.Endpoints[0].Address)
	for _, key := range unknown {
		if asked[key] != 1 {
			t.Errorf("record %d was requested %d times", key, asked[key])
		}
	}
}

func TestRecordRequestBytesIsTheMaximum(t *testing.T) {
	c := formed(t, 3292, 2, nil)
	n := c.nodes[0]
	to := destination{address: addressOf(200)}
	d := n.sync.newSyncRequest(to, 1<<63, nil)
	d.envelope.Incarnation, d.envelope.Flags = 1, uint32(hearsayv1.EnvelopeFlagNoRecord)
	if size := d.envelope.Size(); size != recordRequestBytes {
		t.Errorf("a request has %d bytes and counts as %d", size, recordRequestBytes)
	}
}
