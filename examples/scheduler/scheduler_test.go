package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
)

func TestMain(m *testing.M) { processes.Run(m, main) }

// target is the server that the jobs call.
type target struct {
	*httptest.Server
	mu      sync.Mutex
	last    map[string]int // the number of the latest run, by job
	at      map[string]time.Time
	gap     time.Duration // the longest time between two runs of a job
	doubles []string
}

func startTarget(t *testing.T) *target {
	s := &target{last: map[string]int{}, at: map[string]time.Time{}}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

// ServeHTTP handles a run.
func (s *target) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	job, now := r.URL.Path[1:], time.Now()
	run, _ := strconv.Atoi(r.Header.Get(runHeader))
	if run <= s.last[job] {
		s.doubles = append(s.doubles, fmt.Sprintf("%s: run %d after %d", job, run, s.last[job]))
	}
	if before, ok := s.at[job]; ok {
		s.gap = max(s.gap, now.Sub(before))
	}
	s.last[job], s.at[job] = run, now
}

// wait waits until each job runs again, and returns the longest gap so far.
func (s *target) wait(t *testing.T, count int) time.Duration {
	t.Helper()
	begin := time.Now()
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		s.mu.Lock()
		running, gap, doubles := 0, s.gap, s.doubles
		for _, at := range s.at {
			if at.After(begin) {
				running++
			}
		}
		s.mu.Unlock()
		if len(doubles) > 0 {
			t.Fatalf("double runs: %q", doubles)
		}
		if running == count {
			return gap
		}
		if time.Since(begin) > time.Minute {
			t.Fatalf("%d of %d jobs run", running, count)
		}
	}
}

func TestJobsRunOnceAndAgainAfterCrash(t *testing.T) {
	const jobs = 20
	members, calls := processes.Start(t, "scheduler", "/jobs"), startTarget(t)
	for i := range jobs {
		path := fmt.Sprintf("/jobs/job-%d?every=500ms&url=%s/job-%d", i, calls.URL, i)
		members.Change(http.MethodPut, fmt.Sprint("scheduler-", i%3), path, "")
	}
	calls.wait(t, jobs)
	if err := members.Members[0].Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := members.Members[0].Wait(); err != nil {
		t.Error(err)
	}
	members.StartMember(0)
	t.Logf("longest gap in a restart: %v", calls.wait(t, jobs))
	if err := members.Members[1].Process.Kill(); err != nil {
		t.Fatal(err)
	}
	t.Logf("longest gap after a crash: %v", calls.wait(t, jobs))
	for _, c := range []struct{ method, path, want string }{
		{http.MethodPut, "/jobs/a?every=often&url=http://localhost/", `400 every is "often": give a duration of 100ms or more, such as every=1s` + "\n"},
		{http.MethodPut, "/jobs/a?every=1s&url=localhost", `400 url is "localhost": give the address that the job calls, such as url=http://localhost:8080/work` + "\n"},
	} {
		if answer := members.Request(c.method, "scheduler-2", c.path, ""); answer != c.want {
			t.Errorf("%s %s: %q, want %q", c.method, c.path, answer, c.want)
		}
	}
	members.Change(http.MethodDelete, "scheduler-2", "/jobs/job-0", "")
	if list := members.Request(http.MethodGet, "scheduler-0", "/jobs", ""); strings.Contains(list, "job-0 ") || !strings.Contains(list, "job-1 every 500ms "+calls.URL+"/job-1, ") {
		t.Errorf("the jobs are %s", list)
	}
}
