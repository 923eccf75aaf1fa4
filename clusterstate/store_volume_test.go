package clusterstate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// stopNode drains a node, lets it leave, and returns the result of the leave.
func (r *rig) stopNode(i int) (err error) {
	r.t.Helper()
	n, isDone := r.node(i), false
	n.Go(func() {
		_ = n.Drain(n.Context(20 * time.Second)) // it fails if a member is silent
		err, isDone = n.LeaveAndWait(n.Context(20*time.Second)), true
	})
	r.must(r.Until(func() bool { return isDone }, time.Minute))
	return err
}

// askAboutFirst returns what the second node says about the volume of the first.
func (r *rig) askAboutFirst(abandoned ...string) error {
	r.t.Helper()
	_, err := r.do(1, 3*time.Second, func(ctx context.Context, _ *Store) error {
		return hearsay.WaitSafeToDiscard(ctx, r.node(1), []string{"n0"}, abandoned...)
	})
	return err
}

func (r *rig) wantKept(reason string) {
	r.t.Helper()
	if err := r.askAboutFirst(); err == nil || !strings.Contains(err.Error(), reason) || !strings.Contains(err.Error(), "-abandon cluster-state") {
		r.t.Fatalf("got %v, want an error with %q", err, reason)
	}
	r.must(r.askAboutFirst("cluster-state"))
}

func TestVolumeMayGoOnceAnotherFileHasTheState(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, withFiles)
	r.write(0, setOp(1, 1))
	_, err := r.do(0, time.Second, closeStore)
	r.must(err)
	if r.filesWith(1) < 2 {
		t.Error("no other file has the write")
	}
	r.must(r.stopNode(0))
	r.must(r.askAboutFirst())
}

func TestVolumeOfACrashedMemberMayHaveWrites(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, withFiles)
	r.node(0).Crash()
	r.must(r.Run(time.Minute))
	r.must(r.askAboutFirst()) // nobody uses cluster state
	r.write(1, setOp(1, 1))
	r.wantKept("may be only on n0")

	r.node(0).Start()
	r.untilEqual(time.Minute)
	r.must(r.stopNode(0))
	r.must(r.askAboutFirst())
}

func TestVolumeWithTheOnlyFileIsKept(t *testing.T) {
	for name, configure := range map[string]func(int) (Config, bool){
		"others in memory":      withFilesOn(1),
		"others without stores": func(index int) (Config, bool) { return Config{File: "state.db"}, index == 0 },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, configure)
			r.write(0, setOp(1, 1))
			r.must(r.stopNode(0))
			r.wantKept("no other member has saved the cluster state of n0")
		})
	}
}

func TestLeaveFailsIfNoOtherMemberCanSave(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, withFiles)
	r.disks[r.node(1)].Err, r.disks[r.node(2)].Err = syscall.ENOSPC, syscall.ENOSPC
	r.write(0, setOp(1, 1))
	if err := r.stopNode(0); !errors.Is(err, ErrUnconfirmed) || errors.Is(err, ErrFile) {
		t.Errorf("Leave returns %v", err)
	}
	r.wantKept("no other member has saved")
}

func TestLeaveTriesAnotherMemberIfOneCannotSave(t *testing.T) {
	for full := 1; full <= 2; full++ {
		r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, withFiles)
		r.disks[r.node(full)].Err = syscall.ENOSPC
		r.write(0, setOp(1, 1))
		r.must(r.stopNode(0))
		r.must(r.askAboutFirst())
	}
}

func TestLeaveFailsIfTheOthersFallSilent(t *testing.T) {
	for name, row := range map[string]struct {
		silence time.Duration
		fails   bool
	}{"during the stop": {0, true}, "long before": {2 * time.Minute, false}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, withFiles)
			r.node(1).Crash()
			r.must(r.Run(row.silence))
			r.write(0, setOp(1, 1))
			if err := r.stopNode(0); errors.Is(err, ErrUnconfirmed) != row.fails {
				t.Errorf("Leave returns %v", err)
			}
		})
	}
}

// newDurableRig returns three members that keep their state files, and have one write.
func newDurableRig(t *testing.T) *rig {
	config := func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	r := newRig(t, sim.Options{Nodes: 3, SeedNodes: 3, Seed: testenv.Seed(1), Config: config}, withFiles)
	r.write(0, setOp(1, 1))
	return r
}

// The member may have run while all others were down. They still know its ID, so the other parts can be checked.
func TestSavedLeaveDoesNotVouchAfterAStopOfAll(t *testing.T) {
	r := newDurableRig(t)
	r.must(r.stopNode(0))
	r.must(r.Run(time.Second))
	r.node(1).Crash()
	r.node(2).Crash()
	r.node(1).Start()
	r.node(2).Start()
	r.must(r.Run(30 * time.Second))
	r.wantKept("no running member knows of a clean leave")
}

func TestLeaveIsRememberedAfterARollingRestart(t *testing.T) {
	r := newDurableRig(t)
	r.must(r.stopNode(0))
	r.must(r.Run(2 * time.Hour))
	for _, i := range []int{1, 2} {
		r.must(r.stopNode(i))
		r.node(i).Start()
		r.must(r.Run(10 * time.Second))
	}
	r.must(r.askAboutFirst())
}

// Most new members first ask only each other.
func TestLeaveIsRememberedByLaterMembers(t *testing.T) {
	testenv.Slow(t)
	r := newDurableRig(t)
	r.must(r.stopNode(0))
	r.must(r.Run(2 * time.Hour))
	for i := range 20 {
		r.Add(fmt.Sprintf("new%02d", i))
	}
	r.must(r.Run(10 * time.Second))
	const first = 3 // of the new members, and the only one that stays
	for i := len(r.Nodes()) - 1; i > 0; i-- {
		if i != first {
			r.must(r.stopNode(i))
		}
	}
	_, err := r.do(first, 3*time.Second, func(ctx context.Context, _ *Store) error {
		return hearsay.WaitSafeToDiscard(ctx, r.node(first), []string{"n0", "n1", "n2"})
	})
	r.must(err)
}

func TestRememberedLeaveDoesNotVouchForALaterRun(t *testing.T) {
	r := newDurableRig(t)
	r.must(r.stopNode(0))
	r.node(0).Start()
	r.must(r.Run(10 * time.Second))
	r.node(0).Crash()
	r.must(r.Run(time.Minute))
	r.wantKept("may be only on n0")
}
