package clusterstate

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/sim"
)

// openOld gives a node a store that is too old, and that has the key 9.
func (r *rig) openOld(n *sim.Node) {
	t, err := attachmentOf(n)
	r.must(err)
	t.hasHandlers = true
	r.must(errors.Join(handle(t, n, syncMethod, (*Store).handleSync), handle(t, n, confirmMethod, (*Store).handleConfirm)))
	r.reopen(n)
	s := r.stores[n]
	s.storage = clusterstatev1.StorageUnspecified
	s.ledger.IsLoaded = true
	r.must(errors.Join(s.publish(), writeOps(s, setOp(9, 1))))
}

// wantFindings fails unless a node has findings of just these kinds.
func (r *rig) wantFindings(i int, kinds ...string) []hearsay.Finding {
	r.t.Helper()
	findings, err := r.node(i).Findings()
	r.must(err)
	if !slices.EqualFunc(findings, kinds, func(f hearsay.Finding, kind string) bool { return f.Kind == kind }) {
		r.t.Fatalf("n%d has the findings %v, want %v", i, findings, kinds)
	}
	return findings
}

func TestNothingIsExchangedWithAnOldMember(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3, Seed: seed}, func(i int) (Config, bool) { return Config{}, i < 2 })
		r.write(0, setOp(0, 1))
		r.openOld(r.node(2))
		old := r.store(2) // its writes overtake its advert
		r.must(errors.Join(old.attachment.Set(new(advert)), r.Run(time.Second), old.attachment.Set(&old.published)))
		r.must(r.Run(2 * troubleSeconds * time.Second))
		if hasKey(r.store(2), 0) || hasKey(r.store(0), 9) || hasKey(r.store(1), 9) {
			t.Error("a key was exchanged")
		}
		if f := r.wantFindings(0, diagnosis.MemberTooOld)[0]; !slices.Equal(f.Nodes, []string{"n2"}) {
			t.Errorf("the finding is %v", f)
		}
		_, err := r.do(0, time.Second, waitFor(All))
		r.must(err)
		_, err = r.do(1, time.Second, closeStore)
		r.must(errors.Join(err, r.Run(5*time.Second)))
		r.write(0, setOp(1, 1))
		if _, err := r.do(0, time.Second, waitFor(2)); !errors.Is(err, ErrTooFew) {
			t.Errorf("Wait gives %v", err)
		}
		if _, err := r.do(0, time.Minute, closeStore); err == nil {
			t.Error("Close takes the old member for a successor")
		}
	})
}

func TestStoreIsNotLoadedWhileAnOldMemberHasTheState(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 3, Seed: seed}, func(int) (Config, bool) { return Config{}, false })
		r.openOld(r.node(2))
		r.reopen(r.node(0))
		r.must(r.Run(2 * troubleSeconds * time.Second))
		r.wantFindings(0, diagnosis.MemberTooOld)
		if r.store(0).IsLoaded() || hearsay.Ready(r.node(0)) == nil {
			t.Error("the member is ready")
		}
		r.node(2).Crash()
		_, err := r.do(0, time.Minute, func(ctx context.Context, s *Store) error { return s.WaitLoaded(ctx) })
		r.must(err)
		if problem := r.finding(0, diagnosis.MemberTooOld); problem != "" {
			t.Errorf("a dead member %s", problem)
		}
	})
}

func TestMemberWhoseStorageIsLateIsNotTooOld(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 2, Seed: seed}, func(i int) (Config, bool) { return Config{}, i == 0 })
		r.Always("nobody is too old", func() error { return errUnless(len(r.store(0).oldMembers()) == 0, errNoStorage) })
		r.write(0, setOp(0, 1))
		r.reopen(r.node(1))
		late := r.store(1)
		late.storage = clusterstatev1.StorageUnspecified
		r.must(errors.Join(late.publish(), r.Run(20*time.Second)))
		late.storage = clusterstatev1.StorageMemory
		r.untilEqual(5 * time.Second)
	})
}
