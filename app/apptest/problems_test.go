package apptest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// shop is a service of three voters with a map and a job. Only n2 offers the service "search".
type shop struct {
	*apptest.Cluster
	t          *testing.T
	n0, n1, n2 *sim.Node
	apps       map[string]*app.App
	// jobErr is the result of each run of the job.
	jobErr error
	// token is that of the last lock of strand.
	token uint64
}

func openShop(t *testing.T, maps int) *shop {
	s := &shop{t: t, apps: map[string]*app.App{}}
	config := func(i int) (c hearsay.Config) {
		if i == 2 {
			c.Services = map[string]string{"search": "9200"}
		}
		return c
	}
	s.Cluster = apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: config}, func(a *app.App) (http.Handler, error) {
		s.apps[a.ID()] = a
		for i := range maps {
			config := sharded.Config{Placement: placement.Config{Name: fmt.Sprint("carts-", i), Shards: 4}}
			if _, err := sharded.StartMap[wire.StringValue](a, config, nil); err != nil {
				return nil, err
			}
		}
		return nil, a.Job("invoices", 5*time.Second, func(context.Context, uint64) error { return s.jobErr })
	})
	s.n0, s.n1, s.n2 = s.Node("n0"), s.Node("n1"), s.Node("n2")
	must(t, s.Run(10*time.Second))
	return s
}

// on runs a function on a member, and lets time pass until it has returned.
func (s *shop) on(n *sim.Node, f func(context.Context) error) {
	s.t.Helper()
	isDone := false
	n.Go(func() {
		if err := f(context.Background()); err != nil {
			s.t.Error(err)
		}
		isDone = true
	})
	must(s.t, s.Until(func() bool { return isDone }, time.Minute))
}

// doctor returns the problems that a member finds, each as its kind and subject, and their whole text.
func (s *shop) doctor(n *sim.Node) (problems []string, text string) {
	s.t.Helper()
	s.on(n, func(ctx context.Context) error {
		d, err := nodecore.Of(n).Diagnose(ctx)
		for _, p := range diagnosis.Problems(d.Findings) {
			problems = append(problems, p.Kind+" "+p.Subject.String())
		}
		text = fmt.Sprint(d.Findings)
		return err
	})
	return problems, text
}

// strand lets a member take a lock for an hour, which its restart then leaves behind.
func (s *shop) strand(n *sim.Node, name string) {
	isHeld := false
	n.Go(func() {
		_ = s.apps[n.ID()].Quorum.LeadWith(context.Background(), name, quorum.LeadOptions{TTL: time.Hour}, func(ctx context.Context, token uint64) error {
			isHeld, s.token = true, token
			return n.WaitSignal(ctx, nil)
		})
	})
	must(s.t, s.Until(func() bool { return isHeld }, time.Minute))
}

func (s *shop) free() {
	s.on(s.n0, func(ctx context.Context) error {
		_, err := nodeapi.Quorum(nodeapi.Of(s.n0).Host).Free(ctx, s.token)
		return err
	})
}

// restart returns when the member is back.
func (s *shop) restart(n *sim.Node) {
	n.Restart()
	must(s.t, s.Run(3*time.Second))
}

// losesData matches the commands that go on without members.
var losesData = regexp.MustCompile(`quorum recover|accept-loss|hearsay join`)

func TestEachFaultIsOneProblemOnItsSubjectWhileItLasts(t *testing.T) {
	testenv.Slow(t)
	type step = func(s *shop)
	heal := func(s *shop) { s.Heal() }
	report := func(r hearsay.Report) step { return func(s *shop) { s.n2.Report("shop", r) } }
	limits := func(onN2 string) step {
		return func(s *shop) {
			for n, limit := range map[*sim.Node]string{s.n0: "1", s.n1: "1", s.n2: onN2} {
				n.Report("shop", hearsay.Report{Settings: map[string]string{"limit": limit}})
			}
		}
	}
	health := func(h hearsay.Health) step { return func(s *shop) { must(s.t, s.n2.SetServiceHealth("search", h)) } }
	cutOff := func(n func(*shop) *sim.Node) step {
		return func(s *shop) {
			s.Split([]*sim.Node{n(s)}, slices.DeleteFunc(s.Nodes(), func(other *sim.Node) bool { return other == n(s) }))
		}
	}
	n0, n2 := func(s *shop) *sim.Node { return s.n0 }, func(s *shop) *sim.Node { return s.n2 }
	for _, test := range []struct {
		name       string
		begin, end step
		// problem matches the only problem that n0 finds.
		problem string
		// The problem may take noticeTime to appear, and endTime to vanish.
		noticeTime, endTime time.Duration
		// consequences must be among its findings in the end.
		consequences []string
	}{
		{"a member crashes", func(s *shop) { s.n2.Crash() }, func(s *shop) { s.n2.Start() },
			"(suspect|dead|returning) n2", 0, 10 * time.Second, []string{"lacks the vote of n2", "fewer than 3 in-sync", "the service search"}},
		{"another member's link is down", cutOff(n2), heal, "(suspect|dead|returning) n2", 0, 10 * time.Second, []string{"lacks the vote of n2"}},
		{"the own link is down", cutOff(n0), heal, "(cut_off|returning) n0", 0, 10 * time.Second, []string{"lacks 2 of its 3 votes", "may be stale"}},
		{"two members cannot reach each other", func(s *shop) { s.Cut(s.n0, s.n2); s.Cut(s.n2, s.n0) },
			func(s *shop) { s.Restore(s.n0, s.n2); s.Restore(s.n2, s.n0) }, "no_answer n0, n2", 0, 10 * time.Second, nil},
		{"a member is frozen", func(s *shop) { s.n2.Pause(faultTime) }, func(*shop) {},
			"(suspect|dead|returning|paused) n2", 0, 70 * time.Second, nil}, // a pause is reported for a minute
		{"a voter has stopped", func(s *shop) { s.n1.Leave() }, func(s *shop) { s.n1.Start() },
			"quorum_(degraded|few_candidates) quorum", 70 * time.Second, 10 * time.Second, nil},
		{"a lock is stranded", func(s *shop) { s.strand(s.n2, "backup"); s.restart(s.n2) }, (*shop).free,
			"lock_stranded lock backup on n2", 12 * time.Second, 0, nil},
		{"a job fails", func(s *shop) { s.jobErr = errors.New("no database") }, func(s *shop) { s.jobErr = nil },
			"job_failed job invoices on n.", 6 * time.Second, 6 * time.Second, nil},
		{"a service is unhealthy", health(hearsay.HealthUnhealthy), health(hearsay.HealthHealthy),
			"service_unavailable service search on n2", time.Second, time.Second, nil},
		{"a clock is wrong", func(s *shop) { s.n2.ShiftClock(time.Hour) }, func(s *shop) { s.n2.ShiftClock(-time.Hour) },
			"(clock|shard_clock_wrong) n2", time.Second, 10 * time.Second, nil},
		{"a setting differs", limits("2"), limits("1"), "settings_differ n2", time.Second, time.Second, nil},
		{"a library reports a fault", report(hearsay.Report{Findings: []hearsay.Finding{{Kind: "till", Problem: "is empty"}}}), report(hearsay.Report{}),
			"till n2", time.Second, time.Second, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := openShop(t, 1)
			problem := regexp.MustCompile("^" + test.problem + "$")
			// watch asks for some time. The problem must be absent or present from a time on, and there is never a second one.
			watch := func(duration, from time.Duration, want int) (text string) {
				t.Helper()
				for began := s.Now(); s.Now() < began+duration; must(t, s.Run(time.Second)) {
					askedAfter := s.Now() - began
					var found []string
					found, text = s.doctor(s.n0)
					// The last stage of a repair is that the member's replicas catch up.
					isCatchingUp := want == 0 && slices.Equal(found, []string{"shard_below_copies map carts-0"})
					isWrong := len(found) > 1 || len(found) == 1 && !problem.MatchString(found[0]) && !isCatchingUp
					if isWrong || askedAfter >= from && len(found) != want || losesData.MatchString(text) {
						t.Fatalf("after %v, n0 finds %q, want %d of %q: %s", askedAfter, found, want, problem, text)
					}
				}
				return text
			}
			watch(time.Second, 0, 0)
			test.begin(s)
			text := watch(faultTime-5*time.Second, test.noticeTime, 1)
			for _, consequence := range test.consequences {
				if !strings.Contains(text, consequence) {
					t.Errorf("no finding has %q: %s", consequence, text)
				}
			}
			test.end(s)
			watch(test.endTime+15*time.Second, test.endTime, 0)
		})
	}
}

// faultTime outlasts the patience of maps with a lost replica.
const faultTime = 110 * time.Second

func TestEachStrandedLockIsAProblemWithItsToken(t *testing.T) {
	s := openShop(t, 0)
	s.strand(s.n2, "backup")
	first := s.token
	s.strand(s.n2, "report")
	s.restart(s.n2)
	must(t, s.Run(12*time.Second))
	found, text := s.doctor(s.n1)
	hasTokens := strings.Contains(text, fmt.Sprint("quorum free ", first)) && strings.Contains(text, fmt.Sprint("quorum free ", s.token))
	if want := []string{"lock_stranded lock backup on n2", "lock_stranded lock report on n2"}; !slices.Equal(found, want) || !hasTokens {
		t.Errorf("n1 finds %q: %s", found, text)
	}
}

func TestStartOfAllWaitsAndThenHasNoProblem(t *testing.T) {
	s := openShop(t, 0) // a map in memory would lose its data, which is a problem
	for _, n := range s.Nodes() {
		n.Leave()
		awaitEnd(t, s.Cluster, n)
	}
	s.n0.Start()
	must(t, s.Run(40*time.Second))
	found, text := s.doctor(s.n0)
	isMisleading := losesData.MatchString(text) || regexp.MustCompile(`firewall|10\.0\.0\.1:`).MatchString(text)
	if !slices.Equal(found, []string{"not_joined n0"}) || !strings.Contains(text, "members of its last run (n1, n2)") || isMisleading {
		t.Errorf("the first member finds %q: %s", found, text)
	}
	s.n1.Start()
	s.n2.Start()
	for _, n := range s.Nodes() {
		must(t, s.Until(func() bool { return hearsay.Ready(n) == nil }, time.Minute))
	}
	if found, text := s.doctor(s.n0); len(found) > 0 {
		t.Errorf("with all members, n0 finds %q: %s", found, text)
	}
}

func TestReportsAreWholeWhateverTheirSize(t *testing.T) {
	testenv.Slow(t)
	s := openShop(t, 20)
	if found, text := s.doctor(s.n0); len(found) > 0 {
		t.Errorf("a healthy service has %q: %s", found, text)
	}
	var report hearsay.Report
	for i := range 100 {
		report.Findings = append(report.Findings, hearsay.Finding{Kind: fmt.Sprint("till-", i), Problem: strings.Repeat("long ", 4*i)})
	}
	s.n2.Report("shop", report)
	must(t, s.Run(time.Second))
	if found, _ := s.doctor(s.n0); len(found) != 100 || slices.Contains(found, "incomplete n2") {
		t.Errorf("n0 finds %q", found)
	}
}

func TestSlowStopOfTheOnlyMemberIsNoProblemOfItsMap(t *testing.T) {
	var log strings.Builder
	c := apptest.Simulate(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1), Log: &log}, func(a *app.App) (http.Handler, error) {
		a.OnStop(func(ctx context.Context) error { sleep(ctx, a, 15*time.Second); return nil })
		_, err := sharded.StartMap[wire.StringValue](a, sharded.Config{Placement: placement.Config{Shards: 4, Copies: 1}}, nil)
		return nil, err
	})
	c.Node("n0").Leave()
	if awaitEnd(t, c, c.Node("n0")); strings.Contains(log.String(), "no_owner") {
		t.Error(&log)
	}
}

func TestFailedStopHasARemedyForItsOperator(t *testing.T) {
	var log strings.Builder
	notes := map[string]*sharded.Map[wire.StringValue]{}
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Log: &log}, func(a *app.App) (_ http.Handler, err error) {
		notes[a.ID()], err = sharded.StartMap[wire.StringValue](a, sharded.Config{Placement: placement.Config{Shards: 16}}, nil)
		return nil, err
	})
	s, n := &shop{Cluster: c, t: t}, c.Node("n0")
	s.on(n, func(ctx context.Context) error { return notes["n0"].Put(ctx, "a", &wire.StringValue{Value: "b"}, 0) })
	n.CutOff(time.Minute)
	n.Leave()
	if awaitEnd(t, c, n); !strings.Contains(log.String(), "give the stop more time") || strings.Contains(log.String(), "call Drain") {
		t.Error(&log)
	}
}
