//go:build unix

package main

import (
	"fmt"
	"net/http"
	"sync"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// A paused member must not bring back old values. It is the newest one: the others may have no vote yet, and
// then no majority without an older member.
func TestPauseLosesNoNewValue(t *testing.T) {
	testenv.Long(t)
	p := startMembers(t, processes.DetectCrashes)
	const keys = 30
	put := func(value string) {
		var requests sync.WaitGroup
		for key := range keys {
			requests.Go(func() {
				p.Change(http.MethodPut, "cache-1", fmt.Sprint("/keys/", key), value)
			})
		}
		requests.Wait()
	}
	put("old")
	p.Members[2].Send(t, syscall.SIGSTOP)
	p.AwaitOwners(0, 1)
	put("new")
	p.Members[2].Send(t, syscall.SIGCONT)
	testenv.Eventually(t, "the return of cache-2", func() bool {
		hasReturned := p.HasOwners(0, 1, 2) // so the last reads follow the return
		for key := range keys {
			member := fmt.Sprint("cache-", key%3)
			if answer := p.Request(http.MethodGet, member, fmt.Sprint("/keys/", key), ""); answer != "200 new" {
				t.Fatalf("%d at %s: %s", key, member, answer)
			}
		}
		return hasReturned
	})
}
