package quorum

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

func always(*sim.Node) bool { return true }

// wantOnlyOldMembers fails unless the status and the diagnosis of a node have one finding, which names the old members.
func (w *world) wantOnlyOldMembers(n *sim.Node, old ...*sim.Node) {
	w.t.Helper()
	var ids []string
	for _, n := range old {
		ids = append(ids, n.ID())
	}
	own, err := n.Findings()
	w.must(err)
	want := []hearsay.Finding{diagnosis.OfOldMembers(ids)}
	for _, got := range [][]hearsay.Finding{own, w.status(n).Findings} {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			w.t.Errorf("%v has the findings %v, want %v", n, got, want)
		}
	}
}

// storedState describes what the file of a process says.
func (p *process) storedState() string {
	return fmt.Sprint(p.log.Identity.AppendTo(nil), p.log.Last(), p.log.HardState())
}

func TestRolloutFromOldMembersHaltsAndCanGoBack(t *testing.T) {
	for name, index := range map[string]int{"voter": 1, "client": 3} {
		t.Run(name, func(t *testing.T) {
			s, log := threeVotersAndAClient(), new(bytes.Buffer)
			s.isOld, s.log = always, log
			s.link = sim.Link{Latency: time.Millisecond, Spread: 20 * time.Millisecond, Loss: 0.05}
			scenario(t, s, func(w *world) {
				first := w.Nodes()[index]
				w.stop(first)
				w.isOld = func(n *sim.Node) bool { return n != first }
				first.Start()
				w.until("the start", func() bool { return w.processes[first].runs() }, time.Second)
				before := w.processes[first].storedState()
				for range 600 {
					w.run(100 * time.Millisecond)
					if p := w.processes[first]; hearsay.Ready(first) == nil || p.runs() && p.session.wasLeased {
						w.t.Fatalf("%v takes part\n%s", first, w.describe())
					}
				}
				w.wantError(hearsay.Ready(first), "before 0.6")
				w.wantOnlyOldMembers(first, w.others(first, w.Nodes()[3])...)
				w.wantError(w.on(first, w.processes[first].Recover), "before 0.6")
				if !strings.Contains(log.String(), diagnosis.MemberTooOld) {
					w.t.Error("the log lacks the finding")
				}
				w.stop(first)
				if after := w.processes[first].storedState(); after != before {
					w.t.Errorf("the file has changed from %s to %s", before, after)
				}
				w.isOld = always
				first.Start()
				w.until("the way back", func() bool { return w.isAllHeld() && hearsay.Ready(first) == nil }, 2*repairLimit)
			})
		})
	}
}

func TestNoSecondGroupIsFoundedBesideOldMembers(t *testing.T) {
	crash := func(_ *world, nodes ...*sim.Node) { each(nodes, (*sim.Node).Crash) }
	for name, end := range map[string]func(*world, ...*sim.Node){"crash": crash, "stop": (*world).stopInTurn} {
		t.Run(name, func(t *testing.T) {
			scenario(t, setup{nodes: 3, isOld: always}, func(w *world) {
				old, group := slices.Clone(w.Nodes()), w.leader().id()
				w.isOld = nil
				var added []*sim.Node
				for i := range 3 {
					added = append(added, w.Add(fmt.Sprint("a", i)))
				}
				wantNoLease := func() {
					w.run(time.Minute)
					for _, n := range added {
						if p := w.processes[n]; p.id() != group || p.session.wasLeased {
							w.t.Fatalf("%v does not wait for the group of the old members\n%s", n, w.describe())
						}
					}
				}
				wantNoLease()
				w.wantOnlyOldMembers(added[0], old...)
				end(w, old...)
				wantNoLease()
				each(added, (*sim.Node).Restart)
				wantNoLease()
				each(old, (*sim.Node).Start)
				w.until("the same group", func() bool { return w.isAllHeld() && w.leader().id() == group }, 2*repairLimit)
			})
		})
	}
}

func TestWorkingGroupGoesOnWithoutAnOldMember(t *testing.T) {
	scenario(t, setup{nodes: 4, config: func(*sim.Node) Config { return Config{Expect: 3} }}, func(w *world) {
		leader := w.leader()
		voters := leader.replica.voters()
		at := slices.IndexFunc(voters, func(v quorumv1.Voter) bool { return v.Member != leader.node.ID() })
		old := w.Node(voters[at].Member)
		w.isOld = always
		old.Restart()
		w.run(2 * time.Minute)
		if w.leader() != leader || leader.replica.isVoterOrLearner(voters[at].Replica) || len(leader.replica.voters()) != 3 {
			w.t.Fatalf("the vote has not moved\n%s", w.describe())
		}
		if w.processes[old].remaining() > 0 {
			w.t.Error("the old member has a lease")
		}
		w.must(w.on(leader.node, func(ctx context.Context) error { return leader.Lead(ctx, "new", doNothing) }))
		w.wantOnlyOldMembers(leader.node, old)
	})
}

func TestOldGroupGoesOnAfterAStopOfAll(t *testing.T) {
	// The clients keep the first member from being isolated, so it sees the others die.
	config := func(n *sim.Node) Config { return Config{Expect: []int{3, 3, 3, 0, 0}[n.Index()]} }
	scenario(t, setup{nodes: 5, config: config, isOld: always}, func(w *world) {
		group, first, others := w.leader().id(), w.Nodes()[0], w.Nodes()[1:3]
		w.isOld = nil
		first.Restart()
		w.run(repairLimit)
		each(others, (*sim.Node).Crash)
		w.run(repairLimit)
		if p := w.processes[first]; p.adverts.hasOldMembers() {
			w.t.Errorf("the dead members %v count as too old", p.adverts.oldMembers)
		}
		w.Always("nobody is too old", func() error {
			if slices.ContainsFunc(w.running(), func(p *process) bool { return p.adverts.hasOldMembers() }) {
				return errOldMember
			}
			return nil
		})
		each(others, (*sim.Node).Start)
		w.until("the same group", func() bool { return w.isAllHeld() && hearsay.Ready(first) == nil }, 2*repairLimit)
		if w.leader().id() != group {
			w.t.Errorf("the group is new\n%s", w.describe())
		}
	})
}
