package shardedtest_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
)

// This file asks the survivors of a deployment about volumes, and checks what their answer promises.

// discardLimit is the time in which the volume of a member that has left a sound cluster must become needless. It allows for a
// replacement that starts its parts late, and then gets its replicas.
const discardLimit = maxPartDelay + readyLimit

// question is a call of WaitSafeToDiscard on its way.
type question struct{ request }

func (q *question) String() string {
	if q == nil {
		return "no member is ready"
	}
	return fmt.Sprint(q.at, " says: ", q.err)
}

// askAbout asks any ready member about the volumes of some hosts. It returns nil if there is none.
func (l *life) askAbout(hosts []*host, timeout time.Duration) *question {
	ready := filter(l.servers(), (*host).isReady)
	if len(ready) == 0 {
		return nil
	}
	var ids []string
	for _, h := range hosts {
		ids = append(ids, h.ID())
	}
	p := draw.One(l.random, ready...).program
	q := &question{request{p, errNoAnswer}}
	p.Go(func() { q.err = hearsay.WaitSafeToDiscard(p.Context(timeout), p.Node, ids) })
	return q
}

// awaitSafeToDiscard expects that the volumes of some stopped hosts are not needed.
func (o orchestrator) awaitSafeToDiscard(hosts ...*host) {
	q := o.askAbout(hosts, discardLimit)
	if q == nil {
		o.fail("the volumes of %v are kept: %v", hosts, q)
		return
	}
	o.await("the question", discardLimit+time.Second, hosts, func(*host) bool { return !q.isOpen() })
	if q.err != nil {
		o.fail("the volumes of %v are kept: %v", hosts, q)
	}
}

// checkSurvivors checks that the members which have not been stopped have each confirmed write of a list on enough disks.
func (l *life) checkSurvivors() {
	for _, key := range l.clients.lists {
		words := l.clients.confirmed[key]
		having := filter(l.servers(), func(h *host) bool { return strings.Contains("."+string(h.disk.data[key]), "."+words) })
		if len(having) < (l.leastCopies+1)/2 {
			l.fail("volumes may go, but %s is confirmed with %q, which the members that stay have only on %v", key, words, having)
		}
	}
}

// writeClusterState makes a write, and notes it if the fewest members that a program can ask for have confirmed it.
func (l *life) writeClusterState(p *program) {
	key := fmt.Sprint(p.ID(), "@", l.Now())
	p.Go(func() {
		if kvv1.NewKVState(p.state).Values.Set(key, &kvv1.Value{}) == nil && p.state.Wait(p.Context(time.Second), 1) == nil {
			l.stateKeys = append(l.stateKeys, key)
		}
	})
}

// expectClusterState waits until each server has all confirmed writes to cluster state.
func (l *life) expectClusterState() {
	keys := l.stateKeys
	l.retry(servedLimit, func() error {
		for _, key := range keys {
			for _, h := range l.servers() {
				if _, ok := kvv1.NewKVState(h.program.state).Values.Get(key); !ok {
					return fmt.Errorf("%v lacks the confirmed write %s to cluster state", h, key)
				}
			}
		}
		return nil
	})
}
