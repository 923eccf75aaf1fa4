//go:build linux

package serftrial

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var (
	isTrial    = flag.Bool("trial", false, "run the tests that need a machine without other load")
	size       = flag.Int("processes", 16, "members of each cluster of the trial")
	runs       = flag.Int("runs", 10, "runs of the trial, each with a cluster that moves and one that stays on memberlist")
	sideBySide = flag.Int("side-by-side", 5, "runs of the trial at a time")
)

const (
	// extraLoss is how many percentage points more of the deliveries a move may lose than the baseline.
	extraLoss = 0.5
	// aftermath is the time for which a cluster runs on after its last change. It is longer than
	// either library needs to declare a member dead.
	aftermath = 10 * time.Second
)

// build compiles the programs once for all tests.
var build func() (Programs, error)

func TestMain(m *testing.M) {
	folder, err := os.MkdirTemp("", "serftrial")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(folder)
	build = sync.OnceValues(func() (Programs, error) { return Build(folder) })
	m.Run()
}

func programs(t *testing.T) Programs {
	t.Helper()
	built, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return built
}

func needsTrial(t *testing.T) {
	t.Helper()
	if !*isTrial {
		testenv.NotApplicable(t, "a busy machine changes the result: run it with make memberlist-trial")
	}
	if *size < 4 || *size > MaxSize || *runs < 1 || *sideBySide < 1 {
		t.Fatalf("-processes must be from 4 to %d, and -runs and -side-by-side at least 1", MaxSize)
	}
}

// finish closes a cluster, and saves its log. "go test -artifacts" keeps that file.
func finish(t *testing.T, c *Cluster, name string) error {
	var log bytes.Buffer
	return errors.Join(c.Close(), c.WriteLog(&log), os.WriteFile(filepath.Join(t.ArtifactDir(), name+".log"), log.Bytes(), 0o644))
}

func wantNone(t *testing.T, what string, lines []string) {
	t.Helper()
	if list(t, what, lines); len(lines) > 0 {
		t.Errorf("got %d %s, want none", len(lines), what)
	}
}

// list logs the first of some lines.
func list(t *testing.T, what string, lines []string) {
	t.Helper()
	if len(lines) > 0 {
		t.Logf("%d %s:\n%s", len(lines), what, strings.Join(lines[:min(len(lines), 40)], "\n"))
	}
}

// directions has the findings of the first two steps and those of the last two.
type directions struct {
	mu            sync.Mutex
	forward, back findings
}

// run follows a schedule with a new cluster, and adds its findings.
func (d *directions) run(t *testing.T, c *Cluster, name string, s schedule, modes []Mode) {
	steps, err := s.run(c, modes)
	if err == nil {
		time.Sleep(aftermath)
	}
	end := time.Now().UnixNano()
	if err := errors.Join(err, finish(t, c, name)); err != nil {
		t.Errorf("%s, after %d steps: %v", name, len(steps), err)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forward.add(c.History, span{steps[0].from, steps[2].from})
	d.back.add(c.History, span{steps[2].from, end})
}

func TestTrial(t *testing.T) {
	testenv.Long(t)
	needsTrial(t)
	built := programs(t)
	t.Setenv("GOGC", "400") // saves CPU time in the members, which inherit it
	var moved, stayed directions
	var all sync.WaitGroup
	slots := make(chan struct{}, *sideBySide)
	for run := range uint64(*runs) {
		slots <- struct{}{}
		all.Go(func() {
			seed := testenv.Seed(run)
			s := newSchedule(seed, *size, true)
			var pair sync.WaitGroup
			pair.Go(func() { moved.run(t, NewCluster(built), fmt.Sprintf("seed-%d-bridge", seed), s, thereAndBack) })
			pair.Go(func() { stayed.run(t, NewCluster(built), fmt.Sprintf("seed-%d-baseline", seed), s, baseline) })
			pair.Wait()
			<-slots
		})
	}
	all.Wait()

	table := fmt.Sprintf("%d runs with %d processes\n\n", *runs, *size) +
		"| two rolling restarts | false reports | crossed reports | leaves reported as failures | lost deliveries | unreadable datagrams |\n" +
		"|---|---:|---:|---:|---:|---:|\n"
	for _, d := range []struct {
		name          string
		moved, stayed *findings
	}{{"forward", &moved.forward, &stayed.forward}, {"back", &moved.back, &stayed.back}} {
		table += row(d.name, d.moved) + row("the same on memberlist", d.stayed)
		wantNone(t, "false reports on the way "+d.name, d.moved.falseReports)
		list(t, "crossed reports on the way "+d.name, d.moved.crossedReports)
		list(t, "leaves reported as failures on the way "+d.name, d.moved.failedLeaves)
		list(t, "false and crossed reports of its baseline", slices.Concat(d.stayed.falseReports, d.stayed.crossedReports))
		// The comparison is also false if no delivery was due.
		if got, base := d.moved.lostPercent(), d.stayed.lostPercent(); !(got <= base+extraLoss) {
			t.Errorf("the way %s loses %.2f %% of the deliveries, and the baseline %.2f %%", d.name, got, base)
		}
	}
	wantNone(t, "complaints of plain members on the way forward", moved.forward.unreadable)
	t.Log(table)
}

func row(name string, f *findings) string {
	return fmt.Sprintf("| %s | %d | %d | %d | %.3f %% of %d | %d |\n",
		name, len(f.falseReports), len(f.crossedReports), len(f.failedLeaves), f.lostPercent(), f.due, len(f.unreadable))
}
