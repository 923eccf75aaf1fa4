package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// detectorBench gives the detector of one node its inputs, and records what it does. A period is one second, and the
// pause tolerance three. Members have numbers, and the node itself is 0.
type detectorBench struct {
	*Coordinator
	t       *testing.T
	members []*records.Entry

	probes, reminded []int
	accused          []hearsayv1.Evidence
}

func newDetectorBench(t *testing.T, n int) *detectorBench {
	t.Helper()
	c, err := New(Config{
		ID: "m0", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1},
		Endpoints: []Endpoint{{Network: "udp", Address: addressOf(1)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Join(1); err != nil {
		t.Fatal(err)
	}
	s := &detectorBench{Coordinator: c, t: t, members: []*records.Entry{c.table.Self()}}
	for i := 1; i < n; i++ {
		s.members = append(s.members, merge(t, c.table, fmt.Sprint("m", i), nil))
		c.table.NoteHeard(s.members[i])
	}
	s.due()
	return s
}

// collect records the probes and the reminders that the node has sent. The test gives the outcomes.
func (s *detectorBench) collect() {
	for _, out := range s.Outbound() {
		i := slices.IndexFunc(s.members, func(e *records.Entry) bool { return e.ID() == out.ExpectedID })
		if out.Envelope.Probe != 0 {
			s.probes = append(s.probes, i)
		} else {
			s.reminded = append(s.reminded, i)
		}
	}
	s.prober.probes = nil
	s.begin(s.now)
}

func (s *detectorBench) probed(o suspicion.Outcome) {
	before := s.stats.Accusations
	s.detector.probed(o, true)
	if a, ok := s.table.Lookup(o.Subject.Key).Accusation(s.key); ok && s.stats.Accusations > before {
		s.accused = append(s.accused, a.Evidence)
	}
	s.collect()
}

// accuse merges accusations of a member by others.
func (s *detectorBench) accuse(i int, accusers ...int) {
	for _, accuser := range accusers {
		if accuse(s.t, s.table, s.members[i], s.members[accuser].Key()) {
			s.detector.noteAccusation(s.members[i], false)
		}
	}
	s.due()
}

func (s *detectorBench) change(i int, change func(*hearsayv1.NodeRecord)) {
	s.detector.noteRecord(merge(s.t, s.table, s.members[i].ID(), change))
	s.due()
}

func (s *detectorBench) refute(i int) { s.change(i, refute) }

// due does the work that is due, and publishes the view.
func (s *detectorBench) due() {
	s.detector.step()
	s.backlog.hurry()
	s.views.publish(time.Time{})
	s.collect()
}

// periods lets n periods pass with the same report.
func (s *detectorBench) periods(n int, report suspicion.Report) {
	for range n {
		s.begin(s.afterPeriods(1))
		s.prober.report = report
		s.detector.endPeriod()
		s.due()
	}
}

// about returns the outcome of a probe of a member.
func (s *detectorBench) about(i int, change func(*suspicion.Outcome)) suspicion.Outcome {
	o := suspicion.Outcome{Subject: s.members[i].Subject(), Helpers: 3}
	change(&o)
	return o
}

func acked(o *suspicion.Outcome)      { o.Acked = true }
func nacked(o *suspicion.Outcome)     { o.Nacks = 1 }
func unconfirmed(*suspicion.Outcome)  {}
func otherNode(o *suspicion.Outcome)  { o.HasHardEvidence = hearsayv1.EvidenceWrongIdentity }
func closedPort(o *suspicion.Outcome) { o.HasHardEvidence = hearsayv1.EvidenceUnreachable }

var (
	answered   = suspicion.Report{Sent: 1, Acks: 1}
	unanswered = suspicion.Report{Sent: 1}
)

func (s *detectorBench) wantDeclared(when string, want ...int) {
	s.t.Helper()
	for i, e := range s.members {
		if e.Live() == slices.Contains(want, i) {
			s.t.Fatalf("%s: member %d is %v, want deaths of %v", when, i, e.Status(), want)
		}
	}
}

func TestFailedProbeAccusesOnlyWithConfirmation(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*suspicion.Outcome)
		want   []hearsayv1.Evidence
		health int
	}{
		"an ack":                       {acked, nil, 0},
		"no answer to a helper either": {nacked, []hearsayv1.Evidence{hearsayv1.EvidenceNack}, 0},
		"no answer at all":             {unconfirmed, nil, 1},
		"another node at the address":  {otherNode, []hearsayv1.Evidence{hearsayv1.EvidenceWrongIdentity}, 0},
		"a closed port and no answers": {closedPort, nil, 0},
		"a closed port, but another member answered": {
			func(o *suspicion.Outcome) { closedPort(o); o.Answers = 1 }, []hearsayv1.Evidence{hearsayv1.EvidenceUnreachable}, 0,
		},
		"a closed port and a nack": {
			func(o *suspicion.Outcome) { closedPort(o); nacked(o) }, []hearsayv1.Evidence{hearsayv1.EvidenceUnreachable}, 0,
		},
		"refuted during the probe":   {func(o *suspicion.Outcome) { nacked(o); o.Subject.Incarnation-- }, nil, 0},
		"restarted during the probe": {func(o *suspicion.Outcome) { nacked(o); o.Subject.Generation++ }, nil, 0},
	} {
		s := newDetectorBench(t, 8)
		s.probed(s.about(4, test.change))
		if !slices.Equal(s.accused, test.want) || s.health.Score != test.health {
			t.Errorf("%s: accused with %v, health %d; want %v, %d", name, s.accused, s.health.Score, test.want, test.health)
		}
	}
}

func TestQuorumDeclaresAfterPauseTolerance(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.probed(s.about(4, nacked))
	s.accuse(4, 5)
	s.periods(1, answered) // the accusation came in the middle of this one
	s.periods(2, answered)
	s.accuse(4, 6)
	s.wantDeclared("two whole periods")
	s.periods(1, answered)
	s.wantDeclared("three whole periods", 4)
}

func TestSuspectStaysAliveWithoutQuorum(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.accuse(4, 5)
	s.accuse(4, 6)
	s.periods(6, answered)
	s.wantDeclared("two accusers")
	s.accuse(4, 7)
	s.wantDeclared("the third accuser, without an accusation by this node", 4)
}

func TestSuspicionAgesOnlyInPeriodsWithAnswers(t *testing.T) {
	s := newDetectorBench(t, 8)
	for accuser := 5; accuser < 8; accuser++ {
		s.accuse(4, accuser)
	}
	s.periods(100, unanswered)
	s.periods(100, suspicion.Report{Voided: 1})
	s.periods(100, suspicion.Report{Sent: 1, LocalErrors: 1})
	s.wantDeclared("no answers")
	s.periods(2, answered)
	s.wantDeclared("two periods")
	s.periods(1, suspicion.Report{Sent: 1, Nacks: 1})
	s.wantDeclared("the third, in which a helper answered", 4)
}

func TestSmallClustersHaveSmallerQuorum(t *testing.T) {
	for n, want := range map[int]int{1: 1, 2: 1, 3: 1, 4: 2, 5: 3, 6: 3, 1000: 3} {
		if got := suspicion.AccusersNeeded(n); got != want {
			t.Errorf("%d members: %d accusers, want %d", n, got, want)
		}
	}
	s := newDetectorBench(t, 3)
	s.probed(s.about(1, nacked))
	s.periods(4, answered)
	s.wantDeclared("of three", 1)
	s = newDetectorBench(t, 4)
	s.probed(s.about(1, nacked))
	s.periods(6, answered)
	s.wantDeclared("one of four")
	s.accuse(1, 2)
	s.wantDeclared("two of four", 1)
}

func TestRefutationEndsSuspicion(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.probed(s.about(4, nacked))
	s.accuse(4, 5)
	s.accuse(4, 6)
	s.periods(3, answered)
	s.refute(4)
	s.periods(20, answered)
	s.wantDeclared("it refuted")
	s.probed(s.about(4, nacked))
	s.accuse(4, 5)
	s.accuse(4, 6)
	s.periods(9, answered)
	s.wantDeclared("accused again, after a late refutation")
	s.periods(1, answered)
	s.wantDeclared("no second refutation", 4)
}

func TestAccuserRemindsSuspectOncePeriod(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.accuse(5, 6) // accused by another
	s.probed(s.about(4, nacked))
	s.periods(2, answered)
	if !slices.Equal(s.reminded, []int{4, 4, 4}) {
		t.Errorf("reminded %v with the accusation and in two periods", s.reminded)
	}
	s.refute(4)
	s.periods(2, answered)
	if len(s.reminded) != 3 {
		t.Errorf("reminded %v after its refutation", s.reminded[3:])
	}
}

// suspectOf returns the number of a member for which this node is a confirmer, or is
// not.
func (s *detectorBench) suspectOf(isConfirmer bool) int {
	s.t.Helper()
	for i, e := range s.members[1:] {
		if suspicion.IsConfirmer(s.table, e, suspicion.Confirmers(0)) == isConfirmer && suspicion.IsConfirmer(s.table, e, 20) == isConfirmer {
			return i + 1
		}
	}
	s.t.Fatal("no such member")
	return 0
}

func TestConfirmerProbesAtOnceAndUntilItHasResult(t *testing.T) {
	s := newDetectorBench(t, 30)
	x := s.suspectOf(true)
	s.accuse(x, 29)
	if !slices.Equal(s.probes, []int{x}) {
		t.Fatalf("probed %v", s.probes)
	}
	s.probed(s.about(x, unconfirmed)) // no result
	s.periods(2, answered)
	if len(s.probes) != 3 || len(s.accused) != 0 {
		t.Fatalf("probed %d times, accused %v", len(s.probes), s.accused)
	}
	s.probed(s.about(x, nacked))
	s.periods(1, answered)
	if len(s.probes) != 3 || len(s.accused) != 1 {
		t.Fatalf("after it accused: probed %d times, accused %v", len(s.probes), s.accused)
	}
	s.refute(x)
	s.accuse(x, 28)
	s.probed(s.about(x, acked))
	s.periods(1, answered)
	if len(s.probes) != 4 || len(s.accused) != 1 {
		t.Fatalf("after an answer: probed %v, accused %v", s.probes, s.accused)
	}
}

func TestOtherMembersDoNotProbeAtOnce(t *testing.T) {
	s := newDetectorBench(t, 30)
	s.accuse(s.suspectOf(false), 29)
	s.periods(3, answered)
	if len(s.probes) != 0 {
		t.Fatalf("probed %v", s.probes)
	}
	if s.periods(1, answered); len(s.probes) != 1 {
		t.Fatalf("probed %v, although the first confirmers have brought no quorum", s.probes)
	}
}

func TestAccuserIsNoConfirmerOfItsOwnAccusation(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.probed(s.about(4, nacked))
	s.accuse(4, 5)
	s.periods(3, answered)
	if len(s.probes) != 0 {
		t.Fatalf("probed %v", s.probes)
	}
}

func TestLoneAccuserProbesAgainBeforeItDeclares(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.probed(s.about(4, nacked))
	s.periods(15, answered)
	if len(s.probes) != 0 {
		t.Fatalf("probed %v after 14 whole periods", s.probes)
	}
	s.periods(1, answered)
	if !slices.Equal(s.probes, []int{4}) {
		t.Fatalf("probed %v", s.probes)
	}
	s.probed(s.about(4, unconfirmed))
	s.wantDeclared("a probe without any answer")
	s.periods(1, answered)
	s.probed(s.about(4, nacked))
	s.wantDeclared("a second confirmed failure", 4)
}

func TestAnswerRestartsWaitOfLoneAccuser(t *testing.T) {
	s := newDetectorBench(t, 8)
	s.probed(s.about(4, nacked))
	s.periods(16, answered)
	s.probed(s.about(4, acked))
	s.periods(15, answered)
	s.probed(s.about(4, nacked))
	s.wantDeclared("15 periods after the answer")
	s.periods(1, answered)
	s.probed(s.about(4, nacked))
	s.wantDeclared("16 periods after the answer", 4)
}

func TestDeathNeedsProbeOfNodeThatDeclaresIt(t *testing.T) {
	s := newDetectorBench(t, 30)
	x := s.suspectOf(false)
	s.accuse(x, 29)
	s.periods(100, answered)
	s.wantDeclared("one accuser, another member")
	if len(s.probes) == 0 {
		t.Fatal("the node never probes by itself")
	}
	s.probed(s.about(x, nacked))
	s.wantDeclared("a failed probe of this node", x)
}

func TestAllMembersComputeSameConfirmers(t *testing.T) {
	ids := make([]hearsayv1.NodeRecord, 0, 20)
	for _, e := range newDetectorBench(t, 20).members {
		ids = append(ids, e.Record())
	}
	count := make(map[string]int)
	for _, self := range ids {
		table, err := records.NewTable(records.TableConfig{Cluster: "test", Self: self.ID})
		if err != nil {
			t.Fatal(err)
		}
		for _, rec := range ids {
			if rec.ID != self.ID {
				e, _, err := table.Merge(1, &rec)
				if err != nil {
					t.Fatal(err)
				}
				table.NoteHeard(e)
			}
		}
		invented := hearsayv1.NodeRecord{ID: "invented", Generation: 1 << 32, Version: 1, Owner: ids[0].Owner}
		if _, _, err := table.Merge(1, &invented); err != nil {
			t.Fatal(err)
		}
		for _, e := range table.Peers() {
			if suspicion.IsConfirmer(table, e, 6) {
				count[e.ID()]++
			}
		}
	}
	for _, rec := range ids {
		if count[rec.ID] != 6 {
			t.Errorf("%s has %d confirmers, want 6", rec.ID, count[rec.ID])
		}
	}
}

func TestAccusationByAnEarlierGenerationIsNotOwn(t *testing.T) {
	c := formed(t, 48, 5, nil)
	n, sender, subject := c.nodes[0], c.nodes[1], c.nodes[4]
	env := sender.header()
	env.Accusations = []hearsayv1.Accusation{{
		Subject: subject.key, Generation: uint64(subject.Generation()), Accuser: n.key, Evidence: hearsayv1.EvidenceNack,
	}}
	c.ask(n, sender.at, env)
	if _, ok := n.table.Lookup(subject.key).Accusation(n.key); !ok {
		t.Fatal("the accusation is not in the table")
	}
	if w := n.trackingOf(subject.key); !w.isSuspect || w.isAccuser {
		t.Fatalf("the watch is %+v", w)
	}
}

func TestAccusationOfALaterIncarnationCountsWhenItsRecordArrives(t *testing.T) {
	c := formed(t, 49, 5, nil)
	n, sender, subject := c.nodes[0], c.nodes[1], c.nodes[4]
	c.crash(subject)
	env := sender.header()
	env.Accusations = []hearsayv1.Accusation{{
		Subject: subject.key, Generation: uint64(subject.Generation()), Incarnation: 1, Accuser: sender.key, Evidence: hearsayv1.EvidenceNack,
	}}
	c.ask(n, sender.at, env)
	e := n.table.Lookup(subject.key)
	if e.SuspectedAt() != 0 {
		t.Fatal("the accusation counts before the record arrives")
	}
	rec := e.Record()
	rec.Incarnation = 1
	c.hearsay(n, sender, rec)
	if e.SuspectedAt() == 0 || !n.updates.records.Has(sendqueue.ID{Subject: subject.key, Accuser: sender.key}) {
		t.Fatal("the accusation does not count, or is not sent to other members")
	}
	c.within(hiddenPeriods*period+showTime, "users see a suspect", func() bool { return n.statusOf(subject.cfg.ID) == StatusSuspect })
}

// The detector looks at its deadlines at most once in a gossip interval, and the next view may come a whole interval later.
func TestViewDoesNotHideAnAccusationBeyondItsDeadline(t *testing.T) {
	c := formed(t, 49, 5, nil)
	n, subject := c.nodes[0], c.nodes[4]
	e := n.table.Lookup(subject.key)
	n.detector.accuse(e, hearsayv1.EvidenceNack)
	deadline := n.trackingOf(subject.key).suspicionHiddenUntil
	for at, want := range map[Instant]Status{deadline - 1: StatusUp, deadline: StatusSuspect} {
		n.now = at
		if got := n.views.status(e); got != want {
			t.Errorf("%v before the deadline, the member is %v, want %v", deadline.Sub(at), got, want)
		}
	}
}

func TestCrashIsDetectedSoonAfterThePauseTolerance(t *testing.T) {
	testenv.Slow(t)
	measureDetection(t, 60, 3, 4, 5)
}

func TestCrashInALargeClusterIsDetectedSoon(t *testing.T) {
	testenv.Long(t)
	measureDetection(t, 16, 16, 64)
}

func measureDetection(t *testing.T, seeds uint64, sizes ...int) {
	for _, n := range sizes {
		var times []time.Duration
		for seed := range seeds {
			c := formed(t, 400+seed, n, nil)
			c.run(time.Duration(c.rng.Int64N(int64(time.Second))), nil)
			victim := c.nodes[1+c.rng.IntN(n-1)]
			c.crash(victim)
			first := c.within(detectTime, "the first member shows the death", func() bool {
				return slices.ContainsFunc(c.up(), func(node *testNode) bool { return node.statusOf(victim.cfg.ID) == StatusDead })
			})
			c.within(spreadTime, "all members show the death", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
			times = append(times, first)
		}
		slices.Sort(times)
		t.Logf("n=%d: %v to %v, median %v", n, times[0], times[len(times)-1], times[len(times)/2])
		if times[0] < 3*time.Second {
			t.Errorf("n=%d: dead after %v, before the end of the pause tolerance", n, times[0])
		}
		if meanOf(times) > meanDetectTime {
			t.Errorf("n=%d: %v", n, times)
		}
	}
}

// Half of the members cannot reach a member. The helpers that reach it prevent any accusation.
func TestMemberThatHelpersReachIsNotAccused(t *testing.T) {
	c := formed(t, 421, 12, nil)
	x := c.nodes[11]
	cut := func(node netip.AddrPort) bool {
		return slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.at == node }) < 6
	}
	c.cut = func(from, to netip.AddrPort) bool { return from == x.at && cut(to) || to == x.at && cut(from) }
	c.run(5*time.Minute, nil)
	for _, n := range c.nodes {
		if s := n.Stats(); s.Accusations != 0 {
			t.Errorf("%s: %d accusations", n.cfg.ID, s.Accusations)
		}
	}
}

// A suspect becomes reachable again before the end of the suspicion. Its accusers keep probing it, so a
// node that reaches it does not show it dead.
func TestReachableSuspectIsNotDeclaredDead(t *testing.T) {
	testenv.Slow(t)
	for seed := range uint64(8) {
		c := formed(t, 430+seed, 32, nil)
		split := func(side ...int) {
			c.cut = func(from, to netip.AddrPort) bool {
				in := func(at netip.AddrPort) bool {
					return slices.ContainsFunc(side, func(i int) bool { return c.nodes[i].at == at })
				}
				return in(from) != in(to)
			}
		}
		split(0, 1, 2)
		suspect := c.nodes[4]
		for _, n := range c.nodes[:3] {
			n.begin(c.now)
			n.detector.accuse(n.table.Lookup(suspect.key), hearsayv1.EvidenceNack)
			for _, other := range c.nodes[:3] {
				if other != n {
					n.accusedBy(t, suspect, other)
				}
			}
			c.step(n)
		}
		cfg := &c.nodes[0].Coordinator.cfg
		c.run(cfg.PauseTolerance-cfg.ProbeInterval, nil)
		split(0, 3, 4, 5)
		c.run(3*cfg.ProbeInterval, func() bool {
			if c.nodes[0].statusOf(suspect.cfg.ID) != StatusDead {
				return false
			}
			t.Error("a node that reaches the suspect shows it dead")
			return true
		})
	}
}

func TestEachProbeRoundAsksOtherHelpers(t *testing.T) {
	for _, test := range []struct{ n, requests, helpers int }{{14, 9, 9}, {6, 9, 4}, {4, 6, 2}, {3, 3, 1}} {
		c := formed(t, 422, test.n, nil)
		prober, victim := c.nodes[0], c.nodes[1]
		c.crash(victim)
		c.run(hopTime, nil) // an ack can be on its way, and no second probe begins while one is pending
		helpers, requests := map[netip.AddrPort]bool{}, 0
		c.spy = func(from *testNode, out Outbound, _ int) {
			if r := out.Envelope.ProbeRequest; from == prober && r != nil && r.Target == victim.key && prober.Stats().Accusations == 0 {
				helpers[out.Target] = true
				requests++
			}
		}
		prober.begin(c.now)
		prober.detector.probe(prober.livePeer(victim.key))
		prober.next = c.now
		c.within(failedProbeTime, "the prober accuses", func() bool { return prober.Stats().Accusations == 1 })
		if requests != test.requests || len(helpers) != test.helpers {
			t.Errorf("n=%d: %d requests to %d helpers, want %d to %d", test.n, requests, len(helpers), test.requests, test.helpers)
		}
	}
}

func TestConfirmersAccuseSoonAfterTheFirstAccusation(t *testing.T) {
	c := formed(t, 423, 64, nil)
	victim := c.nodes[7]
	c.crash(victim)
	accusers := func() int {
		most := 0
		for _, n := range c.up() {
			most = max(most, n.table.Lookup(victim.key).AccuserCount())
		}
		return most
	}
	c.within(accuseTime, "one member accuses", func() bool { return accusers() == 1 })
	c.within(failedProbeTime, "three members accuse", func() bool { return accusers() >= 3 })
}

// One node accuses a member that all others reach. Its accusation does not reach the member. The
// confirmers do not confirm it, so it has no effect.
func TestUnconfirmedAccusationHasNoEffect(t *testing.T) {
	c := formed(t, 424, 16, nil)
	liar, x := c.nodes[0], c.nodes[5]
	deafTo := true
	c.cut = func(from, to netip.AddrPort) bool { return deafTo && to == x.at && from == liar.at }
	liar.detector.accuse(liar.table.Lookup(x.key), hearsayv1.EvidenceNack)
	c.run(time.Minute, nil)
	for _, n := range c.nodes {
		if n != liar && n.Stats().Accusations != 0 || slices.ContainsFunc(n.events, isDead) {
			t.Errorf("%s: %d accusations, events %v", n.cfg.ID, n.Stats().Accusations, n.events)
		}
	}
	if x.table.Self().Incarnation() == 0 {
		t.Error("the accused member has not refuted")
	}
}

// A closed port is evidence without any nack. The prober accuses after one round of its probe, and not
// after three.
func TestClosedPortIsDetectedSoonerThanSilence(t *testing.T) {
	accusedAfter := func(isClosed bool) time.Duration {
		c := formed(t, 425, 8, nil)
		prober, victim := c.nodes[0], c.nodes[3]
		c.crash(victim)
		c.spy = func(from *testNode, out Outbound, _ int) {
			if isClosed && out.Target == victim.at && out.Envelope.Probe != 0 {
				from.notices = append(from.notices, Inbound{Source: victim.at, Network: "udp", Notice: NoticeUnreachable})
			}
		}
		prober.begin(c.now)
		prober.detector.probe(prober.livePeer(victim.key))
		prober.next = c.now
		return c.within(failedProbeTime, "the prober accuses", func() bool { return prober.Stats().Accusations == 1 })
	}
	if closed, silent := accusedAfter(true), accusedAfter(false); closed > silent/3 {
		t.Errorf("accused after %v, and after %v without the notice", closed, silent)
	}
}

// Notices about local faults are no evidence against other members.
func TestLocalFaultLeadsToNoAccusation(t *testing.T) {
	for _, notice := range []Notice{NoticeRefused, NoticeExpired} {
		c := formed(t, 426, 8, nil)
		n := c.nodes[2]
		apart := true
		c.cut = func(from, to netip.AddrPort) bool { return apart && from == n.at }
		c.spy = func(from *testNode, out Outbound, _ int) {
			if from == n {
				n.notices = append(n.notices, Inbound{Source: out.Target, Network: "udp", Notice: notice})
			}
		}
		c.run(2500*time.Millisecond, nil)
		apart, c.spy = false, nil
		if s := n.Stats(); s.Accusations != 0 || s.LocalHealth < 2 || s.NoticesHandled == 0 {
			t.Errorf("notice %d: %+v", notice, s)
		}
		c.within(firstSuspectTime, "all are Up again", func() bool { return c.allSee(8, StatusUp) })
	}
}

func TestCrashOfHalfTheClusterIsDetected(t *testing.T) {
	c := formed(t, 427, 32, nil)
	for i := 1; i < 32; i += 2 {
		c.crash(c.nodes[i])
	}
	took := c.within(massDetectTime, "all crashes are seen everywhere", func() bool {
		for _, n := range c.up() {
			if n.View().Len() != 16 {
				return false
			}
		}
		return true
	})
	t.Logf("took %v", took)
	c.run(time.Minute, nil)
	for _, n := range c.up() {
		for _, other := range c.up() {
			if n.statusOf(other.cfg.ID) != StatusUp {
				t.Errorf("%s shows %s %v", n.cfg.ID, other.cfg.ID, n.statusOf(other.cfg.ID))
			}
		}
	}
	c.check()
}

func TestHeavyPacketLossIsNoDeath(t *testing.T) {
	testenv.Slow(t)
	for _, n := range []int{3, 8, 32} {
		c := formed(t, 430, n, nil)
		c.loss = 0.25
		c.run(5*time.Minute, nil)
		for _, node := range c.nodes {
			if slices.ContainsFunc(node.events, isDead) {
				t.Errorf("n=%d: %s shows a death", n, node.cfg.ID)
			}
		}
	}
}

// wantShown checks that users see member 1 with a status for a number of periods, and then with another one.
func (s *detectorBench) wantShown(during Status, periods int, after Status) {
	s.t.Helper()
	for period := range periods {
		if got := s.view.status("m1"); got != during {
			s.t.Fatalf("the status is %v after %d periods, want %v", got, period, during)
		}
		s.periods(1, answered)
	}
	if got := s.view.status("m1"); got != after {
		s.t.Fatalf("the status is %v after %d periods, want %v", got, periods, after)
	}
}

func TestSuspectIsVisibleWithAQuorumOrAfterOnePeriod(t *testing.T) {
	s := newDetectorBench(t, 7)
	for range 20 {
		s.accuse(1, 2, 3)
		s.refute(1)
		s.wantShown(StatusUp, 2, StatusUp)
	}
	s.accuse(1, 2, 3)
	s.wantShown(StatusUp, 1, StatusSuspect)

	s = newDetectorBench(t, 7)
	s.accuse(1, 2, 3, 4)
	s.wantShown(StatusSuspect, 4, StatusDead)
}

func TestVisibleSuspectStaysSuspectAfterItsRefutation(t *testing.T) {
	s := newDetectorBench(t, 7)
	for _, periods := range []int{10, 60, 60} {
		s.accuse(1, 2, 3, 4)
		s.refute(1)
		s.wantShown(StatusSuspect, periods, StatusUp)
	}
	s.accuse(1, 2, 3, 4)
	for range 3 { // each refutation begins the time again
		s.refute(1)
		s.wantShown(StatusSuspect, 59, StatusSuspect)
	}
	s.periods(2, answered)
	if n := s.trackedMembers.Len(); n != 0 {
		t.Errorf("%d watches remain", n)
	}
}

func TestRestartEndsAWatch(t *testing.T) {
	s := newDetectorBench(t, 7)
	s.accuse(1, 2, 3, 4)
	s.refute(1)
	s.accuse(1, 2, 3, 4)
	s.change(1, func(r *hearsayv1.NodeRecord) { r.Generation, r.Incarnation = 2<<32, 0 })
	s.wantShown(StatusUp, 5, StatusUp)
	if n := s.trackedMembers.Len(); n != 0 {
		t.Errorf("%d watches remain", n)
	}
}

// In a cluster of 32, more than two members that return within 10 s were behind a split.
func TestJointReturn(t *testing.T) {
	s := newDetectorBench(t, 32)
	returns := func(i int) {
		s.change(i, func(r *hearsayv1.NodeRecord) {
			refute(r)
			r.Version, r.Owner = r.Version+1, ownerAt(2, hearsayv1.NodeStatusReturning).AppendTo(nil)
		})
	}
	returns(1)
	if returns(1); s.own.isJointReturn() {
		t.Error("the return of two members is joint")
	}
	s.periods(9, answered)
	if returns(2); !s.own.isJointReturn() {
		t.Error("the return of three members is not joint")
	}
	if s.periods(1, answered); s.own.isJointReturn() {
		t.Error("a return after 10 s is joint")
	}
}

func TestUsersSeeAFlappingMemberAsSuspect(t *testing.T) {
	c := formed(t, 311, 8, nil)
	x, watcher := c.nodes[3], c.nodes[0]
	watcher.events = nil
	for range 10 {
		c.pause(x, c.now.Add(2900*time.Millisecond))
		watcher.begin(c.now)
		watcher.detector.probe(watcher.livePeer(x.key)) // a regular probe can come too late for a quorum
		c.step(watcher)
		c.run(20*time.Second, nil)
	}
	c.within(suspectTime, "the member is Up on all nodes", func() bool { return c.everywhere(x.cfg.ID, StatusUp) })
	// The member was Up again after the first accusation.
	if changes := eventsOf[MemberStatusChanged](watcher); len(changes) != 4 {
		t.Errorf("%d status changes", len(changes))
	}
}

// declareElsewhere merges a death that this node did not expect.
func (n *testNode) declareElsewhere(t *testing.T, member *testNode) {
	t.Helper()
	n.begin(n.now)
	rec := n.table.Lookup(member.key).Record()
	rec.Verdict = hearsayv1.VerdictDead
	if _, outcome, err := n.table.Merge(n.now, &rec); err != nil || !outcome.Has(records.Changed) {
		t.Fatalf("merge: %v, %v", outcome, err)
	}
	n.detector.noteRecord(n.table.Lookup(member.key))
}

func TestRefutationEndsAPendingDeath(t *testing.T) {
	c := formed(t, 47, 4, nil)
	n, member := c.nodes[0], c.nodes[3]
	n.declareElsewhere(t, member)
	if picked := n.peers.pickPeers(9, nil); n.trackingOf(member.key).deathDeferredUntil == 0 || len(picked) != 3 {
		t.Fatalf("%+v; %d peers receive updates, want 3", n.trackingOf(member.key), len(picked))
	}
	rec := n.table.Lookup(member.key).Record()
	refute(&rec)
	if _, _, err := n.table.Merge(c.now, &rec); err != nil {
		t.Fatal(err)
	}
	n.detector.noteRecord(n.table.Lookup(member.key))
	if picked := n.peers.pickPeers(9, nil); n.trackingOf(member.key).deathDeferredUntil != 0 || len(picked) != 3 {
		t.Fatalf("%+v; %d peers receive updates, want 3", n.trackingOf(member.key), len(picked))
	}
}

// The member has two seconds to refute. Then the node requests its record from three
// other members, and waits for the answers for one gossip interval of 200 ms.
func TestPendingDeathIsVisibleAfterOtherMembersWereAsked(t *testing.T) {
	c := formed(t, 3311, 6, nil)
	n, member := c.nodes[0], c.nodes[3]
	c.cut = func(from, to netip.AddrPort) bool { return from == member.at || to == member.at }
	requests := 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if from == n && out.Envelope.SyncRequest != nil && slices.Contains(out.Envelope.SyncRequest.Keys, member.key) {
			requests++
		}
	}
	n.begin(c.now)
	n.declareElsewhere(t, member)
	c.run(1999*time.Millisecond, nil)
	before := requests
	c.run(200*time.Millisecond, nil)
	if status := n.statusOf(member.cfg.ID); requests != before+3 || status != StatusUp {
		t.Fatalf("after 2.2 s: %d requests, want 3, and the member is %v", requests-before, status)
	}
	c.run(200*time.Millisecond, nil)
	if status := n.statusOf(member.cfg.ID); status != StatusDead {
		t.Fatalf("after 2.4 s, the member is %v", status)
	}
}

func TestIsolationBeginsAfterSilentPeriods(t *testing.T) {
	silent, voided := suspicion.Report{Sent: 1}, suspicion.Report{Sent: 1, Voided: 1}
	for _, test := range []struct {
		name    string
		reports []suspicion.Report
		want    bool
	}{
		{"three silent periods", []suspicion.Report{silent, silent, silent}, true},
		{"two silent periods", []suspicion.Report{silent, silent}, false},
		{"an ack between them", []suspicion.Report{silent, silent, {Sent: 1, Acks: 1}, silent}, false},
		{"a nack between them", []suspicion.Report{silent, silent, {Sent: 1, Nacks: 1}, silent}, false},
		{"no probes", []suspicion.Report{{}, {}, {}, {}}, false},
		{"late calls of the driver", []suspicion.Report{voided, voided, voided}, false},
		{"a late call between silent periods", []suspicion.Report{silent, voided, silent, silent}, true},
	} {
		s := partition.New(period)
		beginnings := 0
		for _, report := range test.reports {
			if s.EndPeriod(probesIn(report), 3) {
				beginnings++
			}
		}
		if s.IsIsolated() != test.want || s.IsIsolated() != (beginnings == 1) {
			t.Errorf("%s: isolated: %v, want %v; it began %d times", test.name, s.IsIsolated(), test.want, beginnings)
		}
	}
}

// isolations returns the Isolated events of a node.
func (n *testNode) isolations() []Isolated { return eventsOf[Isolated](n) }

// eventsOf returns the events of one type that a node has emitted.
func eventsOf[E Event](n *testNode) []E {
	var events []E
	for _, e := range n.events {
		if e, ok := e.(E); ok {
			events = append(events, e)
		}
	}
	return events
}

// Two nodes are cut off together. Nearly all of their probes fail, but they receive
// datagrams from each other.
func TestNodeWithAReachableNeighbourIsNotIsolated(t *testing.T) {
	c := formed(t, 326, 16, nil)
	pair := []*testNode{c.nodes[4], c.nodes[9]}
	c.isolate(pair...)
	c.run(5*time.Minute, nil)
	for _, n := range pair {
		if len(n.isolations()) != 0 || n.View().Len() != 2 {
			t.Errorf("%s: events %v\n%v", n.cfg.ID, n.isolations(), n.View())
		}
	}
}

// isolate cuts the links between these nodes and all others.
func (c *cluster) isolate(nodes ...*testNode) {
	isInside := func(at netip.AddrPort) bool {
		return slices.ContainsFunc(nodes, func(n *testNode) bool { return n.at == at })
	}
	c.cut = func(from, to netip.AddrPort) bool { return isInside(from) != isInside(to) }
}

// In 15 periods, the normal probes of two nodes among 150 rarely find each other.
func TestNodeFindsItsOnlyNeighbourBeforeItIsIsolated(t *testing.T) {
	testenv.Long(t)
	c := formed(t, 3275, 150, nil)
	pair := []*testNode{c.nodes[7], c.nodes[40]}
	c.isolate(pair...)
	c.run(25*time.Second, nil)
	for _, n := range pair {
		if events := n.isolations(); len(events) != 0 {
			t.Errorf("%s: events %v", n.cfg.ID, events)
		}
	}
}

func TestNodeProbesEachMemberOnceBeforeItIsIsolated(t *testing.T) {
	c := formed(t, 3280, 32, nil)
	n := c.nodes[5]
	c.isolate(n)
	c.run(11*time.Second, nil)
	probes := map[netip.AddrPort]int{}
	sent := 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if from == n && out.Envelope.Probe != 0 {
			probes[out.Target]++
			sent++
		}
	}
	c.within(isolationTime-11*time.Second, "the node is isolated", func() bool { return len(n.isolations()) > 0 })
	// Besides the 31 probes, there are at most two normal ones in each period, by two
	// routes.
	if len(probes) != 31 || sent > 31+6*2*2 {
		t.Errorf("%d probes to %d members, want 31", sent, len(probes))
	}
}

func TestSingleNodeIsNotIsolated(t *testing.T) {
	c := newCluster(t, 321)
	n := c.start(c.config(0))
	c.run(10*time.Minute, nil)
	if len(n.isolations()) != 0 || n.statusOf(n.cfg.ID) != StatusUp || n.Stats().ProbesSent != 0 {
		t.Errorf("events %v, %+v", n.events, n.Stats())
	}
}

func TestOneOfTwoNodesIsIsolatedWhileTheOtherPauses(t *testing.T) {
	c := formed(t, 322, 2, nil)
	n, other := c.nodes[0], c.nodes[1]
	digest, incarnation := n.table.Digest(), other.table.Self().Incarnation()
	wake := c.now.Add(time.Minute)
	c.pause(other, wake)
	took := c.within(period+pauseTolerance+showTime, "the other node is shown dead", func() bool { return n.statusOf(other.cfg.ID) == StatusDead })
	if took < pauseTolerance-hopTime { // the first probe without an answer may have been on its way
		t.Errorf("isolated after %v, before the pause tolerance", took)
	}
	if view := n.View(); view.Len() != 1 || view.Hash == 0 || !slices.Equal(n.isolations(), []Isolated{{}}) {
		t.Errorf("events %v\n%v", n.isolations(), view)
	}
	if e := n.table.Lookup(other.key); n.table.Digest() != digest || !e.Live() || e.Accused() || n.Stats().Accusations+n.Stats().Declared != 0 {
		t.Errorf("the table shows the other node as %v", e.Status())
	}
	c.run(wake.Sub(c.now)-1, nil)
	c.within(2*hopTime, "both see each other", func() bool { return c.allSee(2, StatusUp) })
	if !slices.Equal(n.isolations(), []Isolated{{}, {Recovered: true}}) || len(other.isolations()) != 0 {
		t.Errorf("events %v and %v", n.isolations(), other.isolations())
	}
	if got := other.table.Self().Incarnation(); got != incarnation {
		t.Errorf("the other node refuted: incarnation %d, was %d", got, incarnation)
	}
}

// Other changes keep the view busy, so that an ordinary change would wait for the end of a gossip interval.
func TestViewShowsAnIsolationWithItsEvent(t *testing.T) {
	c := formed(t, 324, 2, nil)
	n, other := c.nodes[0], c.nodes[1]
	c.pause(other, c.now.Add(time.Minute))
	c.run(n.periodAt.Sub(c.now)+n.Coordinator.cfg.GossipInterval/2, nil)
	isAnnounced := func() bool { return len(n.isolations()) > 0 }
	for end := c.now.Add(period + pauseTolerance + showTime); !isAnnounced() && c.now < end; {
		n.markForNextView()
		c.step(n)
		c.run(n.Coordinator.cfg.GossipInterval, isAnnounced)
	}
	if status := n.statusOf(other.cfg.ID); status != StatusDead || !isAnnounced() {
		t.Errorf("the view shows the other node as %v, after the events %v", status, n.isolations())
	}
}

func TestLastOfThreeNodesIsIsolatedAfterFifteenPeriods(t *testing.T) {
	c := formed(t, 323, 3, nil)
	n := c.nodes[0]
	c.crash(c.nodes[1])
	c.crash(c.nodes[2])
	took := c.within(isolationTime, "the node is isolated", func() bool { return len(n.isolations()) == 1 })
	if took < 15*period-hopTime {
		t.Errorf("isolated after %v, want 15 periods", took)
	}
	c.run(200*time.Millisecond, nil)
	if n.View().Len() != 1 || n.Stats().Declared != 0 {
		t.Errorf("%d deaths declared\n%v", n.Stats().Declared, n.View())
	}
}

func TestIsolationEndsWithTheFirstAnswer(t *testing.T) {
	c := formed(t, 324, 12, nil)
	n := c.nodes[5]
	c.isolate(n)
	c.within(isolationTime, "the node is isolated", func() bool { return n.partition.IsIsolated() })
	attempts := n.Stats().ReconnectAttempts
	c.run(20*time.Second, nil)
	if attempts = n.Stats().ReconnectAttempts - attempts; attempts < 20 || attempts > 60 {
		t.Errorf("%d reconnect attempts in 20 s", attempts)
	}
	if s := n.Stats(); s.Accusations+s.Declared != 0 || n.View().Len() != 1 {
		t.Errorf("%+v\n%v", s, n.View())
	}
	c.cut = nil
	c.within(period+showTime, "all see the same members", func() bool { return !n.partition.IsIsolated() && c.allSee(11, StatusUp) })
	c.within(period+returnTime, "the node returns", func() bool { return c.allSee(12, StatusUp) })
	for _, other := range c.nodes {
		if other != n && len(other.isolations()) != 0 {
			t.Errorf("%s was isolated", other.cfg.ID)
		}
	}
}

func TestIsolatedNodeAccusesNoMember(t *testing.T) {
	for _, test := range []struct {
		name     string
		isOneWay bool
	}{{"nothing passes", false}, {"the node sends, but receives nothing", true}} {
		t.Run(test.name, func(t *testing.T) {
			c := formed(t, 325, 16, nil)
			n := c.nodes[7]
			c.cut = func(from, to netip.AddrPort) bool { return to == n.at || !test.isOneWay && from == n.at }
			c.within(detectTime, "the others see it dead", func() bool { return c.everywhere(n.cfg.ID, StatusDead) })
			c.run(time.Minute, nil)
			if s := n.Stats(); s.Accusations+s.Declared != 0 || s.LocalHealth != suspicion.WorstHealth {
				t.Errorf("%+v", s)
			}
			for _, other := range c.nodes {
				for m := range other.View().Gone() {
					if other != n && m.ID != n.cfg.ID {
						t.Errorf("%s sees %s as %v", other.cfg.ID, m.ID, m.Status)
					}
				}
			}
		})
	}
}

// survivor returns a cluster of which all members but the first have crashed, when the first is
// isolated.
func survivor(t *testing.T, size int) (*cluster, *testNode) {
	t.Helper()
	c := formed(t, uint64(4800+size), size, nil)
	for _, n := range c.nodes[1:] {
		c.crash(n)
	}
	last := c.nodes[0]
	c.run(20*time.Second, nil)
	if m, _ := last.View().Get("node-001"); m.Status != StatusDead || !last.partition.IsIsolated() {
		t.Fatalf("the survivor shows %v, isolated %v", m.Status, last.partition.IsIsolated())
	}
	return c, last
}

func TestSurvivorForgetsTheDead(t *testing.T) {
	for _, size := range []int{2, 3, 5} {
		c, last := survivor(t, size)
		for _, n := range c.nodes[1:] {
			if !last.Forget(c.now, n.cfg.ID) {
				t.Errorf("%d nodes: %s is not forgotten", size, n.cfg.ID)
			}
		}
		c.run(time.Second, nil)
		if last.partition.IsIsolated() || last.View().Len() != 1 {
			t.Errorf("%d nodes: isolated %v\n%v", size, last.partition.IsIsolated(), last.View())
		}
	}
}

// The survivor has no verdict against the dead, because it may be cut off itself.
func TestNewMemberOfASurvivorNeverSeesTheDeadLive(t *testing.T) {
	for _, size := range []int{2, 3, 8} {
		c, last := survivor(t, size)
		n := c.start(c.config(size), last.at)
		took := c.within(2*period+joinTime, "both are Up", func() bool {
			for _, dead := range c.nodes[1:size] {
				if m, _ := n.View().Get(dead.cfg.ID); m.Status.Live() {
					t.Fatalf("%d nodes: the new member shows %s %v", size, m.ID, m.Status)
				}
			}
			return c.allSee(2, StatusUp)
		})
		t.Logf("%d nodes: joined after %v", size, took)
	}
}

// The link of an isolated node is good again when a new node asks to join it.
func TestIsolatedNodeThatIsAskedToJoinDeclaresNoLiveMemberDead(t *testing.T) {
	c := formed(t, 4900, 8, nil)
	c.isolate(c.nodes[0])
	c.run(20*time.Second, nil)
	c.cut = nil
	c.start(c.config(8), c.nodes[0].at)
	c.run(time.Minute, nil)
	for _, n := range c.nodes[1:8] {
		for _, other := range c.nodes[1:8] {
			if changes, _ := n.changesOf(other.cfg.ID); changes > 0 {
				t.Errorf("%s has shown %d changes of %s", n.cfg.ID, changes, other.cfg.ID)
			}
		}
	}
	if !c.allSee(9, StatusUp) {
		t.Errorf("%v", c.nodes[0].View())
	}
}

// A member restarts at another address of its service before anybody has missed it.
func TestFastRestartIsReported(t *testing.T) {
	c := formed(t, 4901, 3, nil)
	old := c.nodes[1]
	c.crash(old)
	c.run(300*time.Millisecond, nil)
	cfg := c.config(1)
	cfg.Services = map[string]string{"rpc": "4747"}
	c.start(cfg, addressOf(0))
	c.within(showTime, "the restart is reported", func() bool {
		for _, e := range eventsOf[TopologyUpdated](c.nodes[0]) {
			for _, m := range e.Restarted {
				if address, _ := m.Service("rpc"); m.ID == cfg.ID && address.Port() == 4747 {
					return true
				}
			}
		}
		return false
	})
	for _, e := range eventsOf[TopologyUpdated](c.nodes[0])[1:] {
		if len(e.Dead) > 0 {
			t.Errorf("dead: %v", e.Dead)
		}
	}
}

// All nodes stop, and one starts a minute before the others. It knows only addresses of the last run.
func TestEarlyNodeIsFoundByTheOthers(t *testing.T) {
	c := newCluster(t, 4902)
	early := c.startAgain(0, 1, 2, 3)
	c.run(time.Minute, nil)
	if early.View().Len() != 1 {
		t.Fatalf("%v", early.View())
	}
	for i := 1; i < 4; i++ { // their addresses of the last run do not include the early node
		c.startAgain(i, 1, 2, 3)
	}
	c.within(reconnectTime, "all are Up", func() bool { return c.allSee(4, StatusUp) })
}

// startAgain starts a node without seeds that knows addresses of the last run.
func (c *cluster) startAgain(i int, known ...int) *testNode {
	c.t.Helper()
	cfg := c.config(i)
	coordinator, err := New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	var addresses []netip.AddrPort
	for _, k := range known {
		addresses = append(addresses, addressOf(k))
	}
	coordinator.Rejoin(c.now, addresses)
	return c.begin(cfg, coordinator)
}

// A node is cut off, and an observer on its host asks it. The others are not dead for that reason.
func TestQuestionFromTheOwnHostIsNoReasonForAVerdict(t *testing.T) {
	c := formed(t, 4903, 8, nil)
	n := c.nodes[0]
	local := netip.AddrPortFrom(n.at.Addr(), 40_000)
	c.cut = func(from, to netip.AddrPort) bool {
		return from.Addr() != to.Addr() && (from.Addr() == n.at.Addr() || to.Addr() == n.at.Addr())
	}
	c.run(20*time.Second, nil)
	cfg := c.config(20)
	cfg.Observer, cfg.Endpoints[0].Address = true, local
	c.start(cfg, n.at)
	c.run(10*time.Second, nil)
	if dead := len(n.table.Gone()); dead > 0 || !n.partition.IsIsolated() {
		t.Errorf("%d verdicts, isolated %v", dead, n.partition.IsIsolated())
	}
}
