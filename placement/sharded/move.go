package sharded

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
)

const (
	// retryInterval is the time before the first repetition of a message, and maxRetryInterval that
	// before later ones.
	retryInterval    = 10 * time.Millisecond
	maxRetryInterval = time.Second
	// maxRequestRetryInterval replaces maxRetryInterval while a client waits.
	maxRequestRetryInterval = 250 * time.Millisecond
	// takeTimeout limits the message that passes a shard on. Later, the other member takes it anyway.
	takeTimeout = time.Second
)

// longer returns the time before the next repetition of a request. A handover takes milliseconds, but after a
// crash all requests for the keys of a member wait for seconds.
func longer(wait time.Duration) time.Duration { return min(wait+wait/2, maxRequestRetryInterval) }

// step is the next work of a member for a shard.
type step int

const (
	stepNone step = iota
	stepWait      // wait until this member holds the shard
	stepSend      // send changes to another member
	stepPass      // let another member hold the shard
	stepDrop      // ask the holder whether this member may drop its data
)

// next returns the next step for a shard, and the other member that it concerns. It is the whole rule
// for the movement of data:
//
//   - The holder fills the copies of all owners.
//   - Each other member gives the holder the data that it may lack. If this member was the holder before, it
//     then passes the shard on. If it is no owner, it then drops its data.
func (s *Service) next(sh *shard) (step, string) {
	table := s.table()
	owners, self, holds := table.OwnersOf(sh.number), s.node.ID(), s.holds(sh)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if len(owners) == 0 {
		return stepNone, ""
	}
	if owners[0] == self {
		sh.wasFirst = true
		if !holds {
			return stepWait, ""
		}
		for _, id := range owners[1:] {
			if p := sh.peers[id]; !p.isFollowing || p.sent != sh.changes {
				return stepSend, id
			}
		}
		for _, id := range owners[1:] { // a key that always fails must not keep other copies empty
			if !sh.peers[id].hasAll(&sh.entries) || !table.ready[id].Has(sh.number) {
				return stepSend, id
			}
		}
		return stepNone, ""
	}
	switch p := sh.peers[owners[0]]; {
	case sh.changes == 0 && !sh.wasFirst:
		return stepNone, ""
	case p.copy == 0 || !p.hasAll(&sh.entries):
		return stepSend, owners[0]
	case sh.wasFirst:
		return stepPass, owners[0]
	case !slices.Contains(owners, self):
		return stepDrop, owners[0]
	}
	return stepNone, ""
}

// table is a table with the shards for which each member is ready.
type table struct {
	*placement.Table
	ready map[string]placement.ReadySet // by node ID
}

// table returns the current table.
func (s *Service) table() *table {
	t := s.latest.Load()
	if current := s.shards.Table(); t == nil || t.Table != current {
		t = &table{current, map[string]placement.ReadySet{}}
		for _, m := range current.Members() {
			t.ready[m.ID] = m.Ready
		}
		s.forgetRestarted(current)
		s.latest.Store(t)
	}
	return t
}

// forgetRestarted forgets the copies of members that have started again. They lack all that was sent to them.
func (s *Service) forgetRestarted(t *placement.Table) {
	view := s.node.View()
	var restarted []string
	s.mu.Lock()
	for id, known := range s.generations {
		if m, _ := view.Get(id); m.Generation != known {
			restarted = append(restarted, id)
			delete(s.generations, id)
		}
	}
	for _, member := range t.Members() {
		m, _ := view.Get(member.ID)
		s.generations[member.ID] = m.Generation
	}
	s.mu.Unlock()
	for _, id := range restarted {
		for _, sh := range s.all {
			sh.forget(id)
		}
	}
}

// check looks at all shards after a change of the owners or the holders, and once a second.
func (s *Service) check() {
	var held []int
	for _, sh := range s.all {
		if s.holds(sh) {
			held = append(held, sh.number)
		}
		if step, _ := s.next(sh); step != stepNone {
			s.tend(sh)
		}
	}
	s.shards.SetReady(held...)
	s.endCalls()
}

// tend starts the function that does the steps of a shard, unless it runs.
func (s *Service) tend(sh *shard) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.hasNews = true; !sh.isTended {
		sh.isTended = true
		s.node.Go(func() { s.doSteps(sh) })
	}
}

func (s *Service) doSteps(sh *shard) {
	for wait := retryInterval; ; {
		sh.mu.Lock()
		sh.hasNews = false
		sh.mu.Unlock()
		table := s.shards.Table()
		step, member := s.next(sh)
		switch {
		case step == stepNone:
			if sh.endSteps() {
				return
			}
		case s.do(sh, step, member):
			wait = retryInterval
			s.wake() // a request may wait for this copy, or Stop for the end of the move
		default:
			if s.pause(s.ctx, wait, func() bool { return s.shards.Table() != table }) != nil {
				return // the node has ended
			}
			wait = min(2*wait, maxRetryInterval)
		}
	}
}

// endSteps reports whether the function that does the steps can end.
func (sh *shard) endSteps() bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.isTended = sh.hasNews
	return !sh.hasNews
}

// do does a step. It reports whether the next one can follow at once.
func (s *Service) do(sh *shard, step step, member string) (hasProgress bool) {
	switch step {
	case stepWait:
		return false
	case stepPass:
		return s.pass(sh, member)
	}
	before := sh.peer(member)
	reply, isSent := s.push(s.ctx, sh, member, 0, false)
	if step == stepDrop && isSent && reply.MayDrop {
		return s.drop(sh, member)
	}
	return !sh.peer(member).equals(before)
}

// pass lets another member hold a shard that this one has held. That member has all changes.
func (s *Service) pass(sh *shard, to string) bool {
	if s.lock(s.ctx, sh, true) != nil { // the last change has ended
		return false
	}
	if step, next := s.next(sh); step != stepPass || next != to { // there were more changes, or owners
		s.unlock(sh)
		return true
	}
	fence := s.shards.Release(sh.number, to)
	sh.mu.Lock()
	sh.wasFirst = false
	sh.mu.Unlock()
	s.unlock(sh)
	if fence == 0 {
		return true // the other member has taken the shard, or will do so by itself
	}
	ctx, cancel := s.node.WithTimeout(s.ctx, takeTimeout)
	defer cancel()
	for {
		if _, isSent := s.push(ctx, sh, to, fence, false); isSent {
			break
		}
		if s.pause(ctx, retryInterval, never) != nil {
			break
		}
	}
	return true
}

// mayDrop reports whether another member may drop its data, because the owners have it. It is for the
// holder.
func (s *Service) mayDrop(sh *shard, id string) bool {
	owners := s.table().OwnersOf(sh.number)
	if slices.Contains(owners, id) {
		return false
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	count := 1
	for _, owner := range owners {
		if p := sh.peers[owner]; p.isFollowing && p.hasAll(&sh.entries) {
			count++
		}
	}
	if count < min(s.copies, len(owners)) {
		return false
	}
	delete(sh.peers, id)
	return true
}

// drop drops the data of a shard that the holder has.
func (s *Service) drop(sh *shard, holder string) bool {
	if s.lock(s.ctx, sh, true) != nil {
		return false
	}
	defer s.unlock(sh)
	if step, next := s.next(sh); step != stepDrop || next != holder { // there were more changes, or owners
		return true
	}
	sh.mu.Lock()
	keys := make([]string, 0, len(sh.byKey))
	for _, l := range sh.after(0) {
		if e := sh.byKey[l.key]; e.change == l.change && !e.isDeleted {
			keys = append(keys, l.key)
		}
	}
	sh.mu.Unlock()
	for _, key := range keys {
		if err := s.store.Load(key, nil); err != nil {
			s.log.Error("the data of a key cannot be dropped: correct Store.Load", "key", key, "error", err)
		}
	}
	sh.mu.Lock()
	sh.entries, sh.copy, sh.peers = entries{}, s.newCopy(), map[string]peer{}
	sh.isUnconfirmed = false
	sh.mu.Unlock()
	return true
}
