package clusterstate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// filesWith counts the files that have a key.
func (r *rig) filesWith(key int) (count int) {
	for _, disk := range r.disks {
		count += min(1, len(readDisk(r.t, disk.Bytes).Snapshot().Get(plainField, setOp(key, 0).Key)))
	}
	return count
}

// Of 10 members, 8 take part.
func TestWaitCountsParticipantsWithTheirFiles(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 10, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return Config{File: "state.db"}, i < 8 })
	r.write(0, setOp(100, 1)) // then the files rest
	r.must(r.Run(100 * time.Millisecond))
	for key, test := range []struct{ members, files int }{{1, 1}, {2, 2}, {7, 7}, {8, 8}, {All, 8}} {
		r.write(0, setOp(key, 1))
		if took, err := r.do(0, time.Second, waitFor(test.members)); err != nil || r.filesWith(key) != test.files || took > 50*time.Millisecond {
			t.Errorf("Wait for %d gives %v after %v, and %d files have the write", test.members, err, took, r.filesWith(key))
		}
	}
	if took, err := r.do(0, time.Second, waitFor(9)); !errors.Is(err, ErrTooFew) || !strings.Contains(err.Error(), "only 8") || took > 0 {
		t.Errorf("Wait for 9 gives %v after %v", err, took)
	}
	if _, err := r.do(0, time.Second, waitFor(0)); err == nil {
		t.Error("Wait for 0 succeeds")
	}
}

func TestWaitReplacesMembersThatFail(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		r := newRig(t, sim.Options{Nodes: 8, Seed: seed}, withFiles)
		neighbours := slices.Clone(r.store(0).peers)
		r.Node(neighbours[0].id).Crash()
		r.disks[r.Node(neighbours[1].id)].Err = syscall.ENOSPC
		r.write(0, setOp(1, 1))
		if took, err := r.do(0, time.Minute, waitFor(3)); err != nil || took > 2*firstRound {
			t.Errorf("Wait gives %v after %v", err, took)
		}
		_, err := r.do(0, 20*time.Second, waitFor(All))
		if !errors.Is(err, ErrUnconfirmed) || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "by 1 of 7 members") ||
			!strings.Contains(err.Error(), neighbours[1].id+": "+ErrFile.Error()) {
			t.Errorf("Wait for all gives: %v", err)
		}
		if _, err := r.do(0, time.Minute, waitFor(8)); !errors.Is(err, ErrTooFew) {
			t.Errorf("Wait for 8 gives: %v", err)
		}
	})
}

// A write without effect, such as a value below a maximum, rests on an entry of another member.
func TestWaitCoversWhatASkippedWriteHasSeen(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Link: sim.Link{Latency: time.Millisecond}}, withFiles)
	r.write(0, setOp(1, 10_000))
	r.Cut(r.node(0), r.node(2))
	r.must(r.Until(func() bool { return hasKey(r.store(1), 1) }, time.Second))
	r.write(1)
	if _, err := r.do(1, time.Second, waitFor(3)); err != nil || r.filesWith(1) != 3 {
		t.Errorf("Wait gives %v, and %d files have the entry", err, r.filesWith(1))
	}
}

func TestFullDiskFailsWaitAndLosesNothing(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, withFiles)
	r.disks[r.node(0)].Err = syscall.ENOSPC
	for key := range 3 {
		r.write(0, setOp(key, 100))
		if _, err := r.do(0, time.Minute, waitFor(2)); !errors.Is(err, ErrFile) || !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("Wait gives %v", err)
		}
		r.must(r.Run(2 * time.Second))
	}
	if r.finding(0, "clusterstate-file") == "" {
		t.Error("there is no finding")
	}
	r.disks[r.node(0)].Err = nil
	r.must(r.Run(3 * time.Second))
	if r.filesWith(0)+r.filesWith(1)+r.filesWith(2) != 6 || r.finding(0, "clusterstate-file") != "" {
		t.Error("the file has not recovered by itself")
	}
}

func TestFileStaysNearTheSizeOfTheState(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, withFiles)
	const keys, valueBytes = 20, 5000
	for i := range 500 {
		r.write(0, setOp(i%keys, valueBytes), ledger.Op{Kind: ledger.Remove, Field: plainField, Key: setOp((i+1)%keys, 0).Key})
		r.must(r.Run(300 * time.Millisecond))
		if size := len(r.disks[r.node(0)].Bytes); size > 2*keys*valueBytes+compactionSlack {
			t.Fatalf("the file has %d bytes", size)
		}
	}
	r.node(0).Leave() // without Close
	r.must(r.Run(time.Second))
	if file := readDisk(t, r.disks[r.node(0)].Bytes); file.Fingerprint() != r.store(0).ledger.Fingerprint() {
		t.Errorf("the file differs, with %d entries", file.Snapshot().Len())
	}
}

func TestLocalWritesReachTheFileAtOnce(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, withFiles)
	for key := range 3 {
		r.write(0, setOp(key, 1))
		r.must(r.Run(time.Millisecond))
		if r.filesWith(key) != 1 {
			t.Errorf("the file lacks write %d", key)
		}
	}
}

func TestWritesDoNotHurryAFailingDisk(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, withFiles)
	r.disks[r.node(0)].Err = syscall.ENOSPC
	for key := range 50 {
		r.write(0, setOp(key, 1))
		r.must(r.Run(saveInterval / 100))
	}
	if failures := r.store(0).file.failures; failures == 0 || failures > 2 {
		t.Errorf("%d saves have failed in half an interval", failures)
	}
}

func keptBy(members int) func(context.Context, *Store) error {
	return func(ctx context.Context, s *Store) error { return s.waitUntilKept(ctx, members) }
}

// Only the first member has a file.
func TestPartitionLeavesOnlyWritesWithoutAFileUnconfirmed(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, withFilesOn(1))
	r.write(1, setOp(0, 1))
	if _, err := r.do(1, time.Second, keptBy(0)); err != nil || r.filesWith(0) != 1 {
		t.Errorf("the wait gives %v, and %d files have the write", err, r.filesWith(0))
	}
	r.Split(r.Nodes()[:1])
	for key := 1; key <= 2; key++ { // before and after the members have declared each other dead
		r.write(0, setOp(key, 1))
		if _, err := r.do(0, time.Second, keptBy(0)); err != nil || r.filesWith(key) != 1 {
			t.Errorf("with a file, the wait gives %v, and %d files have the write", err, r.filesWith(key))
		}
		r.write(1, setOp(key, 1))
		for _, members := range []int{0, All} {
			if _, err := r.do(1, time.Second, keptBy(members)); !errors.Is(err, ErrUnconfirmed) || !strings.Contains(err.Error(), "n0") {
				t.Errorf("without a file, the wait for %d gives %v", members, err)
			}
		}
		r.must(r.Run(time.Minute))
	}
}

func TestOnlyParticipantConfirmsWritesWithoutAFile(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(i int) (Config, bool) { return Config{}, i == 0 })
	r.write(0, setOp(0, 1))
	if took, err := r.do(0, time.Second, keptBy(0)); err != nil || took > 0 {
		t.Errorf("the wait gives %v after %v", err, took)
	}
}
