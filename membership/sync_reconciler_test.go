package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestSuspectReceivesItsAccusationsFirst(t *testing.T) {
	c := formed(t, 91, 5, nil)
	n, accused, other := c.nodes[0], c.nodes[1], c.nodes[2]
	n.detector.accuse(n.table.Lookup(accused.key), hearsayv1.EvidenceNack)
	n.Outbound()
	for i := range 3 { // updates that would fill the envelope
		n.updates.broadcast(sendqueue.ID{Subject: c.nodes[2+i].key}, 0, false)
	}
	probe := func(from *testNode) hearsayv1.Envelope {
		env := from.header()
		env.Probe, env.Sequence = n.key, 7
		answers := c.ask(n, from.at, env)
		if len(answers) != 1 {
			t.Fatalf("answers %+v", answers)
		}
		return answers[0]
	}
	if ack := probe(accused); len(ack.Accusations) == 0 || ack.Accusations[0].Subject != accused.key {
		t.Fatalf("the accused is told %+v", ack)
	}
	if _, err := n.table.MergeVerdict(c.now, n.table.Lookup(accused.key).Subject(), hearsayv1.VerdictDead); err != nil {
		t.Fatal(err)
	}
	if ack := probe(accused); ack.Delta == nil || ack.Delta.Records[0].ID != accused.cfg.ID || ack.Delta.Records[0].Verdict != hearsayv1.VerdictDead {
		t.Fatalf("the condemned is told %+v", ack)
	}
	n.detector.accuse(n.table.Lookup(other.key), hearsayv1.EvidenceNack)
	if ack := probe(c.nodes[3]); len(ack.Accusations) == 0 {
		t.Fatalf("the others are not told at all: %+v", ack)
	}
}

func TestAnswersAreBounded(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 92)
	c.grow(100)
	c.within(massStartTime, "all Up", func() bool { return c.allSee(100, StatusUp) })
	n, asker := c.nodes[0], c.nodes[1]
	sum := asker.header()
	sum.Sequence, sum.BucketFingerprints = 5, &hearsayv1.BucketFingerprints{Salt: 7, Fingerprints: make([]uint32, 256)}
	answers := c.ask(n, asker.at, sum)
	records := 0
	for _, answer := range answers {
		if answer.Size() > defaultBudget || answer.Ack != 5 {
			t.Fatalf("%d bytes, ack %d", answer.Size(), answer.Ack)
		}
		records += len(answer.Delta.Records)
	}
	if len(answers) != 4 || records < 40 {
		t.Fatalf("%d records in %d datagrams", records, len(answers))
	}
	want := asker.header()
	want.Sequence, want.SyncRequest = 6, &hearsayv1.SyncRequest{}
	for _, node := range c.nodes {
		want.SyncRequest.Keys = append(want.SyncRequest.Keys, node.key)
	}
	if answers := c.ask(n, asker.at, want); len(answers) != 4 {
		t.Fatalf("a Want is answered with %d datagrams", len(answers))
	}
}

func TestLargerEnvelopesCarryLargerAnswers(t *testing.T) {
	c := newCluster(t, 93)
	c.configure = func(cfg *Config) { cfg.MaxEnvelopeBytes = 1 << 20 }
	c.grow(1)
	n := c.nodes[0]
	for i := range 300 {
		rec := n.table.Self().Record()
		rec.ID = addressOf(i).String()
		if _, _, err := n.table.Merge(c.now, &rec); err != nil {
			t.Fatal(err)
		}
	}
	env := hearsayv1.Envelope{
		Sender: 9, Generation: 1, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), Sequence: 5,
		BucketFingerprints: &hearsayv1.BucketFingerprints{Salt: 7, Fingerprints: make([]uint32, 256)},
	}
	env.Token = c.ask(n, addressOf(250), env)[0].Challenge
	records := 0
	for _, answer := range c.ask(n, addressOf(250), env) {
		if answer.Size() > maxBulkBytes {
			t.Fatalf("%d bytes", answer.Size())
		}
		records += len(answer.Delta.Records)
	}
	if records != 301 {
		t.Fatalf("%d records", records)
	}
}

func TestRequestedRecordsAreNotPassedOn(t *testing.T) {
	c := formed(t, 94, 40, nil)
	late := c.start(c.config(60), addressOf(3))
	most := 0
	c.within(exchangeTime, "joined", func() bool {
		most = max(most, late.updates.records.Len())
		return late.Joined()
	})
	if most > 2 {
		t.Fatalf("the joiner has %d rumours to tell", most)
	}
	if late.table.LiveCount() != 41 {
		t.Fatalf("it knows %d", late.table.LiveCount())
	}
}

func TestVerifiedIdentityMustMatchTheSender(t *testing.T) {
	c := formed(t, 95, 3, nil)
	n, other := c.nodes[0], c.nodes[1]
	env := other.header()
	for identity, refused := range map[string]uint64{other.cfg.ID: 0, "node-002": 1, "nobody": 1, "": 0} {
		before := n.Stats().EnvelopesRefused
		n.Handle(c.now, Inbound{Source: other.at, Network: "udp", Identity: identity, Version: 1, Envelope: &env})
		if got := n.Stats().EnvelopesRefused - before; got != refused {
			t.Errorf("identity %q: %d refused, want %d", identity, got, refused)
		}
	}
	stranger := hearsayv1.Envelope{Sender: 4, Generation: 1}
	n.Handle(c.now, Inbound{Source: other.at, Network: "udp", Identity: "new", Version: 1, Envelope: &stranger})
	nobody := hearsayv1.Envelope{Generation: 1}
	n.Handle(c.now, Inbound{Source: other.at, Network: "udp", Version: 1, Envelope: &nobody})
	if got := n.Stats().EnvelopesRefused; got != 4 {
		t.Errorf("%d refused in all", got)
	}
}

func TestAccusationOfANewerRecordRequestsTheRecord(t *testing.T) {
	c := formed(t, 96, 3, nil)
	n, teller, subject := c.nodes[0], c.nodes[1], c.nodes[2]
	env := teller.header()
	env.Accusations = []hearsayv1.Accusation{{
		Subject: subject.key, Generation: uint64(subject.Generation()), Incarnation: 5, Accuser: teller.key, Evidence: hearsayv1.EvidenceNack,
	}}
	answers := c.ask(n, teller.at, env)
	if len(answers) != 1 || answers[0].SyncRequest == nil || answers[0].SyncRequest.Keys[0] != subject.key {
		t.Fatalf("answers %+v", answers)
	}
	if answers := c.ask(n, teller.at, env); len(answers) != 0 {
		t.Fatal("asked twice in one period")
	}
}

// snapshotOf returns the records of n nodes of which the first few are of the
// version given.
func snapshotOf(t testing.TB, c *cluster, n, few int, version uint32) *Snapshot {
	t.Helper()
	members := make([]hearsayv1.NodeRecord, n)
	for i := range members {
		cfg := c.config(i).withDefaults()
		raw, err := records.EncodeOwner(cfg.ID, ownerPartOf(&cfg, hearsayv1.NodeStatusUp))
		if err != nil {
			t.Fatal(err)
		}
		members[i] = hearsayv1.NodeRecord{ID: cfg.ID, Generation: uint64(records.NewGeneration(1, uint32(i+1))), Version: 7, Owner: raw}
		if i < few {
			members[i].Version = version
		}
	}
	s, err := NewSnapshot("test", members)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// import starts a node in the middle of its life.
func (c *cluster) imported(cfg Config, s *Snapshot) *testNode {
	c.t.Helper()
	coordinator, err := New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	n := &testNode{Coordinator: coordinator, cfg: cfg, at: cfg.Endpoints[0].Address}
	c.nodes = append(c.nodes, n)
	if err := n.Import(c.now, s); err != nil {
		c.t.Fatal(err)
	}
	c.step(n)
	return n
}

// A node that missed a few updates gets them in two round trips, and all that is
// sent besides probes and acks is one Sum, a few tags, and the records.
func TestOutdatedTableIsRepairedCheaply(t *testing.T) {
	testenv.Long(t)
	const n = 1000
	for _, test := range []struct{ behind, most int }{{1, 1400}, {10, 2600}} {
		t.Run(fmt.Sprint(test.behind, " behind"), func(t *testing.T) {
			c := newCluster(t, uint64(test.behind))
			current, outdated := snapshotOf(t, c, n, 0, 0), snapshotOf(t, c, n, test.behind, 6)
			for i := range n - 1 {
				c.imported(c.config(i), current)
			}
			late := c.imported(c.config(n-1), outdated)
			bytes, first, kinds := 0, Never, ""
			c.spy = func(_ *testNode, out Outbound, size int) {
				env := out.Envelope
				if env.BucketFingerprints == nil && env.RecordFingerprints == nil && env.SyncRequest == nil && env.Delta == nil {
					return
				}
				kind := "records"
				switch {
				case env.BucketFingerprints != nil:
					kind, first = "sum", min(first, c.now)
				case env.RecordFingerprints != nil:
					kind = "tags"
				case env.SyncRequest != nil:
					kind = "want"
				}
				bytes += size
				kinds += fmt.Sprintf(" %s %d", kind, size)
			}
			root := c.nodes[0].table.Digest()
			c.within(2*period+exchangeTime, "mended", func() bool { return late.table.Digest() == root })
			took := c.now.Sub(first)
			c.run(5*time.Second, nil)
			t.Logf("%d bytes in %v:%s", bytes, took, kinds)
			if bytes > test.most || took > 4*2*c.latency {
				t.Errorf("%d bytes of at most %d, and %v", bytes, test.most, took)
			}
		})
	}
}

// stateOf returns an envelope about the state of count unknown members. It is long
// enough for all requests that follow from it.
func stateOf(env hearsayv1.Envelope, from uint64, count int) hearsayv1.Envelope {
	for i := range count {
		for range 3 {
			env.State = append(env.State, hearsayv1.StateDelta{Owner: from + uint64(i), Generation: 1, Latest: 1})
		}
	}
	return env
}

// requestedFrom returns the number of keys that a node requests after an envelope.
func requestedFrom(c *cluster, n *testNode, env hearsayv1.Envelope, source netip.AddrPort) (count int) {
	n.Handle(c.now, Inbound{Source: source, Network: "udp", Version: 1, Envelope: &env})
	for _, out := range n.Outbound() {
		if out.Envelope.SyncRequest != nil {
			count += len(out.Envelope.SyncRequest.Keys)
		}
	}
	return count
}

// Senders that are no members can name any number of keys. A bounded number is
// requested from them, and less from each address. Members are still asked.
func TestOtherSendersLeaveRoomForRequestsToMembers(t *testing.T) {
	const perEnvelope = 4
	c := formed(t, 3295, 6, nil)
	n, member := c.nodes[0], c.nodes[2]
	c.run(c.nodes[0].cfg.ProbeInterval, func() bool { return len(n.sync.requested.ofMembers)+len(n.sync.requested.ofOthers) == 0 })
	key := uint64(1 << 40)
	stranger := hearsayv1.Envelope{Sender: 99, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord)}
	flood := func(source netip.AddrPort) (asked int) {
		for range 2 * maxRequested / perEnvelope {
			key += 100
			asked += requestedFrom(c, n, stateOf(stranger, key, perEnvelope), source)
		}
		return asked
	}
	for host := range 3 * maxRequested / maxRequestedAt {
		want := maxRequestedAt
		if host >= maxRequested/maxRequestedAt {
			want = 0
		}
		source := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(host)}), uint16(host))
		if got := flood(source); got != want {
			t.Errorf("stranger %d is asked for %d keys, want %d", host, got, want)
		}
	}
	asked := 0
	for range 2 * maxRequested / perEnvelope {
		key += 100
		asked += requestedFrom(c, n, stateOf(hearsayv1.Envelope{Sender: member.key, Generation: member.nonce}, key, perEnvelope), member.at)
	}
	if asked != maxRequested {
		t.Errorf("a member is asked for %d keys, want %d", asked, maxRequested)
	}
	c.run(2*time.Second, nil)
	if got := flood(addressOf(200)); got == 0 {
		t.Error("in the next period nobody is asked")
	}
}
