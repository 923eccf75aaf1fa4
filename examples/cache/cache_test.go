package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestMain(m *testing.M) {
	processes.Run(m, func() {
		requestTimeout, stopTimeout, headerTimeout = testenv.Hung, testenv.Hung, testenv.Hung // a busy machine must fail nothing
		main()
	})
}

// startMembers starts three members.
func startMembers(t *testing.T, pauseTolerance time.Duration) *members {
	return &members{Cluster: processes.Start(t, "cache", "/ready", shardsConfig, pauseTolerance), t: t}
}

type members struct {
	*processes.Cluster
	t *testing.T
	// ended and failed count the requests of the load.
	ended, failed atomic.Int64
}

// awaitRequests waits until the load has used most keys of all clients again.
func (p *members) awaitRequests() {
	p.t.Helper()
	enough := p.ended.Load() + 1000
	testenv.Eventually(p.t, "more requests", func() bool { return p.ended.Load() >= enough })
}

// failure is a request without the expected answer.
type failure struct {
	key, answer string
	begin       time.Time
}

// load sends requests from several clients until stop is called. It sends none to the excluded
// member. stop returns the failures.
func (p *members) load(excluded string) (stop func() []failure) {
	var mu sync.Mutex
	var failures []failure
	var clients sync.WaitGroup
	ctx, cancel := context.WithCancel(p.t.Context())
	seed := testenv.Seed(0)
	p.t.Log("seed", seed)
	for client := range 4 {
		clients.Go(func() {
			values, random := map[string]string{}, rand.New(rand.NewPCG(seed, uint64(client)))
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprintf("%d-%d", client, random.IntN(100))
				available := slices.DeleteFunc(p.Available(), func(id string) bool { return id == excluded })
				member := available[random.IntN(len(available))]
				method, value, want := http.MethodGet, "", "200 "+values[key]
				if values[key] == "" || random.IntN(4) == 0 {
					method, value, want = http.MethodPut, fmt.Sprint(i), "204 "
				}
				begin := time.Now()
				answer := p.Request(method, member, "/keys/"+key, value)
				p.ended.Add(1)
				if answer != want {
					p.failed.Add(1)
					delete(values, key)
					mu.Lock()
					failures = append(failures, failure{key, method + " at " + member + ": " + answer + ", want " + want, begin})
					mu.Unlock()
				} else if method == http.MethodPut {
					values[key] = value
				}
			}
		})
	}
	return func() []failure {
		cancel()
		clients.Wait()
		return failures
	}
}

func TestRollingRestartLosesNothing(t *testing.T) {
	testenv.Long(t)
	p := startMembers(t, processes.NoDeaths)
	stop := p.load("")
	for i, member := range p.Members {
		p.awaitRequests()
		if i == 1 {
			p.DoctorAndLeave(i)
		} else {
			member.Stop(t, syscall.SIGTERM)
		}
		p.StartMember(i)
	}
	p.awaitRequests()
	for _, f := range stop() {
		t.Errorf("%s: %s", f.key, f.answer)
	}
}

// The newest member crashes: the others may have no vote yet, and then no majority without an older member.
func TestCrashAffectsOnlyShardsOfMemberUntilDetection(t *testing.T) {
	testenv.Long(t)
	p := startMembers(t, processes.DetectCrashes)
	stop, before := p.load("cache-2"), p.Shards.Table()
	p.awaitRequests()
	p.Members[2].Send(t, os.Kill)
	p.AwaitOwners(0, 1) // the observer detects the crash after the members
	detectedAt := time.Now()
	p.awaitRequests()
	testenv.Eventually(t, "a request for a lost key", func() bool { return p.failed.Load() > 0 })
	for _, f := range stop() {
		owner := before.Owner([]byte(f.key))
		if isLost := strings.Contains(f.answer, ": 404 "); owner != "cache-2" || f.begin.After(detectedAt) && !isLost {
			t.Errorf("%s of %s: %s, %v after the detection", f.key, owner, f.answer, f.begin.Sub(detectedAt))
		}
	}
}

func TestAllMembersStopAtOnce(t *testing.T) {
	testenv.Long(t)
	p := startMembers(t, processes.NoDeaths)
	p.Change(http.MethodPut, "cache-1", "/keys/greeting", "hello")
	for _, member := range p.Members {
		member.Send(t, syscall.SIGTERM)
	}
	for i, member := range p.Members {
		if err := member.AwaitEnd(t); err != nil { // after stopTimeout, a member ends with an error
			t.Errorf("cache-%d: %v", i, err)
		}
	}
}
