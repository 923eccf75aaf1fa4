package shardedtest_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/quorum"
)

const (
	// servedLimit is the time after the last fault in which all keys must be served.
	servedLimit = 90 * time.Second
	// wholeLimit is that in which all must have three replicas. A member can delay its return by 8 minutes, and one that has
	// drained or crashed is awaited for 2.
	wholeLimit = 10*time.Minute + servedLimit
)

func (l *life) until(what string, limit time.Duration, condition func() bool) {
	for end := l.Now() + limit; !condition(); l.run(step) {
		if l.Now() > end {
			l.fail("%s has taken more than %v", what, limit)
		}
	}
}

// retry repeats a check until it passes.
func (l *life) retry(limit time.Duration, check func() error) {
	for began := l.Now(); ; {
		err := check()
		if err == nil {
			return
		}
		if l.Now() > began+limit {
			l.fail("after %v: %v", limit, err)
		}
		l.run(5*step + (l.Now()-began)/10)
	}
}

// expectServed reads each key, and writes to each shard.
func (l *life) expectServed() {
	l.expectEach(shardedtest.Read, l.clients.keys)
	l.expectEach(shardedtest.Append, l.clients.lists)
}

func (l *life) expectEach(kind shardedtest.Kind, keys []string) {
	l.retry(servedLimit, func() error { return l.clients.sendEach(kind, keys) })
}

// expectWhole waits until the deployment can take the next loss.
func (l *life) expectWhole() {
	l.retry(wholeLimit, func() error {
		if err := l.checkMembers(); err != nil {
			return err
		}
		if err := l.checkVoters(); err != nil {
			return err
		}
		return l.checkReplicas()
	})
	l.run(time.Second) // a replica joins the in-sync set a moment after it has the data
}

func (l *life) checkMembers() error {
	servers := l.servers()
	for _, h := range servers {
		if !h.isReady() {
			return fmt.Errorf("%v is not ready", h)
		}
		owners := filter(h.program.service.Shards().Table().Members(), func(m placement.Member) bool { return m.Weight > 0 })
		isGone := func(m placement.Member) bool { return !l.Node(m.ID).Running() }
		if len(owners) != len(servers) || slices.ContainsFunc(owners, isGone) {
			return fmt.Errorf("%v places the shards on %v, want %v", h, owners, servers)
		}
	}
	return nil
}

func (l *life) checkVoters() error {
	var status quorum.Status
	p, err := l.servers()[0].program, errNoAnswer
	p.Go(func() { status, err = p.group.Status(context.Background()) })
	l.until("the status of the quorum", servedLimit, func() bool { return err != errNoAnswer })
	isAbsent := func(v quorum.Voter) bool { return !v.Present || !l.Node(v.Member).Running() }
	lacksVoters := l.size >= 3 && len(status.Voters) < 3
	if status.State != quorum.StateReady || lacksVoters || slices.ContainsFunc(status.Voters, isAbsent) {
		return fmt.Errorf("the quorum is not whole: %+v, error %v", status, err)
	}
	return nil
}

// checkReplicas checks that all owners get new writes, and have equal disks.
func (l *life) checkReplicas() error {
	l.clients.isResting = true
	defer func() { l.clients.isResting = false }()
	if err := l.clients.sendEach(shardedtest.Append, l.clients.lists); err != nil {
		return err
	}
	for _, key := range l.clients.keys {
		owners := l.ownersOf(key)
		if len(owners) != min(l.copies, len(l.servers())) {
			return fmt.Errorf("%s has the owners %v", key, owners)
		}
		for _, h := range owners[1:] {
			if want, got := owners[0].disk.data[key], h.disk.data[key]; !bytes.Equal(got, want) {
				return fmt.Errorf("%s is %q on the disk of %v, and %q on that of %v", key, want, owners[0], got, h)
			}
		}
	}
	return nil
}

// ownersOf asks the first server, which must run the service.
func (l *life) ownersOf(key string) (owners []*host) {
	for _, id := range l.servers()[0].program.service.Shards().Owners([]byte(key)) {
		owners = append(owners, l.hosts[l.Node(id).Index()])
	}
	return owners
}
