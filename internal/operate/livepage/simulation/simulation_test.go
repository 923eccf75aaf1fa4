package simulation

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// runner runs a simulation in steps of a duration.
type runner struct {
	t *testing.T
	*Simulation
	step    time.Duration
	changes []frame.Change
}

func start(t *testing.T, o Options, step time.Duration) *runner {
	t.Helper()
	t.Logf("seed %d", o.Seed)
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return &runner{t: t, Simulation: s, step: step}
}

// until runs until a time, and returns the last frame.
func (r *runner) until(at time.Duration) *frame.Frame {
	r.t.Helper()
	for {
		f, err := r.Advance(min(r.step, at-r.Now()))
		if err != nil {
			r.t.Fatal(err)
		}
		r.changes = append(r.changes, f.Changes...)
		if r.Now() == at {
			return f
		}
	}
}

func (r *runner) do(action string) {
	r.t.Helper()
	if err := r.Do(action); err != nil {
		r.t.Fatal(err)
	}
}

// text returns all changes of a kind.
func (r *runner) text(kind string) string {
	var lines []string
	for _, c := range r.changes {
		if c.Kind == kind {
			lines = append(lines, strings.Join(c.Members, ",")+" "+c.Text)
		}
	}
	return strings.Join(lines, "; ")
}

func TestKilledNodeReturns(t *testing.T) {
	r := start(t, Options{Seed: testenv.Seed(1), Nodes: 8}, time.Second)
	if f := r.until(0); len(f.Members) != 8 || f.Groups == nil {
		t.Fatalf("before the start: %d members, groups %v", len(f.Members), f.Groups)
	}
	if f := r.until(4 * time.Second); len(f.Members) != 8 || len(f.Groups) != 1 {
		t.Fatalf("after the start: %d members, groups %v", len(f.Members), f.Groups)
	}
	r.do("kill n3")
	if f := r.until(20 * time.Second); f.Members[3].Process != frame.ProcessStopped || r.text("dead") != "n3 dead" {
		t.Errorf("after the crash: %+v, %q", f.Members[3], r.text("dead"))
	}
	r.do("kill n3")
	if r.until(30 * time.Second); !strings.HasSuffix(r.text("up"), "; n3 joined") {
		t.Errorf("after the restart: %q", r.text("up"))
	}
}

func TestPausedNodeReturns(t *testing.T) {
	r := start(t, Options{Seed: testenv.Seed(1), Nodes: 8}, time.Second)
	r.until(4 * time.Second)
	r.do("pause n3")
	if f := r.until(20 * time.Second); f.Members[3].Process != frame.ProcessPaused || r.text("dead") != "n3 dead" {
		t.Errorf("during the pause: %+v, %q", f.Members[3], r.text("dead"))
	}
	r.do("pause n3")
	if f := r.until(60 * time.Second); f.Members[3].Process != frame.ProcessRunning || !strings.HasSuffix(r.text("up"), "n3 back") {
		t.Errorf("after the pause: %+v, %q", f.Members[3], r.text("up"))
	}
}

func TestSplitFormsGroups(t *testing.T) {
	r := start(t, Options{Seed: testenv.Seed(1), Nodes: 8}, time.Second)
	r.until(4 * time.Second)
	r.do("split")
	r.do("cut n7")
	if f := r.until(40 * time.Second); len(f.Groups) != 2 || len(f.Groups[0]) != 5 || !f.Members[6].IsAway || f.Members[7].IsAway {
		t.Errorf("during the split: groups %v", f.Groups)
	}
	r.do("heal")
	if f := r.until(100 * time.Second); len(f.Groups) != 1 {
		t.Errorf("after the split: groups %v", f.Groups)
	}
}

// TestRunDependsOnSeedOnly compares runs in which the browser has different speeds.
func TestRunDependsOnSeedOnly(t *testing.T) {
	run := func(seed uint64, step time.Duration) string {
		r := start(t, Options{Seed: seed, Nodes: 12, Detector: "partners"}, step)
		r.until(3 * time.Second)
		r.do("loss 30")
		r.do("kill n05")
		r.until(30 * time.Second)
		return r.cluster.Log().Hash() + r.text("suspect")
	}
	seed := testenv.Seed(1)
	if first := run(seed, Tick); first != run(seed, 170*time.Millisecond) {
		t.Error("the speed changes the run")
	} else if first == run(seed+1, Tick) {
		t.Error("the seed has no effect")
	}
}

func TestStepStopsAtChange(t *testing.T) {
	r := start(t, Options{Seed: testenv.Seed(1), Nodes: 8}, time.Second)
	const quiet = 15 * time.Second // the joins cause no more changes
	r.until(quiet)
	r.do("kill n3")
	r.until(quiet) // shows the stopped process
	f, err := r.Step()
	if err != nil || len(f.Members[3].Accusers) != 1 || r.Now() > quiet+6*time.Second {
		t.Errorf("after %v: %+v, %v, want the first accusation", r.Now(), f.Members[3], err)
	}
}

func TestInvalidInput(t *testing.T) {
	for _, nodes := range []int{0, MaxNodes + 1} {
		if _, err := New(Options{Nodes: nodes}); err == nil {
			t.Errorf("%d nodes are accepted", nodes)
		}
	}
	if _, err := New(Options{Nodes: 3, Detector: "oracle"}); err == nil {
		t.Error("an unknown detector is accepted")
	}
	r := start(t, Options{Nodes: 3}, time.Second)
	for _, action := range []string{"", "kill", "kill n9", "kill all", "loss", "loss 101", "loss -1", "freeze n1"} {
		if err := r.Do(action); !errors.Is(err, ErrAction) {
			t.Errorf("%q: %v", action, err)
		}
	}
}
