package checks

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/publishing"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestSavedRenewalLastsForTheRestOfItsTime(t *testing.T) {
	for name, test := range map[string]struct{ age, ttl, left time.Duration }{
		"unchanged":              {20 * time.Second, time.Minute, 40 * time.Second},
		"expired":                {time.Hour, time.Minute, 0},
		"the TTL was longer":     {20 * time.Second, time.Hour, 40 * time.Second},
		"the TTL was shorter":    {20 * time.Second, 30 * time.Second, 10 * time.Second},
		"the clock was set back": {-time.Hour, time.Minute, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				at := time.Now().Add(-test.age)
				r := startWith(t, Config{Checks: []Check{ttl("a")}, Saved: publishing.Renewals{"a": {Health: healthy, At: at, ExpiresAt: at.Add(test.ttl)}}})
				if test.left > 0 {
					r.after(test.left-1, healthy)
				}
				if r.after(1, unhealthy); r.Checks()[0].State != Failing {
					t.Error(r.Checks())
				}
			})
		})
	}
}

func TestNewResultIsSavedAtOnceAndRenewalsInBatches(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var writes atomic.Int32
		var saved atomic.Pointer[publishing.Renewal]
		r := startWith(t, Config{Checks: []Check{ttl("a")}, Save: func(all publishing.Renewals) {
			writes.Add(1)
			saved.Store(new(all["a"]))
		}})
		for range 250 {
			time.Sleep(10 * time.Millisecond)
			r.must(r.Renew("a", false, ""))
		}
		if writes.Load() > 4 || time.Since(saved.Load().At) > saveInterval {
			t.Errorf("%d writes in 2.5 s, the last with %v", writes.Load(), saved.Load())
		}
		if r.must(r.Renew("a", true, "")); saved.Load().Health != unhealthy {
			t.Error("a crash would undo the failure")
		}
		r.must(r.Renew("a", true, "last"))
		if r.Close(); saved.Load().Output != "last" {
			t.Error("the stop has lost a renewal")
		}
	})
}
