package main

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestMain(m *testing.M) { processes.Run(m, main) }

// target is the server that the jobs call.
type target struct {
	*httptest.Server
	mu      sync.Mutex
	runs    map[string][]string // the numbers of the runs, by job
	doubles []string
}

func startTarget(t *testing.T) *target {
	s := &target{runs: map[string][]string{}}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

// ServeHTTP handles a run.
func (s *target) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	job, run := r.URL.Path[1:], r.Header.Get(runHeader)
	if slices.Contains(s.runs[job], run) {
		s.doubles = append(s.doubles, job+": run "+run)
	}
	s.runs[job] = append(s.runs[job], run)
}

// wait waits until a number of jobs have run again.
func (s *target) wait(t *testing.T, count int) {
	t.Helper()
	s.mu.Lock()
	before := maps.Clone(s.runs)
	s.mu.Unlock()
	testenv.Eventually(t, "a run of each job", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.doubles) > 0 {
			t.Fatalf("double runs: %q", s.doubles)
		}
		running := 0
		for job, runs := range s.runs {
			if len(runs) > len(before[job]) {
				running++
			}
		}
		return running == count
	})
}

func TestJobsRunOnceAndAgainAfterCrash(t *testing.T) {
	testenv.Long(t)
	const jobs = 20
	shards := shardsConfig
	shards.Handover = time.Minute // as in package sharded, a member owns a shard only when it has the data
	members, calls := processes.Start(t, "scheduler", "/jobs", shards, processes.DetectCrashes, "-expect", "3"), startTarget(t)
	for i := range jobs {
		path := fmt.Sprintf("/jobs/job-%d?every=500ms&url=%s/job-%d", i, calls.URL, i)
		members.Change(http.MethodPut, fmt.Sprint("scheduler-", i%3), path, "")
	}
	calls.wait(t, jobs)
	members.Members[0].Stop(t, syscall.SIGTERM)
	members.StartMember(0)
	members.AwaitOwners(0, 1, 2)
	calls.wait(t, jobs)
	members.Members[1].Send(t, os.Kill)
	members.AwaitOwners(0, 2)
	calls.wait(t, jobs)
	for _, c := range []struct{ method, path, want string }{
		{http.MethodPut, "/jobs/a?every=often&url=http://localhost/", `400 every is "often": give a duration of 100ms or more, such as every=1s` + "\n"},
		{http.MethodPut, "/jobs/a?every=1s&url=localhost", `400 url is "localhost": give the address that the job calls, such as url=http://localhost:8080/work` + "\n"},
	} {
		if answer := members.Request(c.method, "scheduler-2", c.path, ""); answer != c.want {
			t.Errorf("%s %s: %q, want %q", c.method, c.path, answer, c.want)
		}
	}
	members.Change(http.MethodDelete, "scheduler-2", "/jobs/job-0", "")
	// A member lists no jobs while it cannot rely on its view, as after a stall.
	testenv.Eventually(t, "job-1 in the list", func() bool {
		list := members.Request(http.MethodGet, "scheduler-0", "/jobs", "")
		if strings.Contains(list, "job-0 ") {
			t.Fatalf("the jobs are %s", list)
		}
		return strings.Contains(list, "job-1 every 500ms "+calls.URL+"/job-1, ")
	})
}
