package shardedtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
)

const (
	// patience is the time after which a client gives up. It is longer than the default of sharded.Config.Timeout.
	patience = 15 * time.Second
	// maxWaiting is the greatest number of clients that wait for one key.
	maxWaiting = 5
	// maxBurst is the greatest number of operations in a regular burst.
	maxBurst = 4
)

// load sends the operations of the clients. They arrive in bursts, each at a random member, and do not wait for each other.
type load struct {
	*run
	// waiting has the running operations, by key.
	waiting map[string][]*attempt
	// failure describes the first operation that has failed.
	failure error
	// isFinished is true once no further bursts are to begin.
	isFinished bool
}

// attempt is an operation that a member has got.
type attempt struct {
	// member is the process that runs the operation.
	member *Member
	// isEnded is true once the operation has returned.
	isEnded bool
	// err is its result then.
	err error
}

func newLoad(r *run) *load { return &load{run: r, waiting: map[string][]*attempt{}} }

// start sends a burst, and plans the next one.
func (l *load) start() {
	if l.isFinished {
		return
	}
	l.burst(l.drawKey(), 1+l.rand.IntN(maxBurst))
	l.after(l.between(20*time.Millisecond, 1500*time.Millisecond), l.start)
}

// burst sends some operations within a few network latencies. Most use the same key as the previous one, so that they overlap.
func (l *load) burst(key string, count int) {
	for range count {
		if l.oneIn(4) {
			key = l.drawKey()
		}
		key := key
		kind := draw.One(l.run.rand, Read, Read, Read, Read, Read, Append, Append, Append, Append, Append, Put, Delete)
		l.after(l.between(l.link.Latency/10, 4*l.link.Latency), func() {
			if l.countWaiting(key) < maxWaiting {
				l.send(l.drawMember(), kind, key)
			}
		})
	}
}

// drawKey prefers the first keys. So some keys are busy, and others keep their value through a whole fault.
func (l *load) drawKey() string { return l.Keys[l.rand.IntN(1+l.rand.IntN(len(l.Keys)))] }

// drawMember returns a member that accepts requests, or nil. It can be paused, or cut off.
func (l *load) drawMember() *Member {
	members := l.members(func(m *Member) bool {
		return !m.isClosed && (l.hasAccidents || m.isStopping || m.isReady()) // without accidents no operation may fail
	})
	if len(members) == 0 {
		return nil
	}
	return draw.One(l.run.rand, members...)
}

// countWaiting returns the number of clients that wait for a key. A few that wait at members that are paused or cut off do not
// count, so that they cannot stop the load on the others.
func (l *load) countWaiting(key string) (count int) {
	l.waiting[key] = slices.DeleteFunc(l.waiting[key], func(a *attempt) bool { return a.isEnded || a.member.hasEnded })
	for _, a := range l.waiting[key] {
		if a.member.isAwake() && !l.faults.isCut(a.member) {
			count++
		}
	}
	return max(count, len(l.waiting[key])-maxWaiting/2)
}

// send gives an operation to a member, unless that is nil.
func (l *load) send(m *Member, kind Kind, key string) *attempt {
	if m == nil {
		return &attempt{isEnded: true, err: fmt.Errorf("no member runs")}
	}
	a := &attempt{member: m}
	l.waiting[key] = append(l.waiting[key], a)
	m.requests++
	m.Node.Go(func() {
		ctx, cancel := m.Node.WithTimeout(context.Background(), patience)
		defer cancel()
		began := l.now()
		a.err = l.history.Do(m.Node.ID(), kind, key, func(op Operation) (string, error) {
			value, err := m.client(ctx, op)
			if l.Log != nil {
				l.log(fmt.Sprintf("%8s %v: %v %.20q %s since %s: %s %v",
					seconds(l.now()), m.Node, kind, key, op.Word, seconds(began), shorten(value), err))
			}
			return value, err
		})
		a.isEnded = true
		m.requests--
		if a.err != nil && l.failure == nil {
			l.failure = fmt.Errorf("%v of key %.40q at %v, from %s to %s: %w",
				kind, key, m.Node, seconds(began), seconds(l.now()), a.err)
		}
	})
	return a
}

// finish ends the load, and reads all keys. It returns those that are not served, with an error.
func (l *load) finish() (unserved []string, err error) {
	l.isFinished = true
	if !l.hasAccidents && l.failure != nil {
		return nil, fmt.Errorf("an operation has failed, although members only started and stopped as planned: %w", l.failure)
	}
	return l.awaitServed(l.now())
}

// read reads some keys, and returns those for which that fails, with the error of the last one.
func (l *load) read(keys []string) (failed []string, last, err error) {
	var attempts []*attempt
	for _, key := range keys {
		attempts = append(attempts, l.send(l.drawMember(), Read, key))
	}
	haveAllEnded := func() bool { return !slices.ContainsFunc(attempts, func(a *attempt) bool { return !a.isEnded }) }
	if err := l.cluster.Until(haveAllEnded, 2*patience); err != nil {
		return nil, nil, fmt.Errorf("a read did not return when its context expired: %w", err)
	}
	for i, a := range attempts {
		if a.err != nil {
			failed = append(failed, keys[i])
			last = a.err
		}
	}
	return failed, last, nil
}
