package quorum

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// strandedTime is the time after a holder's crash in which its lock is reported: the silence, and one interval each for the report
// and for rounding.
const strandedTime = (strandedIntervals + 2) * time.Second

func (w *world) free(n *sim.Node, token uint64) error {
	return w.on(n, func(ctx context.Context) error {
		_, err := adminAPI{w.processes[n].Group}.Free(ctx, token)
		return err
	})
}

// expiryOf returns what the admin API of a node says about the lock "backup".
func (w *world) expiryOf(n *sim.Node) locks.Expiry {
	w.t.Helper()
	var status struct {
		Locks []struct {
			Lock
			locks.Expiry
		}
	}
	w.must(w.on(n, func(ctx context.Context) error {
		text, _ := adminAPI{w.processes[n].Group}.StatusJSON(ctx)
		return json.Unmarshal(text, &status)
	}))
	for _, l := range status.Locks {
		if l.Name == "backup" {
			return l.Expiry
		}
	}
	w.t.Fatalf("the locks are %v", status.Locks)
	return locks.Expiry{}
}

func (w *world) reportsStranded(n *sim.Node) bool {
	isStranded := func(f hearsay.Finding) bool { return f.Kind == diagnosis.LockStranded }
	if slices.ContainsFunc(w.status(n).Findings, isStranded) {
		w.t.Error("Status has a finding, although the quorum works")
	}
	findings, err := w.leader().node.Findings()
	w.must(err)
	return slices.ContainsFunc(findings, isStranded)
}

// wantEqualTables fails unless all running voters have applied the log alike.
func (w *world) wantEqualTables() {
	w.t.Helper()
	w.until("equal tables", func() bool {
		l := w.leader()
		return l != nil && !slices.ContainsFunc(w.running(), func(p *process) bool {
			return p.isVoterOrLearner() && !slices.Equal(p.replica.table.Snapshot(), l.replica.table.Snapshot())
		})
	}, repairLimit)
}

func TestStrandedLockPassesOnWhenItsTimeLeftIsOver(t *testing.T) {
	scenario(t, threeVotersAndAClient(), func(w *world) {
		asker, client := w.others(w.leader().node)[0], w.Nodes()[3]
		token := w.hold(client, "backup", longTTL).tenure.token
		next := w.contend(asker, "backup", 0)
		w.run(strandedTime)
		if e := w.expiryOf(asker); e.IsStranded || e.SecondsLeft < longTTL.Seconds() || w.reportsStranded(asker) {
			w.t.Errorf("a renewed lock has %+v", e)
		}
		client.Crash()
		w.run(strandedTime)
		w.wantFinding(w.leader().node, diagnosis.LockStranded, `"backup"`, "on n3", fmt.Sprint("hearsay quorum free ", token))
		isReported, e := w.reportsStranded(asker), w.expiryOf(asker)
		if !e.IsStranded || !isReported {
			w.t.Errorf("a stranded lock has %+v", e)
		}
		w.run(time.Duration(e.SecondsLeft*float64(time.Second)) - time.Second)
		if next.holds() {
			w.t.Error("the lock has passed on early")
		}
		w.until("the takeover", next.holds, 2*time.Second)
	})
}

func TestLockIsFreedOnlyByItsTokenAndAfterItsRenewals(t *testing.T) {
	scenario(t, threeVotersAndAClient(), func(w *world) {
		asker, client := w.others(w.leader().node)[0], w.Nodes()[3]
		token := w.hold(client, "backup", time.Hour).tenure.token
		other := w.hold(client, "other", time.Hour).tenure.token
		next := w.contend(asker, "backup", time.Hour)
		w.run(strandedTime)
		w.wantError(w.free(asker, token), "n3 may still renew")
		w.wantError(w.free(asker, w.holders[job].token), "may still renew")
		w.wantError(w.free(asker, w.holders[0].token), "no lock has the token") // a shard
		client.Restart()
		w.run(2 * time.Second)
		w.wantError(w.free(asker, token), "n3 may still renew")
		w.run(strandedTime)
		w.wantError(w.free(asker, token-1), "no lock has the token")
		if next.tenure != nil {
			w.t.Fatal("a refused request has freed the lock")
		}
		w.must(w.free(client, token))
		w.until("the takeover", next.holds, time.Second)
		w.wantError(w.free(asker, token), "no lock has the token")
		w.wantError(w.try(asker, "other", 0), "held by n3")
		w.must(w.free(asker, other))
		w.run(time.Second) // the leader renews its findings once in each interval
		if !next.holds() || next.tenure.token <= token || w.reportsStranded(asker) {
			w.t.Errorf("the status is %+v", w.status(asker))
		}
	})
}

// The operator errs here. The old holder must still learn of that, and never get its token back.
func TestFreedHolderBehindAPartitionStopsWhenItIsBack(t *testing.T) {
	testenv.Slow(t)
	scenario(t, threeVotersAndAClient(), func(w *world) {
		voter, client := w.Nodes()[0], w.Nodes()[3]
		first := w.hold(client, "backup", time.Hour)
		next := w.contend(voter, "backup", time.Hour)
		client.CutOff(time.Minute)
		w.run(strandedTime)
		w.wantError(w.free(client, first.tenure.token), "only a leader")
		w.must(w.free(voter, first.tenure.token))
		w.until("the takeover", next.holds, time.Second)
		w.until("the end of the old holder", func() bool { return !first.holds() }, time.Minute+repairLimit)
		w.run(repairLimit)
		if s := w.status(client); !next.holds() || next.tenure.token <= first.tenure.token || s.Sessions != 5 {
			w.t.Errorf("the status is %+v", s)
		}
	})
}

func TestHolderThatIsBackOrSlowIsNotFreed(t *testing.T) {
	testenv.Slow(t)
	scenario(t, threeVotersAndAClient(), func(w *world) {
		voter, client := w.Nodes()[0], w.Nodes()[3]
		first := w.hold(client, "backup", time.Hour)
		client.CutOff(2 * strandedTime)
		w.run(2*strandedTime + repairLimit)
		w.wantError(w.free(voter, first.tenure.token), "may still renew")
		first.stop()
		w.run(time.Second)

		w.isUnwatched = true // such a member hardly shares shards
		w.interval = func(*sim.Node) time.Duration { return 2 * strandedTime }
		client.Restart()
		w.run(3 * strandedTime)
		slow := w.contend(client, "backup", time.Hour)
		w.until("the lock", slow.holds, 4*strandedTime)
		for range 10 {
			w.run(strandedTime / 2)
			w.wantError(w.free(voter, slow.tenure.token), "may still renew")
		}
	})
}

func TestFreeingOutlastsElectionsAndRestarts(t *testing.T) {
	testenv.Slow(t)
	scenario(t, threeVotersAndAClient(), func(w *world) {
		client, deposed := w.Nodes()[3], w.leader().node
		asker := w.others(deposed)[0]
		token := w.hold(client, "backup", time.Hour).tenure.token
		client.Crash()
		w.run(strandedTime)
		deposed.Crash()
		w.until("a leader", func() bool { return w.leader() != nil }, repairLimit)
		w.wantError(w.free(asker, token), "may still renew") // it might have renewed with the last leader
		w.run(strandedTime)
		w.must(w.free(asker, token))
		each(w.others(client, deposed), (*sim.Node).Crash)
		each(w.others(client), (*sim.Node).Start)
		w.run(repairLimit)
		w.must(w.try(deposed, "backup", 0))
		w.wantEqualTables()
	})
}

func TestFreeingSucceedsOnlyIfItIsCommitted(t *testing.T) {
	testenv.Slow(t)
	scenario(t, threeVotersAndAClient(), func(w *world) {
		client, deposed := w.Nodes()[3], w.leader().node
		token := w.hold(client, "backup", time.Hour).tenure.token
		client.Crash()
		w.run(strandedTime)
		deposed.CutOff(time.Hour)
		w.wantError(w.free(deposed, token), "only a leader")
		w.run(repairLimit)
		w.wantError(w.try(w.others(deposed)[0], "backup", 0), "held by n3")
	})
}

func TestAbandonedLockIsReleasedByItsMember(t *testing.T) {
	scenario(t, threeVotersAndAClient(), func(w *world) {
		voter, client := w.Nodes()[0], w.Nodes()[3]
		first := w.hold(client, "backup", time.Hour)
		first.tenure.Abandon(time.Minute, first.stop)
		w.run(2 * time.Second)
		if e := w.expiryOf(voter); !e.IsStranded || e.SecondsLeft > 59 || e.SecondsLeft < 57 {
			w.t.Errorf("an abandoned lock has %+v", e)
		}
		first.tenure.Resume()
		_ = w.free(voter, first.tenure.token) // the leader may not know yet, but the member does
		w.run(2 * time.Second)
		w.wantError(w.free(voter, first.tenure.token), "may still renew")
		first.tenure.Abandon(time.Minute, first.stop)
		w.run(3 * time.Second)
		if !first.holds() {
			w.t.Fatal("a refused request has freed the lock")
		}
		w.must(w.free(voter, first.tenure.token))
		w.must(w.try(client, "backup", 0))
	})
}
