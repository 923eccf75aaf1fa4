package livepage

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// scriptedCluster has the members a and b. A test sets its fields through change.
type scriptedCluster struct {
	inventory.Node
	view *hearsay.View
	feed *feed

	mu sync.Mutex
	// delay is the time that a diagnosis takes.
	delay     time.Duration
	diagnosis hearsay.Diagnosis
	err       error
	survey    reportcalls.Survey
	sample    frame.Sample
}

// viewWith returns the view of a, in which b has a further field.
func viewWith(t *testing.T, field string) *hearsay.View {
	view := new(hearsay.View)
	err := json.Unmarshal([]byte(`{"self": "a", "hash": "0000000000000001", "members": [
		{"id": "a", "generation": "1.00000001", "status": "up"}, {"id": "b", "generation": "1.00000001", "status": "up", `+field+`}]}`), view)
	if err != nil {
		t.Fatal(err)
	}
	return view
}

func newScriptedCluster(t *testing.T) *scriptedCluster {
	c := &scriptedCluster{view: viewWith(t, `"zone": ""`), diagnosis: hearsay.Diagnosis{Examined: []string{"a", "b"}}}
	c.feed = newFeed(c.source, &inspector{node: c})
	t.Cleanup(func() { time.Sleep(checkTimeout) }) // for a check that still runs
	return c
}

func (c *scriptedCluster) change(set func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	set()
}

func (c *scriptedCluster) source(context.Context) (sample frame.Sample, _ error) {
	c.change(func() { sample = c.sample })
	sample.At, sample.Views = time.Now(), []*hearsay.View{c.view}
	return sample, nil
}

func (c *scriptedCluster) Diagnose(ctx context.Context) (d hearsay.Diagnosis, err error) {
	var delay time.Duration
	c.change(func() { delay, d, err = c.delay, c.diagnosis, c.err })
	select {
	case <-time.After(delay):
		return d, err
	case <-ctx.Done():
		return d, ctx.Err()
	}
}

func (*scriptedCluster) StateOf(context.Context, string) ([]hearsay.EncodedState, error) {
	return nil, nil
}

func (c *scriptedCluster) Reports(context.Context, reportcalls.Question) (survey reportcalls.Survey, _ error) {
	c.change(func() { survey = c.survey })
	return survey, nil
}

// watch reads the feed for a time, as an open page does. It returns the last snapshot, and the verdicts without repetitions.
func (c *scriptedCluster) watch(t *testing.T, d time.Duration) (last snapshot, verdicts []verdict) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(frameInterval) {
		synctest.Wait() // for a check that ends at this very instant
		began := time.Now()
		last, _ = c.feed.read(t.Context())
		if waited := time.Since(began); waited > 0 {
			t.Fatalf("the page has stood still for %v", waited)
		}
		verdicts = append(verdicts, last.overview.Verdict)
		synctest.Wait()
	}
	return last, slices.Compact(verdicts)
}

func (c *scriptedCluster) requireVerdicts(t *testing.T, d time.Duration, want ...verdict) *overview {
	t.Helper()
	last, got := c.watch(t, d)
	if !slices.Equal(got, want) {
		t.Errorf("the verdicts are %v, want %v; the last overview is %+v", got, want, last.overview)
	}
	return last.overview
}

func TestPageIsGreenOnlyWithACurrentCheck(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c := newScriptedCluster(t)
		c.delay = 15 * time.Second
		c.requireVerdicts(t, c.delay, verdictChecking)
		if o := c.requireVerdicts(t, time.Second, verdictHealthy); time.Since(o.CheckedAt) != time.Second {
			t.Errorf("the check is %v old", time.Since(o.CheckedAt))
		}
		time.Sleep(time.Hour) // without a page
		c.change(func() { c.delay = time.Second })
		c.requireVerdicts(t, 2*time.Second, verdictChecking, verdictHealthy)
		c.change(func() { c.delay = time.Hour })
		o := c.requireVerdicts(t, checkPause+checkTimeout+time.Second, verdictHealthy, verdictChecking, verdictFailed)
		if !slices.Equal(o.Gaps, []string{"The last check has failed: no answer within 30 s"}) {
			t.Errorf("the gaps are %q", o.Gaps)
		}
	})
}

func TestWhatEndsTheGreen(t *testing.T) {
	failed := hearsay.Finding{Kind: "job_failed", Nodes: []string{"b"}, Problem: `the job "x" has failed: key "k" is bad`}
	report := reportcalls.Report{Member: "b", Library: "job/x", Findings: []hearsay.Finding{failed}}
	degraded, unhealthy := viewWith(t, `"health": "degraded"`), viewWith(t, `"service_health": {"db": "unhealthy"}`)
	stranded := &frame.Quorum{Leader: "a", Locks: []frame.Lock{{Name: "x", Member: "b", IsStranded: true}}}
	for _, test := range []struct {
		name   string
		change func(c *scriptedCluster)
		want   verdict
		text   string
	}{
		{"a diagnosis", func(c *scriptedCluster) { c.diagnosis.Findings = []hearsay.Finding{failed} }, verdictProblems, `has failed: key \"k\" is bad`},
		{"the node's finding", func(c *scriptedCluster) { c.sample.Findings = []hearsay.Finding{failed} }, verdictProblems, `has failed: key \"k\" is bad`},
		{"a report", func(c *scriptedCluster) { c.survey.Reports = []reportcalls.Report{report} }, verdictProblems, `"members":["b"]},"findings":[{"kind":"job_failed"`},
		{"a stranded lock", func(c *scriptedCluster) { c.sample.Quorum = stranded }, verdictProblems, "a holder on b"},
		{"a member", func(c *scriptedCluster) { c.view = degraded }, verdictProblems, `"kind":"degraded","subject":{"type":"member","members":["b"]}`},
		{"a service", func(c *scriptedCluster) { c.view = unhealthy }, verdictProblems, `"kind":"unhealthy","subject":{"type":"service","names":["db"],"members":["b"]}`},
		{"an error", func(c *scriptedCluster) { c.err = errors.New("busy") }, verdictFailed, "has failed: busy"},
		{"no report", func(c *scriptedCluster) { c.diagnosis.Examined = []string{"a"} }, verdictIncomplete, "no report from b"},
		{"no numbers", func(c *scriptedCluster) { c.survey.Silent = []string{"b"} }, verdictIncomplete, "maps and jobs from b"},
	} {
		t.Run(test.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				c := newScriptedCluster(t)
				c.requireVerdicts(t, time.Second, verdictChecking, verdictHealthy)
				c.change(func() { test.change(c) })
				last, _ := c.watch(t, checkPause)
				sent := string(encode([]any{last.overview, last.frameAfter(snapshot{})}))
				if last.overview.Verdict != test.want || !strings.Contains(sent, test.text) {
					t.Errorf("the page gets %s", sent)
				}
			})
		})
	}
}

func TestFailedCheckKeepsTheLastFindings(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c := newScriptedCluster(t)
		c.diagnosis.Findings = []hearsay.Finding{{Kind: "clock", Nodes: []string{"b"}}}
		c.requireVerdicts(t, time.Second, verdictChecking, verdictProblems)
		c.change(func() { c.err = errors.New("busy") })
		if o := c.requireVerdicts(t, 2*checkPause, verdictProblems); len(o.Gaps) != 1 {
			t.Errorf("the gaps are %q", o.Gaps)
		}
	})
}

func TestNewPageGetsTheRecentChangesOnce(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c := newScriptedCluster(t)
		c.diagnosis.Findings = []hearsay.Finding{{Kind: "clock", Nodes: []string{"b"}}}
		first, _ := c.watch(t, time.Second)
		c.change(func() { c.diagnosis.Findings = nil })
		time.Sleep(time.Minute)
		last, _ := c.watch(t, time.Second)
		want := []string{"problem: clock", "no page was open for 1m0s", "resolved: clock"}
		for name, test := range map[string]struct {
			sent snapshot
			want []string
		}{"a new page": {snapshot{}, want}, "an open page": {first, want[1:]}, "a current page": {last, nil}} {
			got := last.frameAfter(test.sent).Changes
			if !slices.EqualFunc(got, test.want, func(c frame.Change, text string) bool { return strings.HasPrefix(c.Text, text) }) {
				t.Errorf("%s gets %+v", name, got)
			}
		}
		last.addChanges(make([]frame.Change, 2*maxChanges)...)
		if got := len(last.frameAfter(first).Changes); got != maxChanges {
			t.Errorf("%d changes are kept", got)
		}
	})
}
