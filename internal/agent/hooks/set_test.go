package hooks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func newHook(t testing.TB, entry settings.Hook) Hook {
	t.Helper()
	if entry.Program == "" {
		entry.Program = "handler"
	}
	h, err := New(entry, "")
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func decode(t testing.TB, job program.Job) (in input) {
	if err := json.Unmarshal(job.Input, &in); err != nil {
		t.Error(err)
	}
	return in
}

// rig has a set whose programs run until the test ends them.
type rig struct {
	*testing.T
	*synthetic.Node
	set     *Set
	started chan program.Job
	results chan error
	reports chan hearsay.Report
}

func (r *rig) lastReport() (last hearsay.Report) {
	for len(r.reports) > 0 {
		last = <-r.reports
	}
	return last
}

func inRig(t *testing.T, entry settings.Hook, test func(r *rig)) {
	testenv.Virtual(t, func(t *testing.T) {
		r := &rig{T: t, Node: synthetic.Start(t, 2), started: make(chan program.Job, 100), results: make(chan error), reports: make(chan hearsay.Report, 100)}
		r.set = NewSet(t.Context(), reporting{r.Node, r.reports}, func(ctx context.Context, _ program.Program, job program.Job) (program.Result, error) {
			r.started <- job
			select {
			case err := <-r.results:
				return program.Result{}, err
			case <-ctx.Done():
				return program.Result{}, ctx.Err()
			}
		})
		r.set.Replace([]Hook{newHook(t, entry)})
		test(r)
	})
}

// reporting is a node that passes its reports to the test.
type reporting struct {
	hearsay.AnyNode
	reports chan hearsay.Report
}

func (n reporting) Report(_ string, report hearsay.Report) { n.reports <- report }

// want checks the program that has started since the last look. An empty text means none.
func (r *rig) want(want string) {
	r.Helper()
	synctest.Wait()
	var got []string
	for len(r.started) > 0 {
		job := <-r.started
		in := decode(r.T, job)
		text := job.Variables["EVENT"] + ":"
		for _, c := range in.Changes {
			text += fmt.Sprint(" ", c.Member.ID, c.Kinds, c.Member.Labels["n"])
		}
		got = append(got, fmt.Sprintf("%s of %d", text, len(in.Members)))
	}
	if strings.Join(got, " and ") != want {
		r.Fatalf("the runs are %q, want %q", got, want)
	}
}

func (r *rig) end(err error) {
	r.results <- err
	synctest.Wait()
}

func (r *rig) label(member, value int) {
	written := hearsayv1.NewMetadataReplica()
	if err := written.SetLabelsEntry("n", strconv.Itoa(value)); err != nil {
		r.Fatal(err)
	}
	r.Publish(synthetic.Member(member), written)
	synctest.Wait()
}

func (r *rig) status(member int, status hearsay.Status) {
	m := synthetic.Member(member)
	m.Status = status
	r.Set(m)
	synctest.Wait()
}

func TestSlowProgramGetsLatestState(t *testing.T) {
	inRig(t, settings.Hook{}, func(r *rig) {
		r.want("start: of 3")
		for i := range 10 {
			r.label(0, i)
		}
		r.status(1, hearsay.StatusDead)
		r.want("")
		r.end(nil)
		r.want("died labels: m00000[labels]9 m00001[died] of 2")
		r.label(0, 10)
		r.label(0, 9)
		r.end(nil)
		r.want("")
	})
}

func TestFailedProgramLosesNoChange(t *testing.T) {
	inRig(t, settings.Hook{}, func(r *rig) {
		failure := errors.New("exit code 7")
		r.want("start: of 3")
		r.end(failure)
		<-time.After(firstPause)
		r.want("start: of 3")
		r.end(nil)

		r.status(1, hearsay.StatusDead)
		for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
			r.want("died: m00001[died] of 2")
			r.end(failure)
			<-time.After(seconds*time.Second - 1)
			r.want("")
			<-time.After(1)
		}
		r.want("died: m00001[died] of 2")
		r.end(failure)
		if report := r.lastReport(); len(report.Findings) != 1 || !strings.Contains(report.Findings[0].Problem, "exit code 7") ||
			report.Counters["runs"] != 11 || report.Counters["failures"] != 10 {
			r.Errorf("%+v", report)
		}
		r.label(0, 1) // ends the pause
		r.want("died labels: m00000[labels]1 m00001[died] of 2")
		r.end(nil)
		if report := r.lastReport(); len(report.Findings) > 0 || report.Counters["runs"] != 12 {
			r.Errorf("%+v", report)
		}
		<-time.After(2 * maxPause)
		r.want("")
	})
}

// The failed run may have done a part of its work.
func TestFailedProgramRunsAgainAfterItsChangeIsUndone(t *testing.T) {
	inRig(t, settings.Hook{}, func(r *rig) {
		r.want("start: of 3")
		r.end(nil)
		r.label(0, 1)
		r.want("labels: m00000[labels]1 of 3")
		r.end(nil)
		r.label(0, 2)
		r.want("labels: m00000[labels]2 of 3")
		r.label(0, 1)
		r.end(errors.New("failed"))
		r.want(": of 3")
	})
}

func TestHookGetsItsKindsOnly(t *testing.T) {
	inRig(t, settings.Hook{Changes: []string{"joined"}}, func(r *rig) {
		r.want("start: of 3")
		r.end(nil)
		r.status(1, hearsay.StatusDead)
		r.want("")

		r.status(2, hearsay.StatusUp)
		<-time.After(changes.MaxHold)
		r.want("joined: m00002[joined] of 3")
		r.end(nil)
		r.label(2, 1) // its first label
		r.want("labels: m00002[labels]1 of 3")
		r.end(nil)
		r.label(2, 2)
		r.want("")

		m := synthetic.Member(0)
		m.Generation++
		r.Set(m)
		synctest.Wait()
		<-time.After(changes.MaxHold)
		r.want("restarted: m00000[restarted] of 3")
	})
}

func TestHookGetsItsMembersOnly(t *testing.T) {
	inRig(t, settings.Hook{Members: []string{"label=n=1", "available"}}, func(r *rig) {
		r.want("start: of 0")
		r.end(nil)
		r.label(0, 2)
		r.want("")
		r.label(0, 1)
		r.want("joined labels: m00000[joined labels]1 of 1")
	})
}

func TestReplacedHookFinishesBeforeTheNewOneBegins(t *testing.T) {
	inRig(t, settings.Hook{}, func(r *rig) {
		r.want("start: of 3")
		r.end(nil)
		r.set.Replace([]Hook{newHook(r.T, settings.Hook{})})
		r.want("")
		r.label(0, 1)
		r.want("labels: m00000[labels]1 of 3")
		r.set.Replace([]Hook{newHook(r.T, settings.Hook{Members: []string{"label=n"}})})
		r.want("")
		r.end(errors.New("failed"))
		r.want("start: of 1")
		if report := r.lastReport(); len(report.Findings) > 0 {
			r.Errorf("%+v", report)
		}
	})
}

func TestStopWaitsForTheProgramAndThenKillsIt(t *testing.T) {
	inRig(t, settings.Hook{}, func(r *rig) {
		r.want("start: of 3")
		r.label(0, 1)
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if r.set.Stop(ctx); time.Since(began) != time.Second {
			r.Errorf("Stop has taken %v", time.Since(began))
		}
		if r.want(""); r.lastReport().Counters["failures"] > 0 {
			r.Error("the end counts as a failure")
		}
	})
}

func TestInvalidHooksAreRefused(t *testing.T) {
	for want, entry := range map[string]settings.Hook{
		`selected by "colour"`: {Program: "x", Members: []string{"colour=red"}},
		"role is empty":        {Program: "x", Members: []string{"role"}},
		"died and left":        {Program: "x", Members: []string{"status=dead"}},
		"no shell":             {Program: "x > y"},
	} {
		if _, err := New(entry, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %s", entry, err, want)
		}
	}
}
