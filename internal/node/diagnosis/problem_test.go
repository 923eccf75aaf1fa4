package diagnosis

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// printed returns problems as the commands print them.
func printed(all []Finding) (text string) {
	for _, p := range Problems(all) {
		heading, lines := p.Lines()
		text += strings.Join(append([]string{heading}, lines...), "\n  ") + "\n"
	}
	return text
}

func TestConsequencesStandUnderTheirCause(t *testing.T) {
	got := printed([]Finding{
		finding(quorumDegraded, "lacks c", "start it", "a", "b").about(OfQuorum, nil, []string{"c"}),
		finding(ShardBelowCopies, "lacks a replica", "add a member", "a").about(OfMap, []string{"carts"}, nil),
		finding(LockStranded, "is kept", "free it", "a").about(OfLock, []string{"backup"}, []string{"b"}),
		finding(Dead, "dead", "start it", "c"),
	})
	const want = `lock backup on b [lock_stranded]
  reported by a: is kept
  free it
c: dead [dead]
  start it
  as a result, reported by a: lacks a replica [shard_below_copies]
    add a member
  as a result, reported by a, b: lacks c [quorum_degraded]
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestNoKindFollowsFromItself(t *testing.T) {
	var visit func(path []string)
	visit = func(path []string) {
		for _, role := range causes[path[len(path)-1]] {
			if slices.Contains(path, role) {
				t.Fatalf("%s follows from itself: %v", role, path)
			}
			visit(append(path, role))
		}
	}
	for kind := range causes {
		visit([]string{kind})
	}
}

func TestFindingsOfThePreviousReleaseGetTheirSubjects(t *testing.T) {
	for _, test := range []struct{ kind, problem, want string }{
		{LockStranded, `keeps the lock "a \"b\"" for a holder on web-2 that no longer renews it, as one of 2 such locks`, `lock a "b" on web-2`},
		{"job_failed", `the job "invoices" has failed: no route`, "job invoices on b"},
		{ShardBelowCopies, "sharded/carts: the shards 1 have fewer than 3 in-sync replicas", "map carts"},
		{shardDiskFull, "sharded/carts: the disk is full", "map carts on b"},
		{NoOwner, `placement "carts" has no owner: no available member has opened it`, "map carts"},
		{NoAnswer, "does not answer c, but other members do not suspect it", "b, c"},
		{SharedAddress, "has the same address as c, 10.0.0.3:7946", "b, c"},
		{quorumLost, "the quorum lacks 2 of its 3 votes (a, c)", "quorum"},
		{quorumDisk, "does not vote", "b"},
	} {
		report := hearsayv1.Report{Clock: 1e9, Findings: []hearsayv1.ReportFinding{{Kind: test.kind, Node: "b", Problem: test.problem}}}
		got := Combine(healthy("a"), []membership.Answer{{ID: "b", Report: report.AppendTo(nil)}}, 0).Findings
		if len(got) != 1 || got[0].Subject.String() != test.want || List(got[0].Nodes) != "b" {
			t.Errorf("%s: got %+v, want the subject %s", test.kind, got, test.want)
		}
	}
	old := []Finding{finding(quorumDegraded, "lacks the vote of c", "", "b"), finding(Dead, "", "", "c")}
	if got := Problems(old); len(got) != 1 || got[0].Kind != Dead {
		t.Errorf("a dead voter gives %+v", got)
	}
}

func TestMemberThatHasJustAnsweredIsNotGivenUp(t *testing.T) {
	for missing, isConfirmed := range map[string]bool{"a": false, "c": true} {
		b := healthy("b")
		b.Reported = []Finding{finding(quorumLost, "lacks votes", "recover", "b").about(OfQuorum, nil, []string{missing})}
		d := Combine(healthy("a"), []membership.Answer{{ID: "a", Report: NewReport(healthy("a"), nil).Whole()}, {ID: "b", Report: NewReport(b, nil).Whole()}}, 0)
		if isOffered := d.Findings[0].Remedy == "recover"; isOffered != isConfirmed || MayBeOver(d, b.View) == isConfirmed {
			t.Errorf("without %s: %v", missing, d.Findings)
		}
	}
}

// among returns the facts of a member of a, b and c, which shows the other two with a status.
func among(self string, status membership.Status) (f Facts, others []netip.AddrPort) {
	f = healthy(self)
	var members []membership.Member
	for i, id := range []string{"a", "b", "c"} {
		address := netip.MustParseAddrPort(fmt.Sprintf("10.0.0.%d:7946", i+1))
		m := membership.Member{ID: id, Status: membership.StatusUp, Endpoints: []membership.Endpoint{{Network: "udp", Address: address}}}
		if id != self {
			m.Status, others = status, append(others, address)
		}
		members = append(members, m)
	}
	f.View = new(membership.ViewBuilder).Apply(membership.TopologyUpdated{View: f.View, Full: true, Changed: members})
	return f, others
}

func TestSoleSurvivorBlamesTheOthersIfAllTheirPortsAreClosed(t *testing.T) {
	for closed, want := range []string{"c", "c", "a, b"} {
		c, _ := among("c", membership.StatusDead)
		dead := slices.Collect(c.View.Dead())
		for i := range closed {
			dead[i].Evidence, dead[i].Accusers = membership.EvidenceClosedPort, []string{"c"}
		}
		self, _ := c.View.Get("c")
		c.View = new(membership.ViewBuilder).Apply(membership.TopologyUpdated{View: c.View, Full: true, Changed: append(dead, self)})
		c.IsCutOff = true
		if problems := Problems(Find(c)); len(problems) != 1 || problems[0].Subject.String() != want {
			t.Errorf("with %d closed ports, it finds\n%s", closed, printed(Find(c)))
		}
	}
}

func TestHostThatLacksAKeyIsBlamedUntilItHasIt(t *testing.T) {
	c, others := among("c", membership.StatusUp)
	c.Problems = []transport.Problem{{PeerText: "it uses a different key", Peers: others}}
	if c.IsCutOff = true; len(Problems(Find(c))) != 1 || Problems(Find(c))[0].Subject.String() != "c" {
		t.Errorf("without the key, it finds\n%s", printed(Find(c)))
	}
	if c.IsCutOff = false; len(Find(c)) > 0 {
		t.Errorf("with the key, it finds\n%s", printed(Find(c)))
	}
	var found []Finding
	for _, id := range []string{"a", "b"} {
		f, others := among(id, membership.StatusDead)
		f.Keys = []transport.Key{{Fingerprint: "e7c1df11", Use: transport.KeyEncrypts}, {Use: transport.KeyDecrypts}}
		f.Unreached = map[string]netip.AddrPort{"c": others[1]}
		found = append(found, Find(f)[0])
	}
	if got := Join(found); len(got) != 1 || !strings.HasPrefix(got[0].Summary(), "c: probably lacks the key e7c1df11") {
		t.Errorf("the others find %v", got)
	}
}

func TestLateAnswersAfterAPauseAreNoDistance(t *testing.T) {
	if got := Join([]Finding{finding(TooFar, "", "", "a"), finding(Paused, "", "", "b")}); len(got) != 1 || got[0].Kind != Paused {
		t.Errorf("got %+v", got)
	}
}
