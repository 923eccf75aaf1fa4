package logfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestFullDiskLosesNothing(t *testing.T) {
	testenv.Long(t)
	if name := os.Getenv(childVariable); name != "" {
		writeToFullDisk(t, name)
		startOnFullDisk(t, filepath.Dir(name))
		return
	}
	command := child(t, filepath.Join(t.TempDir(), "state.db"))
	command.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if output, err := command.CombinedOutput(); errors.Is(err, syscall.EPERM) {
		testenv.Unavailable(t, "a small disk needs a mount namespace, and so root: %v", err)
	} else if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}

// startOnFullDisk has no room for the data directory. It runs in a mount namespace of its own.
func startOnFullDisk(t *testing.T, folder string) {
	must(t, syscall.Mount("tmpfs", folder, "tmpfs", 0, "nr_inodes=1"))
	ctx, m := testenv.Context(t), startIn(t, filepath.Join(folder, "data"), "n2")
	last := seriesOf(m.store).advance(t)
	if err := m.store.Wait(ctx, 1); !errors.Is(err, clusterstate.ErrFile) || !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("without a data directory, Wait returns %v", err)
	}
	must(t, syscall.Mount("tmpfs", folder, "tmpfs", syscall.MS_REMOUNT, "nr_inodes=100"))
	must(t, m.store.Close(ctx))
	if got := readSeries(t, m.node, ""); got != last {
		t.Errorf("the file has update %d, want %d", got, last)
	}
}

// writeToFullDisk runs in a mount namespace of its own.
func writeToFullDisk(t *testing.T, name string) {
	const diskBytes = 2 << 20
	folder, ctx := filepath.Dir(name), testenv.Context(t)
	must(t, syscall.Mount("tmpfs", folder, "tmpfs", 0, "size=2m"))
	filler := filepath.Join(folder, "filler")
	fill := func(free int64) {
		if err := os.WriteFile(filler, make([]byte, diskBytes+1), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("the disk is not full: %v", err)
		}
		info, err := os.Stat(filler)
		must(t, err)
		must(t, os.Truncate(filler, info.Size()-free))
	}
	node := startNode(t)
	hasFinding := func() bool {
		findings, err := node.Findings()
		must(t, err)
		return slices.ContainsFunc(findings, func(f hearsay.Finding) bool { return f.Kind == "clusterstate-file" })
	}

	fill(0) // not even the header has room
	store := openStore(t, node, name)
	must(t, store.WaitLoaded(ctx))
	s, last := seriesOf(store), int64(0)
	for round := range 2 {
		for range 3 {
			s.advance(t)
			err := store.Wait(ctx, 1)
			if !errors.Is(err, clusterstate.ErrFile) || !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), name) {
				t.Fatalf("on a full disk, Wait returns %v", err)
			}
		}
		testenv.Eventually(t, "the finding", hasFinding)
		must(t, os.Remove(filler))
		testenv.Eventually(t, "the end of the finding", func() bool { return !hasFinding() })
		last = s.advance(t)
		must(t, store.Wait(ctx, 1))
		if round == 0 {
			fill(seriesBytes / 2) // the next delta is torn
		}
	}
	must(t, store.Close(ctx))
	if got := readSeries(t, node, name); got != last {
		t.Errorf("the file has update %d, want %d", got, last)
	}
}
