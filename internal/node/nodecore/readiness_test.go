package nodecore

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

// The times in this file are literals, because docs/operate/maintenance.md promises them.

// addPart adds a part whose need the test can change.
func (n *fakeNode) addPart(first nodeapi.Need) *nodeapi.Need {
	n.m.AddPart(func() nodeapi.Need { return first })
	return &first
}

// wantUnready checks the reason why the node is not ready.
func (n *fakeNode) wantUnready(reason string) {
	n.t.Helper()
	err := n.m.Ready()
	if err == nil || err.Error() != reason {
		n.t.Fatalf("after %v, Ready returns %v, want %q", n.now.Sub(1), err, reason)
	}
}

func (n *fakeNode) wantReady() {
	n.t.Helper()
	err := n.m.Ready()
	if err != nil {
		n.t.Fatalf("after %v, the node is not ready: %v", n.now.Sub(1), err)
	}
}

// wantToGiveUpIn checks that the node waits for a need for exactly a time.
func (n *fakeNode) wantToGiveUpIn(d time.Duration, need *nodeapi.Need) {
	n.t.Helper()
	n.run(d - 1)
	n.wantUnready(need.Text)
	n.run(1)
	n.wantReady()
}

func TestNodeIsReadyWhenNoPartHasANeed(t *testing.T) {
	n := newFakeNode(t, 0)
	vote := n.addPart(nodeapi.Need{Text: "no vote"})
	replicas := n.addPart(nodeapi.Need{Text: "no replicas"})
	n.wantUnready("no vote")
	n.run(time.Second)
	*vote = nodeapi.Need{}
	n.wantUnready("no replicas")
	*replicas = nodeapi.Need{}
	n.wantReady()
	n.run(time.Minute)
	if n.log.Len() > 0 || len(n.tasks) > 0 {
		t.Errorf("%d parts are still watched, and the log has %q", len(n.tasks), n.log.String())
	}
}

func TestOnlyAPendingViewDelaysReadiness(t *testing.T) {
	n := newFakeNode(t, 0)
	n.show(membership.FreshnessPending)
	n.run(time.Minute)
	n.wantUnready(errViewPending.Error())
	n.show(membership.FreshnessStale)
	n.wantReady()
}

// A part cannot tell what the others can give it before the node knows them.
func TestNeedsDoNotCountWhileTheViewIsPending(t *testing.T) {
	for name, early := range map[string]nodeapi.Need{"no need": {}, "the same need": {Text: "no vote"}} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t, 0)
			n.show(membership.FreshnessPending)
			need := n.addPart(early)
			n.run(time.Minute - 1)
			*need = nodeapi.Need{Text: "no vote"}
			n.show(membership.FreshnessCurrent)
			n.run(1)
			n.wantToGiveUpIn(20*time.Second, need)
		})
	}
}

func TestReadinessGivesUpOnANeedWithoutProgress(t *testing.T) {
	for _, row := range []struct{ probeInterval, patience time.Duration }{
		{time.Second, 20 * time.Second},
		{100 * time.Millisecond, 20 * time.Second},
		{3 * time.Second, time.Minute},
	} {
		t.Run(fmt.Sprint(row.probeInterval), func(t *testing.T) {
			n := newFakeNode(t, row.probeInterval)
			n.wantToGiveUpIn(row.patience, n.addPart(nodeapi.Need{Text: "no vote"}))
			n.run(time.Minute)
			log := n.log.String()
			if strings.Count(log, "level=WARN") != 1 || !strings.Contains(log, "no vote") {
				t.Errorf("want one warning that names the need, got %q", log)
			}
		})
	}
}

func TestReadinessWaitsForANeedThatMakesProgress(t *testing.T) {
	for name, advance := range map[string]func(*nodeapi.Need){
		"count": func(need *nodeapi.Need) { need.Progress++ },
		"text":  func(need *nodeapi.Need) { need.Text += "." },
	} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t, 0)
			need := n.addPart(nodeapi.Need{Text: "copying"})
			for range 5 {
				n.run(19*time.Second - 1)
				n.wantUnready(need.Text)
				advance(need)
				n.run(1)
			}
			n.wantToGiveUpIn(20*time.Second, need)
		})
	}
}

func TestReadinessNeverGivesUpOnAnEssentialNeed(t *testing.T) {
	n := newFakeNode(t, 0)
	need := n.addPart(nodeapi.Need{Text: "wrong type", IsEssential: true})
	n.run(5 * time.Minute)
	n.wantUnready("wrong type")
	*need = nodeapi.Need{}
	n.wantReady()
}

func TestEachPartHasItsOwnTimeForProgress(t *testing.T) {
	n := newFakeNode(t, 0)
	n.addPart(nodeapi.Need{Text: "no vote"})
	n.run(15 * time.Second)
	n.wantToGiveUpIn(20*time.Second, n.addPart(nodeapi.Need{Text: "no replicas"}))
}

func TestSatisfiedPartIsAskedAgainOnlyWhenAnotherIsAdded(t *testing.T) {
	n := newFakeNode(t, 0)
	need := n.addPart(nodeapi.Need{})
	n.run(time.Second)
	*need = nodeapi.Need{Text: "no vote"}
	err := n.m.WhyNotReady()
	if err != nil {
		t.Fatalf("a part that was satisfied counts again: %v", err)
	}
	n.addPart(nodeapi.Need{})
	n.wantToGiveUpIn(20*time.Second, need)
}

func TestNewPartDoesNotRenewTheWaitForAStalledOne(t *testing.T) {
	n := newFakeNode(t, 0)
	n.addPart(nodeapi.Need{Text: "no vote"})
	n.run(20 * time.Second)
	n.addPart(nodeapi.Need{})
	n.wantReady()
}

func TestRemovedPartIsForgotten(t *testing.T) {
	for name, first := range map[string]nodeapi.Need{"satisfied": {}, "in need": {Text: "closed", IsEssential: true}} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t, 0)
			need := first
			remove := n.m.AddPart(func() nodeapi.Need { return need })
			n.run(time.Second)
			remove()
			need = nodeapi.Need{Text: "closed", IsEssential: true}
			n.addPart(nodeapi.Need{})
			n.run(time.Second)
			if len(n.tasks) > 0 {
				t.Error("the part is still watched")
			}
			n.wantReady()
		})
	}
}

func TestReadyNodeStaysReady(t *testing.T) {
	n := newFakeNode(t, 0)
	n.wantReady()
	n.addPart(nodeapi.Need{Text: "no vote", IsEssential: true})
	n.show(membership.FreshnessPending)
	n.run(time.Second)
	n.wantReady()
	if len(n.tasks) > 0 {
		t.Error("a ready node watches a part")
	}
}

func TestDiagnosisDoesNotMakeANodeReady(t *testing.T) {
	n := newFakeNode(t, 0)
	err := n.m.WhyNotReady()
	if err != nil {
		t.Fatal(err)
	}
	n.addPart(nodeapi.Need{Text: "no vote"})
	n.wantUnready("no vote")
}

// drain runs a Drain without steps. It waits for nobody if the node has not joined.
func (n *fakeNode) drain() {
	n.t.Helper()
	err := n.m.Drain(context.Background(), n.m.SetHealth)
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *fakeNode) setHealth(health membership.Health) {
	n.t.Helper()
	err := n.m.SetHealth(health)
	if err != nil {
		n.t.Fatal(err)
	}
}

func TestShutdownEndsReadiness(t *testing.T) {
	for name, row := range map[string]struct {
		stop func(*fakeNode)
		want error
	}{
		"drain": {(*fakeNode).drain, errShuttingDown},
		"leave": {func(n *fakeNode) { n.m.BeginLeave(context.Background(), n.now) }, errShuttingDown},
		"close": {func(n *fakeNode) { n.m.End(nil) }, ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t, 0)
			n.wantReady()
			row.stop(n)
			n.wantUnready(row.want.Error())
		})
	}
}

func TestBadHealthEndsReadinessOnlyInADrain(t *testing.T) {
	n := newFakeNode(t, 0)
	n.setHealth(membership.HealthUnhealthy)
	n.wantReady()
	n.drain()
	n.setHealth(membership.HealthUnhealthy)
	n.wantUnready(errShuttingDown.Error())
	n.setHealth(membership.HealthDegraded)
	n.wantReady()
}

func TestMockHasNoReadiness(t *testing.T) {
	remove := nodeapi.NoHost.AddPart(func() nodeapi.Need {
		t.Error("the part is asked")
		return nodeapi.Need{}
	})
	remove()
}

func TestEssentialNeedCountsAfterAPartWasSatisfied(t *testing.T) {
	for name, first := range map[string]nodeapi.Need{"satisfied": {}, "given up": {Text: "stuck"}} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t, 0)
			need := n.addPart(first)
			n.run(time.Minute)
			*need = nodeapi.Need{Text: "disk full", IsEssential: true}
			n.wantUnready("disk full")
			n.run(time.Minute)
			*need = nodeapi.Need{Text: "copying"}
			n.wantUnready("copying")
			*need = nodeapi.Need{}
			n.wantReady()
		})
	}
}

// Until the quorum works, nobody can send replicas. They are due afterwards.
func TestPartsAreAskedAgainWhileAnotherWaits(t *testing.T) {
	for wait, need := range map[time.Duration]nodeapi.Need{
		time.Minute:      {Text: "no lease", IsEssential: true},
		10 * time.Second: {Text: "no vote"},
	} {
		t.Run(need.Text, func(t *testing.T) {
			n := newFakeNode(t, 0)
			replicas := n.addPart(nodeapi.Need{})
			n.run(time.Second)
			vote := n.addPart(need)
			n.run(wait)
			*vote, *replicas = nodeapi.Need{}, nodeapi.Need{Text: "no replicas"}
			n.wantUnready("no replicas")
		})
	}
}

func TestNeedsThatTakeTurnsMakeNoProgress(t *testing.T) {
	n := newFakeNode(t, 0)
	moving := nodeapi.Need{Text: "moving"}
	first, second := n.addPart(moving), n.addPart(nodeapi.Need{})
	for range 13 { // each has the need for 3 s at a time, so the first one's 20 s end in the last turn
		n.wantUnready(moving.Text)
		n.run(3 * time.Second)
		*first, *second = *second, *first
	}
	n.run(3 * time.Second)
	n.wantReady()
}
