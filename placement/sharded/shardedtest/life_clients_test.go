package shardedtest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

// clients send the requests of a life.
type clients struct {
	l       *life
	history *shardedtest.History
	// keys has all keys. Of these, lists has one of each shard that only grows, so that no later write hides a loss.
	keys, lists []string
	// confirmed has, for each list, the last words that a client has written to it or read from it.
	confirmed map[string]string
	// active has the keys that the present episode uses.
	active    []string
	busyUntil time.Duration
	// avoided gets no requests. It may be nil.
	avoided *host
	// mustSucceed: the episode is a planned event. isResting: there are only the requests of checks.
	mustSucceed, isResting bool
	// planned has the requests that must succeed.
	planned []*request
}

const (
	keysPerShard = 4
	// The clients send a request in each step for busyTime after an event, and then one in idleSteps.
	busyTime  = 8 * time.Second
	idleSteps = 50
	// maxOpen limits the requests that wait at one member.
	maxOpen = 4
)

func newClients(l *life) *clients {
	c := &clients{l: l, history: shardedtest.HistoryOf(l.Cluster), confirmed: map[string]string{}}
	counts := make([]int, l.shards)
	for i := 0; len(c.keys) < keysPerShard*l.shards; i++ {
		key := fmt.Sprint("k", i)
		shard := placement.ShardOf([]byte(key), l.shards)
		if counts[shard]++; counts[shard] == 1 {
			c.lists = append(c.lists, key)
		}
		if counts[shard] <= keysPerShard {
			c.keys = append(c.keys, key)
		}
	}
	return c
}

func (c *clients) someKeys() []string {
	return shuffled(c.l, c.keys)[:1+c.l.random.IntN(len(c.keys))]
}

func (c *clients) chooseKeys() { c.active = append(c.someKeys(), draw.One(c.l.random, c.lists...)) }

func (c *clients) hurry() { c.busyUntil = c.l.Now() + busyTime }

func (c *clients) step() {
	if l := c.l; !c.isResting && (l.Now() < c.busyUntil || l.oneIn(idleSteps)) {
		l.after(l.upTo(step), c.sendAny)
	}
}

func (c *clients) sendAny() {
	kinds := []shardedtest.Kind{shardedtest.Read, shardedtest.Read, shardedtest.Append, shardedtest.Append}
	key := draw.One(c.l.random, c.active...)
	if !slices.Contains(c.lists, key) {
		kinds = append(kinds, shardedtest.Read, shardedtest.Put, shardedtest.Delete)
	}
	if p := c.anyMember(); p != nil && p.requests < maxOpen {
		c.send(p, draw.One(c.l.random, kinds...), key)
		if p.state != nil && c.l.oneIn(5) {
			c.l.writeClusterState(p)
		}
	}
}

// anyMember returns a member for a request, or nil. Only planned events rely on a load balancer that checks for readiness.
func (c *clients) anyMember() *program {
	members := filter(c.l.hosts, func(h *host) bool { return h != c.avoided && (h.isReady() || h.isServing() && !c.mustSucceed) })
	if len(members) == 0 {
		return nil
	}
	return draw.One(c.l.random, members...).program
}

// request is an operation on its way.
type request struct {
	at  *program
	err error
}

var errNoAnswer = errors.New("no answer")

func (r *request) isOpen() bool { return r.err == errNoAnswer && r.at.runs() }

func (c *clients) send(p *program, kind shardedtest.Kind, key string) *request {
	r, mustSucceed := &request{p, errNoAnswer}, c.mustSucceed
	if p.requests++; mustSucceed {
		c.planned = append(c.planned, r)
	}
	p.Go(func() {
		r.err = c.history.Do(p.ID(), kind, key, func(op shardedtest.Operation) (string, error) {
			text, err := p.call(op)
			if err == nil && !c.l.isInMemory && slices.Contains(c.lists, key) {
				c.checkDurable(key, text+op.Word)
			}
			return text, err
		})
		if p.requests--; r.err != nil && mustSucceed {
			c.l.fail("a planned event has failed the %v of %s at %v: %v", kind, key, p, r.err)
		}
	})
	return r
}

// finishPlanned waits for the requests of a planned event, so that they meet no fault of the next episode.
func (c *clients) finishPlanned() {
	c.l.until("the end of the requests", servedLimit, func() bool { return !slices.ContainsFunc(c.planned, (*request).isOpen) })
	c.planned = nil
}

// checkDurable checks that words which a client has written to a list, or read from it, would outlast a power cut and a lost disk.
func (c *clients) checkDurable(key, words string) {
	c.confirmed[key] = words
	having := filter(c.l.hosts, func(h *host) bool { return strings.Contains("."+string(h.disk.data[key]), "."+words) })
	if len(having) < (c.l.leastCopies+1)/2 && !c.l.hasLoss {
		c.l.fail("%s is confirmed with %q, which is only on the disks of %v", key, words, having)
	}
}

// sendEach sends a request for each of some keys, and returns one of their errors.
func (c *clients) sendEach(kind shardedtest.Kind, keys []string) error {
	var requests []*request
	p := c.anyMember()
	if p == nil {
		return errors.New("no member runs the service")
	}
	for _, key := range keys {
		requests = append(requests, c.send(p, kind, key))
	}
	c.l.until("the end of the requests", servedLimit, func() bool { return !slices.ContainsFunc(requests, (*request).isOpen) })
	for i, r := range requests {
		if r.err != nil {
			return fmt.Errorf("%v of %s at %v: %w", kind, keys[i], p, r.err)
		}
	}
	return nil
}
