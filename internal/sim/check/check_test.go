package check_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/check"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// recordOf returns the record that one node has of another.
func recordOf(c *sim.Cluster, at, of int) hearsayv1.NodeRecord {
	return c.Nodes()[at].Coordinator().Table().LookupID(c.Nodes()[of].ID()).Record()
}

func TestForgedRecordBreaksRule(t *testing.T) {
	tests := []struct {
		rule  string
		forge func(r *hearsayv1.NodeRecord)
	}{
		{"owner parts", func(r *hearsayv1.NodeRecord) {
			part := hearsayv1.OwnerPart{}
			if err := part.Unmarshal(r.Owner); err != nil {
				panic(err)
			}
			part.Zone = "forged"
			r.Version, r.Owner = r.Version+1, part.AppendTo(nil)
		}},
		{"no death without an accusation", func(r *hearsayv1.NodeRecord) { r.Verdict = hearsayv1.VerdictDead }},
	}
	for _, test := range tests {
		t.Run(test.rule, func(t *testing.T) {
			c, err := sim.New(sim.Options{Nodes: 5, Seed: testenv.Seed(1), Checkers: check.All})
			if err != nil {
				t.Fatal(err)
			}
			c.At(10*time.Second, sim.Fault{Name: "forge", Apply: func(c *sim.Cluster) error {
				from, to, record := c.Nodes()[1], c.Nodes()[2], recordOf(c, 1, 3)
				test.forge(&record)
				e := hearsayv1.Envelope{
					Sender: wire.Key(from.ID()), Generation: uint32(from.Generation()),
					Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{record}},
				}
				c.Network().Inject(from.Address(), to.Address(), sim.ClusterName, transport.MinWireVersion, e.AppendTo(nil), 0)
				return nil
			}})
			err = c.Run(20 * time.Second)
			var failure *sim.Failure
			if !errors.As(err, &failure) || failure.Checker != test.rule {
				t.Fatalf("got %v, want a failure of %q", err, test.rule)
			}
			if failure.At < 10*time.Second || failure.Node == "" {
				t.Errorf("it failed at node %q, %v", failure.Node, failure.At)
			}
		})
	}
}

// pair returns a cluster of two nodes without rules.
func pair(t *testing.T) *sim.Cluster {
	t.Helper()
	c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Run(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	return c
}

// rule returns the rule with a name.
func rule(t *testing.T, name string) any {
	t.Helper()
	for _, r := range check.All() {
		if r.Name == name {
			return r.Rule
		}
	}
	t.Fatalf("no rule %q", name)
	return nil
}

func TestImpossibleStatusChangeBreaksRule(t *testing.T) {
	member := func(status membership.Status, generation uint64, incarnation uint32) membership.Member {
		return membership.Member{ID: "x", Status: status, Generation: membership.Generation(generation), Incarnation: incarnation}
	}
	const (
		joining, up, suspect = membership.StatusJoining, membership.StatusUp, membership.StatusSuspect
		leaving, dead, gone  = membership.StatusLeaving, membership.StatusDead, membership.StatusRemoved
	)
	tests := []struct {
		name     string
		events   []membership.Member
		possible bool
	}{
		{"all statuses in order", []membership.Member{member(joining, 5, 0), member(up, 5, 0), member(suspect, 5, 0), member(up, 5, 1), member(leaving, 5, 1), member(gone, 5, 1)}, true},
		{"return with a refutation", []membership.Member{member(up, 5, 0), member(dead, 5, 0), member(up, 5, 1)}, true},
		{"return with a new generation", []membership.Member{member(up, 5, 3), member(gone, 5, 3), member(joining, 6, 0)}, true},
		{"return without a refutation", []membership.Member{member(up, 5, 0), member(dead, 5, 0), member(up, 5, 0)}, false},
		{"return after removal", []membership.Member{member(up, 5, 0), member(gone, 5, 0), member(up, 5, 1)}, false},
		{"older generation", []membership.Member{member(up, 5, 0), member(dead, 4, 0)}, false},
		{"second join", []membership.Member{member(up, 5, 0), member(joining, 5, 0)}, false},
		{"leave cancelled", []membership.Member{member(leaving, 5, 0), member(up, 5, 1)}, false},
		{"older incarnation", []membership.Member{member(up, 5, 2), member(suspect, 5, 1)}, false},
		{"no change", []membership.Member{member(up, 5, 0), member(up, 5, 0)}, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := pair(t)
			order := rule(t, "event order").(sim.EventChecker)
			from, failed := membership.StatusUnknown, error(nil)
			for _, m := range test.events {
				err := order.Event(c, c.Nodes()[0], membership.MemberStatusChanged{Member: m, From: from})
				failed = errors.Join(failed, err)
				from = m.Status
			}
			if (failed == nil) != test.possible {
				t.Fatalf("got %v", failed)
			}
		})
	}
}

func TestStatusChangeFromAnotherStatusBreaksRule(t *testing.T) {
	c := pair(t)
	order := rule(t, "event order").(sim.EventChecker)
	err := order.Event(c, c.Nodes()[0], membership.MemberStatusChanged{
		Member: membership.Member{ID: "x", Status: membership.StatusDead}, From: membership.StatusUp,
	})
	if err == nil {
		t.Fatal("a member changed from Up to Dead without an event that showed it Up")
	}
}

func TestViewThatDiffersFromEventsBreaksRule(t *testing.T) {
	c := pair(t)
	n := c.Nodes()[0]
	views := rule(t, "views from events").(sim.EventChecker)
	view := n.Coordinator().View()
	all := membership.TopologyUpdated{View: view, Full: true}
	for m := range view.Members() {
		all.Changed = append(all.Changed, m)
	}
	if err := views.Event(c, n, all); err != nil {
		t.Fatal(err)
	}
	if err := views.Event(c, n, all); err == nil || !strings.Contains(err.Error(), "follows") {
		t.Errorf("the same view twice: %v", err)
	}
	later := *view
	later.Version++
	some := membership.TopologyUpdated{View: &later, Full: true, Changed: all.Changed[:1]}
	if err := views.Event(c, n, some); err == nil {
		t.Error("an update without one member was accepted")
	}
}

func TestBadDatagramBreaksRule(t *testing.T) {
	c := pair(t)
	n := c.Nodes()[0]
	datagrams := rule(t, "datagrams").(sim.SendChecker)
	good := hearsayv1.Envelope{Sender: wire.Key(n.ID()), Sequence: 5, Probe: 7}
	send := func(e hearsayv1.Envelope, encoded []byte) error {
		return datagrams.Sent(c, n, transport.Outbound{Envelope: &e}, encoded)
	}
	if err := send(good, good.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	sender, sequence, mixed, large := good, good, good, good
	sender.Sender++
	sequence.Sequence = 0
	mixed.BucketFingerprints, mixed.SyncRequest = &hearsayv1.BucketFingerprints{}, &hearsayv1.SyncRequest{}
	large.Token = make([]byte, c.Options().DatagramBudget)
	for name, e := range map[string]hearsayv1.Envelope{
		"another sender": sender, "probe without sequence": sequence, "fingerprints with request": mixed, "over budget": large,
	} {
		if send(e, e.AppendTo(nil)) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if send(good, []byte{0xff}) == nil {
		t.Error("undecodable bytes: accepted")
	}
}

func TestFalseDeathBreaksRuleOnlyWithoutDisturbance(t *testing.T) {
	c := pair(t)
	rule := rule(t, "no false death").(sim.EventChecker)
	m, _ := c.Nodes()[0].Coordinator().View().Get(c.Nodes()[1].ID())
	m.Status = membership.StatusDead
	death := membership.MemberStatusChanged{Member: m, From: membership.StatusUp}
	if rule.Event(c, c.Nodes()[0], death) == nil {
		t.Error("a false death was accepted")
	}
	if rule.Event(c, c.Nodes()[0], membership.MemberStatusChanged{Member: m, From: membership.StatusUnknown}) == nil {
		t.Error("a false first report was accepted without a split")
	}
	c.Monitor().Disturbed = true
	if err := rule.Event(c, c.Nodes()[0], death); err != nil {
		t.Errorf("after packet loss: %v", err)
	}
}
