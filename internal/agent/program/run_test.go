//go:build unix

package program

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// idle lets a shell wait, and run its traps.
const idle = "while :; do sleep 0.01; done"

// stopWhenReady stops a script when it has printed something, and returns its result.
func stopWhenReady(t *testing.T, grace time.Duration, lines string) (Result, error) {
	t.Helper()
	run, err := NewRunner(Config{Grace: grace}).Start(t.Context(), script(t, lines), Job{})
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "output", func() bool {
		result, _ := run.Result()
		return result.OutputSize > 0
	})
	run.Stop(errors.New("enough"))
	testenv.Receive(t, "the end of the run", run.Over())
	return run.Result()
}

func TestProcessesCleanUpAfterSIGTERM(t *testing.T) {
	testenv.Long(t)
	const trap = "trap 'sleep 0.05; echo clean; exit' TERM; "
	for name, lines := range map[string]string{
		"program":                         trap + "echo ready; " + idle,
		"child that outlives the program": "(" + trap + "echo ready; " + idle + ") & wait",
		"suspended program":               trap + "(kill -STOP $$; echo ready) & " + idle,
	} {
		result, err := stopWhenReady(t, time.Hour, lines)
		if requireCause(t, err, "was stopped: enough"); string(result.Output) != "ready\nclean\n" {
			t.Errorf("the %s has printed %q", name, result.Output)
		}
	}
}

func TestSIGKILLFollowsTheGraceTime(t *testing.T) {
	testenv.Long(t)
	const stubborn = "trap '' TERM; echo ready; sleep 200"
	for _, lines := range []string{stubborn, "(" + stubborn + ") & wait"} {
		_, err := stopWhenReady(t, time.Millisecond, lines)
		requireCause(t, err, "was killed 1ms after SIGTERM: enough")
	}
}

func TestRunWaitsForTheChildrenThatItLeaves(t *testing.T) {
	testenv.Long(t)
	p := script(t, "mkfifo ready; (trap 'sleep 0.05; : >clean; exit' TERM; echo >ready; "+idle+") >/dev/null 2>&1 & cat ready")
	_, err := NewRunner(Config{Grace: testenv.Hung}).Run(testenv.Context(t), p, Job{})
	_, missing := os.Stat(filepath.Join(p.dir, "clean"))
	requireCause(t, errors.Join(err, missing), "")
}

func TestLongOutputIsCut(t *testing.T) {
	testenv.Long(t)
	result, err := NewRunner(Config{}).Run(testenv.Context(t), script(t, "seq 300000; exit 3"), Job{MaxOutput: 4})
	requireCause(t, err, "exit code 3")
	if string(result.Output) != "1\n2\n" || !result.IsCut() || !strings.HasSuffix(string(result.OutputEnd), "\n300000\n") {
		t.Errorf("%.20q and %q of %d bytes", result.Output, last(result.OutputEnd, 20), result.OutputSize)
	}
}

func TestRunsOfASeriesDoNotOverlap(t *testing.T) {
	testenv.Long(t)
	p := script(t, "trap '' TERM; exec 3>alive; echo >&3; until [ -e end ]; do sleep 0.01; done")
	started, _ := watch(t, p)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-started; cancel() }()
	r, next := NewRunner(Config{Limit: 3, Grace: testenv.Hung}), script(t, "true")
	if _, err := r.Run(ctx, p, Job{Series: "a", Patience: time.Millisecond}); err == nil {
		t.Error("a program that still runs has succeeded")
	}
	runNext := func(series string) error {
		_, err := r.Run(t.Context(), next, Job{Series: series})
		return err
	}
	requireCause(t, runNext("a"), "has not started, because an earlier run")
	requireCause(t, runNext("b"), "")
	requireCause(t, os.WriteFile(filepath.Join(p.dir, "end"), nil, 0o600), "")
	testenv.Eventually(t, "the next run", func() bool { return runNext("a") == nil })
}
