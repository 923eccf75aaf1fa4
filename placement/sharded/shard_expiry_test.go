package sharded

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// entries returns the number of the entries of all running members.
func (c *cluster) entries() (count int) {
	for id, s := range c.services {
		for _, sh := range s.all {
			if c.Node(id).Running() {
				count += sh.Len()
			}
		}
	}
	return count
}

func TestDeletedKeysStayDeletedWhileAMemberIsAway(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forCopies(t, 1, func(t *testing.T, seed uint64, copies int) {
		const keys = 600
		c := simulate(t, setup{seed: seed, nodes: 3, copies: copies, shards: 1, configure: func(config *Config) {
			config.Cache = copies == 1 // or the deletions would wait for the member
		}})
		nodes := c.roles("")
		c.each(http.MethodPut, nodes[0], keys, "v")
		nodes[0].Pause(55 * time.Minute)
		c.run(15 * time.Second)
		deleted := c.each(http.MethodDelete, nodes[1], keys, "")
		c.run(55 * time.Minute)
		c.until(c.isSettled)
		if back := c.each(http.MethodGet, nodes[0], keys, ""); deleted != keys || back > 0 {
			t.Errorf("%d of %d deleted keys are back", back, deleted)
		}
		if c.run(3 * forgetInterval); c.entries() > 0 {
			t.Errorf("after its return, %d deletions are still remembered", c.entries())
		}
	})
}

func TestDeletionsAreForgottenAlsoIfAMemberNeverReturns(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, shards: 1})
	nodes := c.roles("")
	nodes[0].Crash()
	c.run(15 * time.Second)
	c.each(http.MethodDelete, nodes[1], 10, "")
	if c.run(forgetInterval - time.Second); c.entries() != 20 {
		t.Errorf("before the end of forgetInterval, there are %d entries", c.entries())
	}
	if c.run(4 * forgetInterval); c.entries() > 0 {
		t.Errorf("after it, there are %d", c.entries())
	}
}

// A value such as "30s" is the lifetime of its key.
func lifetimeInValue(config *Config) {
	config.Lifetime = func(_ string, saved []byte) time.Duration {
		d, _ := time.ParseDuration(string(saved))
		return d
	}
}

func TestKeysExpireOnAllCopiesAndAfterAMove(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 4, copies: 2, configure: lifetimeInValue})
	at := c.roles("short")[3]
	c.each(http.MethodPut, at, 100, "40s")
	c.must(http.MethodPut, at, "forever", "x")
	c.must(http.MethodPut, at, "renewed", "40s")
	c.must(http.MethodPut, at, "short", "20s")
	end := c.Now() + 20*time.Second
	c.member("short", true).Crash()
	c.run(end - c.Now() - 100*time.Millisecond)
	c.expectValue(at, "short", "20s")
	c.run(end - c.Now())
	c.expect(http.MethodGet, at, "short", "", http.StatusNotFound, "")
	c.must(http.MethodPut, at, "renewed", "40s")
	c.run(30 * time.Second) // without a request
	stored := 0
	for id, data := range c.stores {
		if c.Node(id).Running() {
			stored += len(data)
		}
	}
	if c.expectValue(at, "renewed", "40s"); stored != 4 {
		t.Errorf("the stores have %d keys, want two copies of two", stored)
	}
	c.checkCopies()
}

// refusingStore cannot delete while isBroken.
type refusingStore struct {
	store
	isBroken *bool
}

func (s refusingStore) Load(key string, saved []byte) error {
	if saved == nil && *s.isBroken {
		return errDisk
	}
	return s.store.Load(key, saved)
}

func TestKeyThatCannotBeRemovedIsNeverServed(t *testing.T) {
	isBroken := true
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1, configure: lifetimeInValue, wrap: func(_ *sim.Node, data store) Store {
		return refusingStore{data, &isBroken}
	}})
	holder := c.member("", true)
	c.must(http.MethodPut, holder, "a", "1s")
	c.run(2 * time.Second)
	c.expect(http.MethodGet, holder, "a", "", http.StatusServiceUnavailable, errDisk.Error())
	if f := c.finding(holder, kindStoreFailed); !strings.Contains(f, `key "a"`) {
		t.Errorf("the finding is %q", f)
	}
	isBroken = false
	if c.run(2 * tickInterval); len(c.stores[holder.ID()]) > 0 {
		t.Error("the key is still in the store")
	}
}
