package quorum

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func releaseFileOf(n *sim.Node) *logfile.Memory {
	return diskOf(n).File(filepath.Join(dataDir, releaseFileName))
}

// stopInTurn also waits for a stop that uses up its time limits.
func (w *world) stopInTurn(nodes ...*sim.Node) {
	w.t.Helper()
	for _, n := range nodes {
		stopCleanly(n)
		w.until("a stop", func() bool { return !n.Running() }, time.Minute)
	}
}

func TestUnconfirmedReleaseOutlastsARestart(t *testing.T) {
	testenv.Slow(t)
	for role, index := range map[string]int{"voter": 2, "client": 3} {
		t.Run(role, func(t *testing.T) {
			scenario(t, threeVotersAndAClient(), func(w *world) {
				n := w.Nodes()[index]
				w.hold(n, "backup", time.Hour)
				w.stopInTurn(w.Nodes()...)
				n.Restart() // this process finds no quorum either
				w.run(3 * time.Second)
				w.stopInTurn(n)
				each(w.Nodes(), (*sim.Node).Restart)
				w.run(repairLimit)
				w.must(w.try(w.Nodes()[0], "backup", 0))
				if left := releaseFileOf(n).Bytes; left != nil {
					w.t.Errorf("the file still has %s", left)
				}
			})
		})
	}
}

func TestSavedReleaseFreesNoLockInUse(t *testing.T) {
	scenario(t, threeVotersAndAClient(), func(w *world) {
		other, n := w.Nodes()[0], w.Nodes()[3]
		ended := w.hold(n, "backup", time.Hour)
		w.hold(n, "running", time.Hour)
		n.CutOff(4 * time.Second)
		ended.stop()
		w.run(3 * time.Second)
		backup := releaseFileOf(n).Bytes
		n.Restart()
		w.run(repairLimit)
		w.wantError(w.try(other, "running", 0), "held by "+n.ID())

		w.hold(n, "backup", time.Hour)
		releaseFileOf(n).Bytes = backup
		n.Restart()
		w.run(repairLimit)
		w.wantError(w.try(other, "backup", 0), "held by "+n.ID())
	})
}

func TestStopSavesNoReleaseForWorkThatGoesOn(t *testing.T) {
	scenario(t, threeVotersAndAClient(), func(w *world) {
		n := w.Nodes()[3]
		stubborn := func(context.Context, uint64) error { return n.WaitSignal(context.Background(), nil) }
		n.Go(func() {
			_ = w.processes[n].LeadWith(context.Background(), "backup", LeadOptions{TTL: time.Hour}, stubborn)
		})
		w.run(time.Second)
		w.stopInTurn(n)
		n.Restart()
		w.run(repairLimit)
		w.wantError(w.try(n, "backup", 0), "held by "+n.ID())
	})
}

func TestStopLogsAReleaseThatCannotBeSaved(t *testing.T) {
	for cause, isMemory := range map[string]bool{"no lasting data directory": true, "the disk is full": false} {
		var log strings.Builder
		s := threeVotersAndAClient()
		s.isMemory, s.log = isMemory, &log
		w := readyWorld(t, s)
		n := w.Nodes()[3]
		if !isMemory {
			releaseFileOf(n).Err = errors.New(cause)
		}
		w.hold(n, "backup", time.Hour)
		n.CutOff(time.Hour)
		w.stopInTurn(n)
		for _, want := range []string{"cannot be saved", "lock=backup held_for=1h15m0s", cause} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log lacks %q:\n%s", want, &log)
			}
		}
	}
}

func TestReleaseFileReadsOnlyItsVersion(t *testing.T) {
	const first = `{"version":1,"releases":[{"group":1,"session":2,"wishes_version":3,"name":"lead/a","token":4,"period_microseconds":5}]}`
	file, want := newReleaseFile(t.TempDir(), nil), []release{{1, 2, 3, "lead/a", 4, 5}}
	for _, text := range []string{first, first[:40], strings.Replace(first, "1", "2", 1)} {
		err := os.WriteFile(file.path, []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		got, err := file.read()
		if isValid := text == first; isValid != (err == nil) || isValid != slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	for _, all := range [][]release{want, nil, nil} {
		writeErr := file.write(all)
		got, err := file.read()
		if writeErr != nil || err != nil || !slices.Equal(got, all) {
			t.Errorf("got %v, %v, %v, want %v", got, writeErr, err, all)
		}
	}
}
