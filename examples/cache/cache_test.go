package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	"github.com/hearsay-gossip/hearsay/placement"
)

func TestMain(m *testing.M) { processes.Run(m, main) }

// startMembers starts three members.
func startMembers(t *testing.T) *members { return &members{processes.Start(t, "cache", "/ready")} }

type members struct{ *processes.Cluster }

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
	done := make(chan struct{})
	for client := range 4 {
		clients.Go(func() {
			values, random := map[string]string{}, rand.New(rand.NewPCG(0, uint64(client)))
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				key := fmt.Sprintf("%d-%d", client, random.IntN(100))
				available := slices.DeleteFunc(p.Available(), func(id string) bool { return id == excluded })
				member := available[random.IntN(len(available))]
				method, value, want := http.MethodGet, "", "200 "+values[key]
				if values[key] == "" || random.IntN(4) == 0 {
					method, value, want = http.MethodPut, fmt.Sprint(i), "204 "
				}
				begin := time.Now()
				answer := p.Request(method, member, "/keys/"+key, value)
				if answer != want {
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
		close(done)
		clients.Wait()
		return failures
	}
}

func TestRollingRestartLosesNothing(t *testing.T) {
	p := startMembers(t)
	stop := p.load("")
	for i, member := range p.Members {
		if err := member.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := member.Wait(); err != nil {
			t.Errorf("cache-%d: %v", i, err)
		}
		p.StartMember(i)
	}
	for _, f := range stop() {
		t.Errorf("%s: %s", f.key, f.answer)
	}
}

func TestCrashAffectsOnlyShardsOfMemberUntilDetection(t *testing.T) {
	p := startMembers(t)
	observer := p.StartNode(hearsay.Config{NodeID: "observer", Observer: true, Seeds: []string{p.Node.LocalAddr().String()}})
	replica, err := hearsay.Open(observer, placement.NewReplica())
	if err != nil {
		t.Fatal(err)
	}
	shards, err := placement.Open(observer, replica, shardsConfig)
	if err != nil {
		t.Fatal(err)
	}
	if err := shards.WaitSettled(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop, before := p.load("cache-0"), shards.Table()
	<-time.After(time.Second)
	if err := p.Members[0].Process.Kill(); err != nil {
		t.Fatal(err)
	}
	for change := range shards.Changes(t.Context()) {
		if len(change.To) > 0 && change.To[0] != "cache-0" && change.From != nil {
			break // the observer detects the crash after the members
		}
	}
	detectedAt := time.Now()
	<-time.After(time.Second)
	failures := stop()
	for _, f := range failures {
		owner := before.Owner([]byte(f.key))
		if isLost := strings.Contains(f.answer, ": 404 "); owner != "cache-0" || f.begin.After(detectedAt) && !isLost {
			t.Errorf("%s of %s: %s, %v after the detection", f.key, owner, f.answer, f.begin.Sub(detectedAt))
		}
	}
	if len(failures) == 0 {
		t.Error("no request has failed")
	}
}

func TestAllMembersStopAtOnce(t *testing.T) {
	p := startMembers(t)
	p.Change(http.MethodPut, "cache-1", "/keys/greeting", "hello")
	begin := time.Now()
	defer func() { t.Logf("all members have ended after %v", time.Since(begin)) }()
	for _, member := range p.Members {
		if err := member.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	for i, member := range p.Members {
		if err := member.Wait(); err != nil { // after stopTimeout, a member ends with an error
			t.Errorf("cache-%d: %v", i, err)
		}
	}
}
