package membership

import (
	"fmt"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// member returns the node of a key.
func (c *cluster) member(key uint64) *testNode {
	for _, n := range c.nodes {
		if n.key == key {
			return n
		}
	}
	return nil
}

// probing returns a node with a pending probe of a subject, which it also probes as a helper.
func probing(t *testing.T, seed uint64) (c *cluster, n, subject *testNode) {
	c = formed(t, seed, 4, nil)
	n = c.nodes[0]
	c.within(nextProbeTime, "a probe is pending", func() bool { return len(n.prober.probes) == 1 })
	subject = c.member(n.prober.probes[0].Subject.Key)
	c.ask(n, c.nodes[1].at, requestFor(c.nodes[1], subject.key))
	if len(n.prober.relayed) != 1 {
		t.Fatal("the node ignores the probe request")
	}
	return c, n, subject
}

// requestFor returns a request for an indirect probe.
func requestFor(requester *testNode, subject uint64) hearsayv1.Envelope {
	env := requester.header()
	env.ProbeRequest = &hearsayv1.ProbeRequest{Target: subject, Sequence: 55, TimeoutMicros: 50_000}
	return env
}

func TestProbeForAnotherNodeIsAcked(t *testing.T) {
	c := formed(t, 81, 3, nil)
	n, asker := c.nodes[0], c.nodes[1]
	for _, target := range []uint64{n.key, wire.Key("another node")} {
		env := asker.header()
		env.Probe, env.Sequence = target, 77
		answers := c.ask(n, asker.at, env)
		if len(answers) != 1 || answers[0].Ack != 77 || answers[0].Sender != n.key || answers[0].Generation != n.nonce {
			t.Fatalf("answers %+v", answers)
		}
	}
	env := asker.header()
	env.Probe = n.key
	if answers := c.ask(n, asker.at, env); len(answers) != 0 {
		t.Fatalf("a probe without a sequence is answered: %+v", answers)
	}
}

func TestHelperRepliesForKnownMembers(t *testing.T) {
	c := formed(t, 84, 4, nil)
	helper, requester, subject := c.nodes[0], c.nodes[1], c.nodes[2]
	answers := c.ask(helper, requester.at, requestFor(requester, helper.key))
	if len(answers) != 1 || answers[0].ProbeReply.Result != hearsayv1.ProbeResultAck {
		t.Fatalf("request about the helper itself: %+v", answers)
	}
	c.ask(helper, requester.at, requestFor(requester, wire.Key("unknown")))
	if len(helper.prober.relayed) != 0 {
		t.Fatal("the helper probes an unknown node")
	}
	request := requestFor(requester, subject.key)
	request.Generation++
	c.ask(helper, requester.at, request)
	if len(helper.prober.relayed) != 0 {
		t.Fatal("the helper accepts a request from another generation")
	}

	var reply *hearsayv1.ProbeReply
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if r := out.Envelope.ProbeReply; r != nil && r.Sequence == 55 { // the others probe, too
			reply = out.Envelope.ProbeReply.Clone()
		}
	}
	relay := func() time.Duration {
		reply = nil
		request := requestFor(requester, subject.key)
		helper.Handle(c.now, Inbound{Source: requester.at, Network: "udp", Version: 1, Envelope: &request})
		c.step(helper)
		return c.within(answerPatience, "the helper replies", func() bool { return reply != nil })
	}
	if relay(); reply.Result != hearsayv1.ProbeResultAck || reply.Generation != subject.nonce || reply.Sequence != 55 {
		t.Fatalf("live member: %+v", reply)
	}
	c.crash(subject)
	if took := relay(); reply.Result != hearsayv1.ProbeResultNack || took != 50*time.Millisecond {
		t.Fatalf("crashed member: %+v after %v", reply, took)
	}
}

// A helper that misses its deadline may have missed the ack, too. Its nack would be wrong.
func TestHelperSendsNoNackAfterAMissedDeadline(t *testing.T) {
	for late, want := range map[time.Duration]int{minVoidLateness: 1, minVoidLateness + 1: 0} {
		c := formed(t, 446, 3, nil)
		helper, requester, subject := c.nodes[0], c.nodes[1], c.nodes[2]
		c.ask(helper, requester.at, requestFor(requester, subject.key))
		helper.Tick(helper.prober.relayed[0].deadline.Add(late), time.Time{})
		nacks := 0
		for _, out := range helper.Outbound() {
			if out.Envelope.ProbeReply != nil {
				nacks++
			}
		}
		if nacks != want {
			t.Errorf("%v after the deadline: %d nacks, want %d", late, nacks, want)
		}
	}
}

// After a split, most members are unreachable. The member that answered last is the best helper.
func TestLastAnswererIsAHelper(t *testing.T) {
	for i := 2; i < 12; i++ {
		c := formed(t, 447, 12, nil)
		n, victim, answerer := c.nodes[0], c.nodes[1], c.nodes[i]
		c.crash(victim)
		n.prober.probes = nil
		n.begin(c.now)
		n.detector.probe(n.livePeer(victim.key))
		n.prober.lastAnswerer = answerer.key
		n.Tick(n.prober.probes[0].deadline, time.Time{})
		if helpers := n.prober.probes[0].helpers; len(helpers) != 3 || helpers[0] != answerer.key {
			t.Errorf("helpers %x, want %x first", helpers, answerer.key)
		}
	}
}

func TestAckCountsOnlyFromTheProbedMember(t *testing.T) {
	for name, crashed := range map[string]bool{"shown to another": false, "another is there": true} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 85, 4, nil)
			n := c.nodes[0]
			c.within(nextProbeTime, "a probe is pending", func() bool { return len(n.prober.probes) == 1 })
			f := n.prober.probes[0]
			var subject, other *testNode
			for _, node := range c.nodes[1:] {
				if node.key == f.Subject.Key {
					subject = node
				} else {
					other = node
				}
			}
			subject.down = crashed
			forged := other.header()
			forged.Ack = f.attempts[0].sequence + 1
			c.ask(n, other.at, forged)
			if n.prober.probes[0].HasHardEvidence != hearsayv1.EvidenceUnspecified {
				t.Fatal("a sequence that was never sent is evidence")
			}
			stray := other.header()
			stray.Ack = f.attempts[0].sequence
			c.ask(n, subject.at, stray)
			c.within(failedProbeTime, "the probe ends", func() bool {
				return len(n.prober.probes) == 0 || n.prober.probes[0].Subject.Key != subject.key
			})
			want := hearsayv1.EvidenceUnspecified
			if crashed {
				want = hearsayv1.EvidenceWrongIdentity
			}
			if got, _ := n.table.Lookup(subject.key).Accusation(n.key); got.Evidence != want {
				t.Errorf("accused with %v, want %v", got.Evidence, want)
			}
		})
	}
}

func TestClosedPortIsEvidence(t *testing.T) {
	for notice, want := range map[Notice]hearsayv1.Evidence{
		NoticeUnreachable:   hearsayv1.EvidenceUnreachable,
		NoticeWrongIdentity: hearsayv1.EvidenceWrongIdentity,
	} {
		c := formed(t, 86, 2, nil)
		n, subject := c.nodes[0], c.nodes[1]
		c.crash(subject)
		c.within(nextProbeTime, "a probe is pending", func() bool { return len(n.prober.probes) == 1 })
		deadline := n.prober.probes[0].deadline
		n.Handle(c.now, Inbound{Source: subject.at, Network: "udp", Notice: notice})
		if f := n.prober.probes[0]; f.HasHardEvidence != want || f.deadline >= deadline {
			t.Errorf("notice %d: evidence %v, deadline %v earlier", notice, f.HasHardEvidence, deadline.Sub(f.deadline))
		}
		if n.Stats().NoticesHandled != 1 {
			t.Error("the notice is not counted")
		}
	}
}

func TestProberListsAreBounded(t *testing.T) {
	c := formed(t, 443, 2, nil)
	n, requester := c.nodes[0], c.nodes[1]
	var silent []uint64
	for i := range 2 * maxRelayedProbes {
		rec := recordOf(fmt.Sprint("silent-", i), byte(i))
		e, _, err := n.table.Merge(c.now, &rec)
		if err != nil {
			t.Fatal(err)
		}
		silent = append(silent, e.Key())
	}
	for range 2 {
		for _, subject := range silent {
			n.detector.probe(n.livePeer(subject))
			c.ask(n, requester.at, requestFor(requester, subject))
		}
		p := &n.prober
		if len(p.probes) != maxPendingProbes || len(p.relayed) != maxRelayedProbes || len(p.expired) > maxExpiredAttempts {
			t.Fatalf("%d pending probes, %d relayed probes, %d expired attempts", len(p.probes), len(p.relayed), len(p.expired))
		}
		for len(p.probes) > 0 {
			p.drop(0)
		}
	}
}

func TestUnsentProbesAreVoid(t *testing.T) {
	c, n, subject := probing(t, 444)
	voided := n.Stats().ProbesVoided
	n.Handle(c.now, Inbound{Source: addressOf(99), Network: "udp", Notice: NoticeExpired})
	if len(n.prober.probes) != 1 || len(n.prober.relayed) != 1 {
		t.Fatal("a notice about another address voids a probe")
	}
	n.Handle(c.now, Inbound{Source: subject.at, Network: "udp", Notice: NoticeExpired})
	if len(n.prober.probes)+len(n.prober.relayed) != 0 || n.Stats().ProbesVoided != voided+1 {
		t.Fatalf("%d pending probes, %d relayed probes", len(n.prober.probes), len(n.prober.relayed))
	}
}

func TestRefusedProbeFailsWithoutEvidence(t *testing.T) {
	for _, notice := range []Notice{NoticeRefused, NoticeBackoff} {
		refusedProbe(t, notice)
	}
}

func refusedProbe(t *testing.T, notice Notice) {
	t.Helper()
	c, n, subject := probing(t, 445)
	n.Handle(c.now, Inbound{Source: subject.at, Network: "udp", Notice: notice})
	if f := n.prober.probes; len(f) != 1 || f[0].HasHardEvidence != hearsayv1.EvidenceUnspecified || f[0].deadline != c.now {
		t.Fatalf("pending probes %+v", f)
	}
	n.Tick(c.now, time.Time{})
	if len(n.prober.relayed) != 0 {
		t.Error("the prober gets no nack at once")
	}
	if f := n.prober.probes; len(f) != 1 || !f[0].isIndirect {
		t.Errorf("no helper is asked: %+v", f)
	}
	nacks := 0
	for _, out := range n.Outbound() {
		if r := out.Envelope.ProbeReply; r != nil && r.Result == hearsayv1.ProbeResultNack && out.Target == c.nodes[1].at {
			nacks++
		}
	}
	if nacks != 1 {
		t.Errorf("%d nacks, want 1", nacks)
	}
}

func TestMemberAtThisNodesAddressIsAccused(t *testing.T) {
	c := formed(t, 92, 5, nil)
	a, b := c.nodes[3], c.nodes[4]
	c.crash(a)
	c.crash(b)
	c.spy = func(from *testNode, out Outbound, _ int) {
		if out.Target == from.at {
			t.Fatalf("%s sends to itself: %+v", from.cfg.ID, out.Envelope)
		}
	}
	// b restarts at the address of a before either crash is detected.
	cfg := b.cfg
	cfg.Endpoints = a.cfg.Endpoints
	cfg.Takeover = true // do not wait for an answer from its old address
	moved := c.start(cfg, addressOf(0))
	c.within(probeRoundTime(4), "accused", func() bool {
		e := moved.table.Lookup(a.key)
		if e == nil {
			return false
		}
		accusation, _ := e.Accusation(moved.key)
		return accusation.Evidence == hearsayv1.EvidenceWrongIdentity
	})
	c.within(verdictTime, "dead everywhere", func() bool { return c.everywhere(a.cfg.ID, StatusDead) })
}

// The round-trip time grows from 2 ms to 150 ms, above the timeout. Late acks still raise the estimate,
// so the false accusations end.
func TestTimeoutAdaptsToASlowerNetwork(t *testing.T) {
	c := formed(t, 441, 12, nil)
	c.latency = 50 * time.Millisecond // 50 to 100 ms each way
	c.run(20*time.Second, nil)
	count := func() (accusations uint64) {
		for _, n := range c.nodes {
			accusations += n.Stats().Accusations
		}
		return accusations
	}
	before := count()
	c.run(time.Minute, nil)
	if after := count(); after != before {
		t.Errorf("%d accusations, and %d in the minute after", before, after-before)
	}
	if wait := c.nodes[0].Stats().ProbeTimeout; wait < 150*time.Millisecond {
		t.Errorf("the timeout is %v", wait)
	}
}

func TestLateAckGivesARoundTripTime(t *testing.T) {
	c := formed(t, 442, 4, nil)
	n := c.nodes[0]
	c.within(nextProbeTime, "a probe is pending", func() bool { return len(n.prober.probes) == 1 })
	f := n.prober.probes[0]
	n.prober.drop(0)
	subject := c.member(f.Subject.Key)
	late := subject.header()
	late.Ack = f.attempts[0].sequence
	for i := range 3 {
		mean := n.prober.rtt.Mean()
		c.now = c.now.Add(100 * time.Millisecond)
		n.Handle(c.now, Inbound{Source: subject.at, Network: "udp", Version: 1, Envelope: &late})
		if grown := n.prober.rtt.Mean() > mean; grown != (i == 0) {
			t.Fatalf("late ack %d changes the mean from %v to %v", i+1, mean, n.prober.rtt.Mean())
		}
	}
}

// A node sends no probe to its own address. If that counted as a silence, a node with the address of another member
// would take the silence for the cause of its death, and would return and die without end.
func TestUnsentProbeIsNoSilence(t *testing.T) {
	c := formed(t, 93, 3, nil)
	n, other := c.nodes[0], c.nodes[1]
	if err := n.SetEndpoints(c.now, other.cfg.Endpoints); err != nil {
		t.Fatal(err)
	}
	n.begin(c.now.Add(pauseTolerance - hopTime - period))
	n.prober.start(n.table.Lookup(other.key))
	if n.silences.isSilent(n.now.Add(2 * period)) {
		t.Error("the node takes a probe that it has not sent for a silence")
	}
}
