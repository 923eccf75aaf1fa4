package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
)

const (
	minInterval  = 100 * time.Millisecond
	tickInterval = 50 * time.Millisecond
	callTimeout  = 10 * time.Second
	// maxIdleLock is how long a job keeps its lock for the next run. Taking it again costs the quorum two writes.
	maxIdleLock = 2 * time.Second
)

// shardsConfig must be equal on all members.
var shardsConfig = placement.Config{Shards: 256, Copies: 2}

// Headers of the calls.
const (
	runHeader   = "Run"           // the number of the run of the job
	fenceHeader = "Fencing-Token" // rises when another member takes over the job
)

// job calls a URL at an interval.
type job struct {
	URL   string
	Every time.Duration
	Next  time.Time // the time of the next run
	Runs  int       // the number of runs that have begun
}

// scheduler runs the jobs that this member holds. It implements sharded.Store.
type scheduler struct {
	node    hearsay.AnyNode
	service *sharded.Service
	group   *quorum.Group // nil without -expect
	routes  *http.ServeMux
	client  *http.Client

	mu      sync.Mutex
	jobs    map[string]job  // also the copies of jobs that other members run
	running map[string]bool // the jobs with a run that has not ended
}

// start starts a member on a real or simulated node. jobs calls the URLs of the jobs. members sends the requests to
// other members, and may be nil on a real node.
func start(node hearsay.AnyNode, members, jobs *http.Client, shards placement.Config, lease leaseConfig) (*scheduler, error) {
	s := &scheduler{node: node, routes: http.NewServeMux(), client: jobs, jobs: map[string]job{}, running: map[string]bool{}}
	var err error
	if s.group, err = lease.start(node, &shards); err != nil {
		return nil, err
	}
	// Jobs are no cache: a shard whose replicas are out of reach must not go on without them.
	config := sharded.Config{Placement: shards, Service: "http", Client: members, WaitForData: shards.Quorum != nil}
	if s.service, err = sharded.Start(node, config, s); err != nil {
		return nil, err
	}
	s.routes.Handle("/jobs/{name}", s.service.Handler(nameOf, s))
	s.routes.Handle("GET /jobs", s.service.All(http.HandlerFunc(s.list)))
	node.Every(tickInterval, s.startDue)
	return s, nil
}

// Save returns a job for another member, or nil.
func (s *scheduler) Save(name string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j, ok := s.jobs[name]; ok {
		return json.Marshal(j)
	}
	return nil, nil
}

// Load sets a job that another member has saved. nil removes it.
func (s *scheduler) Load(name string, saved []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.jobs, name)
	if saved == nil {
		return nil
	}
	var j job
	err := json.Unmarshal(saved, &j)
	if err == nil {
		s.jobs[name] = j
	}
	return err
}

func nameOf(r *http.Request) string { return r.PathValue("name") }

// ServeHTTP handles PUT and DELETE of a job. It runs on the member that holds the job.
func (s *scheduler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r.Method {
	case http.MethodPut:
		every, err := time.ParseDuration(r.FormValue("every"))
		if err != nil || every < minInterval {
			http.Error(w, fmt.Sprintf("every is %q: give a duration of %v or more, such as every=1s", r.FormValue("every"), minInterval), http.StatusBadRequest)
			return
		}
		target, err := url.Parse(r.FormValue("url"))
		if err != nil || target.Host == "" || target.Scheme != "http" && target.Scheme != "https" {
			http.Error(w, fmt.Sprintf("url is %q: give the address that the job calls, such as url=http://localhost:8080/work", r.FormValue("url")), http.StatusBadRequest)
			return
		}
		s.jobs[nameOf(r)] = job{target.String(), every, s.node.Now().Add(every), s.jobs[nameOf(r)].Runs}
	case http.MethodDelete:
		delete(s.jobs, nameOf(r))
	default:
		http.Error(w, "use PUT or DELETE", http.StatusMethodNotAllowed)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// held returns the jobs that this member holds.
func (s *scheduler) held() map[string]job {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := maps.Clone(s.jobs)
	maps.DeleteFunc(held, func(name string, _ job) bool { return !s.service.Shards().Holds([]byte(name)) })
	return held
}

// list lists the jobs of this member.
func (s *scheduler) list(w http.ResponseWriter, _ *http.Request) {
	held := s.held()
	for _, name := range slices.Sorted(maps.Keys(held)) {
		fmt.Fprintf(w, "%s every %v %s, %d runs\n", name, held[name].Every, held[name].URL, held[name].Runs)
	}
}

// startDue starts the runs that are due.
func (s *scheduler) startDue() {
	held := s.held()
	for _, name := range slices.Sorted(maps.Keys(held)) {
		if held[name].Next.After(s.node.Now()) || !s.setRunning(name, true) {
			continue
		}
		s.node.Go(func() {
			defer s.setRunning(name, false)
			if err := s.run(context.Background(), name); err != nil && !errors.Is(err, quorum.ErrDraining) {
				s.node.Logger().Warn("cannot lock a job", "job", name, "error", err)
			}
		})
	}
}

// setRunning reports whether it has changed the state of a job.
func (s *scheduler) setRunning(name string, isRunning bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running[name] == isRunning {
		return false
	}
	if isRunning {
		s.running[name] = true
	} else {
		delete(s.running, name)
	}
	return true
}

// run runs a job under its lock. The call ends if this member loses its lease, before another member can begin the next run.
func (s *scheduler) run(ctx context.Context, name string) error {
	if s.group == nil {
		s.runOnce(ctx, name, 0)
		return nil
	}
	lock := fmt.Sprintf("job/%.8x", sha256.Sum256([]byte(name))) // the name of a job may be too long for a lock
	return s.group.Lead(ctx, lock, func(ctx context.Context, token uint64) error {
		for ctx.Err() == nil {
			next, hasRun := s.runOnce(ctx, name, token)
			wait := next.Sub(s.node.Now())
			if !hasRun || wait > maxIdleLock {
				break
			}
			pause, cancel := s.node.WithTimeout(ctx, wait)
			_ = s.node.WaitSignal(pause, nil) // sleeps
			cancel()
		}
		return nil
	})
}

// runOnce runs a job if it is due here, and returns the time of the next run. lockToken is 0 without a quorum.
func (s *scheduler) runOnce(ctx context.Context, name string, lockToken uint64) (next time.Time, hasRun bool) {
	current, shardToken := s.begin(ctx, name)
	if shardToken == 0 {
		return time.Time{}, false
	}
	if err := s.call(ctx, current, cmp.Or(lockToken, shardToken)); err != nil {
		s.node.Logger().Warn("a run has failed", "job", name, "run", current.Runs, "error", err)
	}
	return current.Next, true
}

// begin gives all copies the number of a run and the time of the next one, so that no other member repeats it. It returns the
// token of the job's shard, or 0 if this member must not run the job now.
func (s *scheduler) begin(ctx context.Context, name string) (current job, token uint64) {
	err := s.service.Do(ctx, name, func(fence uint64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		j, now := s.jobs[name], s.node.Now()
		if j.URL == "" || j.Next.After(now) {
			return // it was changed, or has begun
		}
		j.Runs++
		j.Next = j.Next.Add(j.Every)
		if j.Next.Before(now) {
			j.Next = now.Add(j.Every) // runs that were missed are not made up for
		}
		s.jobs[name] = j
		current, token = j, fence
	})
	if err != nil || ctx.Err() != nil {
		return job{}, 0 // another member runs it
	}
	return current, token
}

func (s *scheduler) call(ctx context.Context, j job, token uint64) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, j.URL, nil)
	if err != nil {
		return err
	}
	request.Header.Set(runHeader, strconv.Itoa(j.Runs))
	request.Header.Set(fenceHeader, strconv.FormatUint(token, 10))
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 1<<20)) // so that the connection can be used again
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s answers %s", j.URL, response.Status)
	}
	return nil
}
