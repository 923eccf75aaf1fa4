package quorum

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

// largeWorld returns a large group in which all members are candidates, and have a lease.
func largeWorld(t *testing.T, nodes int, link sim.Link) *world {
	w := newWorld(t, setup{nodes: nodes, seed: testenv.Seed(1), link: link})
	w.run(25*time.Second + w.upTo(time.Second))
	if slices.ContainsFunc(w.running(), func(p *process) bool { return p.remaining() == 0 }) {
		t.Fatalf("a member has no lease\n%s", w.describe())
	}
	return w
}

func TestHeirTakesOverALargeGroupWithoutAGap(t *testing.T) {
	testenv.Long(t)
	for _, roundTrip := range []time.Duration{2 * time.Millisecond, 80 * time.Millisecond} {
		w := largeWorld(t, 40, sim.Link{Latency: roundTrip / 2, Spread: time.Millisecond})
		w.Always("more of each lease is left than the margin of hearsay lock", func() error {
			for _, p := range w.running() {
				if p.remaining() < 850*time.Millisecond && !p.departure.hasStopBegun {
					return fmt.Errorf("%v has %v", p.node, p.remaining())
				}
			}
			return nil
		})
		for _, end := range []func(*sim.Node){(*sim.Node).Crash, func(n *sim.Node) { w.stop(n) }, (*sim.Node).Crash} {
			heir := w.leader().standby.voter
			if slices.ContainsFunc(w.running(), func(p *process) bool { return p.standby.voter != heir }) {
				t.Errorf("not all members keep in touch with %s", heir)
			}
			line := slices.DeleteFunc(w.leader().replica.voters(), func(v quorumv1.Voter) bool { return v.Member == w.leader().node.ID() })
			next := line[1].Member
			end(w.leader().node)
			if gap := w.timeWithoutLease(12 * time.Second); gap > 0 || w.leader().node.ID() != heir {
				t.Fatalf("at %v: a gap of %v, and %v leads instead of %s", roundTrip, gap, w.leader().node, heir)
			}
			if present, _ := w.leader().presentAndMissingVoters(); len(present) != 5 || w.leader().findStandbyVoter() != next {
				t.Fatalf("the voters are %v, want five, with %s as the heir", present, next)
			}
		}
	}
}

func TestLargeGroupOutlivesItsLeaderAndItsHeir(t *testing.T) {
	testenv.Slow(t)
	w := largeWorld(t, 40, sim.Link{})
	each([]*sim.Node{w.leader().node, w.Node(w.leader().standby.voter)}, (*sim.Node).Crash)
	if gap := w.timeWithoutLease(repairLimit); gap > 2*time.Second {
		t.Errorf("a gap of %v", gap)
	}
}

func TestNewLeaderOfALargeGroupMayStall(t *testing.T) {
	testenv.Slow(t)
	w := largeWorld(t, 40, sim.Link{})
	w.leader().node.Crash()
	w.until("a leader", func() bool { return w.leader() != nil }, repairLimit)
	for _, isYoung := range []bool{true, false} {
		before := w.leader()
		before.node.Pause(2 * time.Second)
		if w.run(repairLimit); (w.leader() == before) != isYoung {
			t.Errorf("%v leads after a pause of %v, which was new: %v", w.leader().node, before.node, isYoung)
		}
	}
}

func TestFewMembersPublishTheCharterUntilTheyAreOutOfSight(t *testing.T) {
	testenv.Slow(t)
	w := largeWorld(t, 48, sim.Link{})
	group := w.leader().id()
	var publishers []*sim.Node
	for _, member := range w.leader().adverts.group(group).members {
		publishers = append(publishers, w.Node(member))
	}
	if len(publishers) > maxSigners {
		t.Fatalf("%v publish it", publishers)
	}
	w.Split(publishers)
	w.run(time.Minute)
	for _, p := range w.running() {
		if p.adverts.group(group) == nil {
			t.Fatalf("new candidates beside %v would not hear of the group", p.node)
		}
	}
	w.Heal()
	w.until("leases for all", func() bool {
		return !slices.ContainsFunc(w.running(), func(p *process) bool { return p.remaining() == 0 })
	}, repairLimit)
}

func TestLeasesOfALargeGroupOutlastLoss(t *testing.T) {
	testenv.Long(t)
	w := largeWorld(t, 100, sim.Link{Latency: time.Millisecond, Loss: 0.05})
	if gap := w.timeWithoutLease(time.Duration(*samples) * 36 * time.Second); gap > 0 {
		t.Errorf("a member had no lease for %v", gap)
	}
}
