package quorum

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestGroupWaitsForTheGreatestExpectation(t *testing.T) {
	w := newWorld(t, setup{nodes: 3, config: func(n *sim.Node) Config { return Config{Expect: 3 + n.Index()%2} }})
	w.run(time.Minute)
	n := w.Node("n0")
	if s := w.status(n); !w.isNoneHeld() || s.State != StateForming || s.Candidates != 3 {
		t.Fatalf("the status is %+v", s)
	}
	w.wantFinding(n, findingForming, "waits for 4 candidates, and has 3 (n0, n1, n2)")
	w.wantFinding(n, findingExpect, "n0 expects 3", "n1 expects 4")
	w.wantError(w.on(n, w.processes[n].Recover), "no group to recover")
	w.wantError(w.on(n, func(context.Context) error { return w.processes[n].Lead(n.Context(time.Second), "other", doNothing) }), "waits for 4")
	w.Add("n3")
	w.wantVoters(3)
}

func TestTwiceTheExpectedCandidatesFoundOneGroup(t *testing.T) {
	scenario(t, setup{nodes: 6, config: expecting(3)}, func(w *world) {
		if groups := w.leader().adverts.groups; len(groups) != 1 || len(groups[0].members) != 6 {
			w.t.Error(w.describe())
		}
	})
}

func TestClientKeepsEmptyCandidatesFromFoundingASecondGroup(t *testing.T) {
	testenv.Slow(t)
	isLate := false
	s := setup{nodes: 7, prepare: func(n *sim.Node) bool { return isLate || n.Index() < 4 }}
	s.config = func(n *sim.Node) Config { return Config{Expect: 3 * min(n.Index(), 1)} }
	w := readyWorld(t, s)
	w.Split(w.Nodes()[1:4])
	w.run(time.Minute) // until no voter is in sight
	isLate = true
	each(w.Nodes()[4:], (*sim.Node).Restart)
	w.run(time.Minute)
	w.wantFinding(w.Node("n5"), findingLost, "n1, n2, n3")
}

// The newcomers are most of the members that they remember, so their views become current.
func TestNewcomersRememberAbsentMembersThroughCrashes(t *testing.T) {
	testenv.Slow(t)
	isLate := false
	w := newWorld(t, setup{nodes: 7, config: expecting(3), prepare: func(n *sim.Node) bool { return isLate || n.Index() < 3 }})
	w.run(30 * time.Second)
	newcomers := w.Nodes()[3:]
	each(newcomers, (*sim.Node).Crash)
	w.Split(newcomers)
	isLate = true
	each(newcomers, (*sim.Node).Start)
	w.run(2 * time.Minute)
	w.wantFinding(w.Node("n5"), findingForming, "n0, n1, n2")
	for range 2 {
		each(newcomers, (*sim.Node).Crash)
		each(newcomers, (*sim.Node).Start)
		w.run(2 * time.Minute)
		w.wantFinding(w.Node("n5"), findingForming, "n0, n1, n2")
	}
	w.Heal()
	w.wantVoters(5)
}

func TestFoundingAfterARestartWaitsOnlyForMembersThatRanAQuorum(t *testing.T) {
	testenv.Slow(t)
	expect := 5
	config := func(*sim.Node) Config { return Config{Expect: expect} }
	w := newWorld(t, setup{nodes: 5, config: config, prepare: func(n *sim.Node) bool { return n.ID() != "n3" }})
	w.run(10 * time.Second)
	each(w.Nodes(), (*sim.Node).Crash)
	expect = 3
	each(w.Nodes()[:3], (*sim.Node).Start)
	w.run(time.Minute)
	w.wantFinding(w.Node("n0"), findingForming, "has not arrived: n4;")
}

// The assumption about Expect is broken here, so the world must not watch the locks.
func TestTwoGroupsThatMeetSayHowToEndOne(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(t, setup{nodes: 7, config: expecting(3), isUnwatched: true})
	small := w.Nodes()[:3]
	w.Split(small)
	w.run(30 * time.Second)
	w.Heal()
	w.until("the meeting", func() bool { return w.Agreed() }, 5*time.Minute)
	w.run(30 * time.Second)
	for _, n := range w.Nodes() {
		w.wantFinding(n, findingConflict, "stop n0, n1, n2, delete quorum.db")
	}
	w.stop(small...)
	each(small, func(n *sim.Node) { fileOf(n).Bytes = nil })
	each(small, (*sim.Node).Start)
	w.isUnwatched = false
	w.wantVoters(5)
}

func TestStartRefusesWhatCannotWork(t *testing.T) {
	c, err := sim.New(sim.Options{Nodes: 3, SeedNodes: 1, Config: func(node int) hearsay.Config { return hearsay.Config{Observer: node == 1} }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := Start(c.Node("n0"), Config{Expect: -1}); err == nil || !strings.Contains(err.Error(), "Expect is -1") {
		t.Errorf("got %v", err)
	}
	c.Node("n2").Crash()
	for _, step := range []struct {
		node string
		want error
	}{{"n0", nil}, {"n0", hearsay.ErrOpen}, {"n1", hearsay.ErrObserver}, {"n2", hearsay.ErrClosed}} {
		if _, err := Start(c.Node(step.node), Config{Expect: 1, Dir: dataDir}); !errors.Is(err, step.want) {
			t.Errorf("%s: got %v, want %v", step.node, err, step.want)
		}
	}
}
