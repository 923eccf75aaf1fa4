package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

var seeds = flag.Int("seeds", 2, "number of seeds of each long simulation")

const (
	members = 4
	// fewJobs is the number of jobs that are enough for most tests.
	fewJobs = 10
)

// begun is a run of a job that a member has begun.
type begun struct {
	member string
	number int
	token  uint64
	at     time.Duration
}

// simulation is a simulated cluster of schedulers. One more node sends the jobs.
type simulation struct {
	*sim.Cluster
	t          *testing.T
	client     *sim.Node
	lease      leaseConfig           // of the next process
	schedulers map[string]*scheduler // of the latest process, by node ID
	runs       map[string][]begun    // by job
	holders    placementtest.OneHolder
	// hanging has the contexts of the calls to the path /hang, which never answers.
	hanging []context.Context
}

// simulate starts a cluster with jobs that run once a second.
func simulate(t *testing.T, seed uint64, jobs int) *simulation {
	s := &simulation{t: t, lease: leaseConfig{expect: members}, schedulers: map[string]*scheduler{}, runs: map[string][]begun{}}
	var err error
	s.Cluster, err = sim.New(sim.Options{Nodes: members, Seed: seed, Main: s.start, Config: withHTTP})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.client = s.Add("client")
	s.Always("one holder", s.holders.Check)
	for i := range jobs {
		s.client.Go(func() {
			for name := fmt.Sprint("job-", i); !s.put(name, "1s", "http://client/"+name); {
			}
		})
	}
	s.until(func() bool { return len(s.runs) == jobs })
	return s
}

// put creates a job at a random member.
func (s *simulation) put(name, every, target string) bool {
	url := fmt.Sprintf("http://n%d/jobs/%s?every=%s&url=%s", s.Rand().IntN(members), name, every, target)
	request, err := http.NewRequestWithContext(context.Background(), http.MethodPut, url, nil)
	if err != nil {
		s.t.Error(err)
		return true
	}
	response, err := s.client.Client().Do(request)
	return err == nil && response.StatusCode == http.StatusNoContent
}

// start starts a member as the program does, and adds it to the rule.
func (s *simulation) start(n *sim.Node) error {
	if n.ID() == "client" {
		n.Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		return nil
	}
	sch, err := start(n, n.Client(), &http.Client{Transport: recorder{s, n}}, placement.Config{Shards: 64, Copies: shardsConfig.Copies}, s.lease)
	if err != nil {
		return err
	}
	s.schedulers[n.ID()] = sch
	s.holders.Add(n, sch.service.Shards())
	n.Handle(sch.routes)
	return nil
}

// recorder records the calls of the jobs at the member that sends them, also if they do not arrive.
type recorder struct {
	*simulation
	node *sim.Node
}

// RoundTrip implements http.RoundTripper.
func (r recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	name := request.URL.Path[1:]
	number, _ := strconv.Atoi(request.Header.Get(runHeader))
	token, _ := strconv.ParseUint(request.Header.Get(fenceHeader), 10, 64)
	this := begun{r.node.ID(), number, token, r.Now()}
	if runs := r.runs[name]; len(runs) > 0 {
		if last := runs[len(runs)-1]; this.number <= last.number || this.token < last.token {
			r.t.Errorf("%s runs twice: %+v after %+v", name, this, last)
		}
	}
	r.runs[name] = append(r.runs[name], this)
	if ctx := request.Context(); name == "hang" {
		if slices.ContainsFunc(r.hanging, func(earlier context.Context) bool { return earlier.Err() == nil }) {
			r.t.Errorf("%+v begins during an earlier run", this)
		}
		r.hanging = append(r.hanging, ctx)
		return nil, r.node.WaitSignal(ctx, nil)
	}
	return r.node.Client().Transport.RoundTrip(request)
}

// longestGap returns the longest time between two runs of a job since a time.
func (s *simulation) longestGap(since time.Duration) (gap time.Duration) {
	for _, name := range slices.Sorted(maps.Keys(s.runs)) {
		last := since
		for _, r := range s.runs[name] {
			if r.at > since {
				gap, last = max(gap, r.at-last), r.at
			}
		}
		gap = max(gap, s.Now()-last)
	}
	return gap
}

func (s *simulation) until(condition func() bool) {
	s.t.Helper()
	if err := s.Until(condition, time.Minute); err != nil {
		s.t.Fatal(err)
	}
}

func (s *simulation) run(d time.Duration) {
	s.t.Helper()
	if err := s.Run(d); err != nil {
		s.t.Fatal(err)
	}
}

func TestSimulatedFaultsCauseNoDoubleRun(t *testing.T) {
	testenv.Slow(t)
	singleFaults(t, 1, fewJobs, 70*time.Second)
}

// singleFaults watches the jobs for a time after a fault of one member. recorder finds double runs.
func singleFaults(t *testing.T, seeds, jobs int, d time.Duration) {
	for _, c := range []struct {
		name   string
		fault  func(*simulation, *sim.Node)
		maxGap time.Duration
	}{
		// A shard that moves twice in quick succession gets no offer. A member that has just started then takes it after
		// Contact.Lag, and the last run was up to one interval of the job before that wait.
		{"rolling restart", (*simulation).rollingRestart, 3*time.Second + time.Second},
		{"pause", func(_ *simulation, n *sim.Node) { n.Pause(20 * time.Second) }, 8 * time.Second},
		{"cut", func(_ *simulation, n *sim.Node) { n.CutOff(time.Minute) }, 8 * time.Second},
		{"crash", func(_ *simulation, n *sim.Node) { n.Crash() }, 8 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			sim.Seeds(t, seeds, func(t *testing.T, seed uint64) {
				s := simulate(t, seed, jobs)
				begin := s.Now()
				c.fault(s, s.Nodes()[seed%members])
				s.run(d)
				gap := s.longestGap(begin)
				t.Logf("longest gap: %v", gap)
				if gap > c.maxGap {
					t.Errorf("the longest gap is %v, want at most %v", gap, c.maxGap)
				}
			})
		})
	}
}

func (s *simulation) rollingRestart(*sim.Node) {
	for _, n := range s.Nodes()[:members] {
		n.Go(func() {
			if err := n.Drain(n.Context(time.Minute)); err != nil {
				s.t.Error(err)
			}
			_ = n.LeaveAndWait(context.Background())
		})
		s.until(func() bool { return !n.Running() })
		n.Start()
		s.until(n.Joined)
	}
}

// recorder finds a run that begins during another one.
func TestSimulatedRunEndsBeforeTheNextBegins(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		s := simulate(t, seed, 1)
		s.client.Go(func() {
			for !s.put(strings.Repeat("long-name", 20), "1s", "http://client/hang") {
			}
		})
		s.until(func() bool { return len(s.hanging) == 1 })
		s.Node(s.runs["hang"][0].member).CutOff(20 * time.Second)
		s.until(func() bool { return len(s.hanging) == 2 })
		s.run(time.Minute) // the job moves back, but its run continues
	})
}

func TestSimulatedJobsOutlastAChangeOfExpect(t *testing.T) {
	testenv.Long(t)
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		s := simulate(t, seed, fewJobs)
		both, gossip := leaseConfig{members, placement.StageBoth}, leaseConfig{members, placement.StageGossip}
		for _, s.lease = range []leaseConfig{both, gossip, {}, gossip, both, {expect: members}} {
			s.rollingRestart(nil)
			s.run(20 * time.Second)
			if gap := s.longestGap(s.Now() - 5*time.Second); gap > 2*time.Second {
				t.Errorf("with %+v, a job has not run for %v", s.lease, gap)
			}
		}
	})
}

// Of the three pairs, at least one has only one of the voters, so that the other members take over.
func TestSimulatedPauseOfBothReplicasLosesNoJob(t *testing.T) {
	testenv.Slow(t)
	const jobs = 3 * fewJobs
	s := simulate(t, testenv.Seed(1), jobs)
	for _, other := range s.Nodes()[1:members] {
		s.Nodes()[0].Pause(20 * time.Second)
		other.Pause(20 * time.Second)
		s.run(20 * time.Second)
		if err := s.Until(func() bool { return s.Agreed() && s.longestGap(s.Now()-2*time.Second) < 2*time.Second }, 9*time.Minute); err != nil {
			t.Fatalf("the members hold %d of %d jobs: %v", len(s.held()), jobs, err)
		}
	}
}

// A client changes jobs while random pauses and cuts overlap, and during a rolling restart. recorder finds
// double runs.
func TestSimulatedFaultsLoseNoAcknowledgedJob(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 1, randomFaults)
}

func randomFaults(t *testing.T, seed uint64) {
	s := simulate(t, seed, fewJobs)
	var writes placementtest.Writes
	isWriting, hasEnded := true, false
	s.client.Go(func() {
		for n := 0; isWriting; n++ {
			name, target := fmt.Sprint("rare-", s.Rand().IntN(30)), fmt.Sprint("http://client/", n)
			end := writes.Begin(name, target)
			end(s.put(name, "1h", target))
			_ = s.client.Await(s.client.Context(time.Second), func() bool { return false })
		}
		hasEnded = true
	})
	s.Disturb(time.Minute, s.ofMember((*sim.Node).Pause), s.ofMember((*sim.Node).CutOff))
	s.run(70 * time.Second)
	if err := s.Until(func() bool { return s.Agreed() }, 9*time.Minute); err != nil { // a member that dies again and again stays out for up to 8 minutes
		t.Fatal(err)
	}
	s.until(func() bool { return s.Agreed() && len(s.held()) >= fewJobs })
	s.rollingRestart(nil)
	isWriting = false
	s.until(func() bool { return hasEnded })
	s.run(10 * time.Second)
	held := s.held()
	for _, name := range writes.Keys() {
		if err := writes.Read(name, held[name].URL); err != nil {
			t.Error(err)
		}
	}
	if len(held) <= fewJobs {
		t.Errorf("the members hold %d jobs", len(held))
	}
}

func TestSimulatedWithManySeeds(t *testing.T) {
	testenv.Long(t)
	t.Run("single faults", func(t *testing.T) { singleFaults(t, *seeds, 2*fewJobs, 90*time.Second) })
	t.Run("random faults", func(t *testing.T) { sim.Seeds(t, *seeds, randomFaults) })
}

// held returns the jobs that the members hold.
func (s *simulation) held() map[string]job {
	all := map[string]job{}
	for _, sch := range s.schedulers {
		maps.Copy(all, sch.held())
	}
	return all
}

// ofMember makes a fault spare the client.
func (s *simulation) ofMember(fault func(*sim.Node, time.Duration)) func(*sim.Node, time.Duration) {
	return func(n *sim.Node, d time.Duration) {
		if n != s.client {
			fault(n, d)
		}
	}
}
