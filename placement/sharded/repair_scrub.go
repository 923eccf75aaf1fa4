package sharded

import (
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// This file scrubs the replicas on disk: it reads each value once a week, so that damage is found and repaired while another
// replica is still intact. Requests read only the leaseholder's values, and only some of those.
//
// The week has one turn for each shard. The turns follow from the cluster time, so restarts neither repeat nor postpone them.

// scrubInterval is the time in which each shard has its turn.
const scrubInterval = 7 * 24 * time.Hour

// scrub starts to read a shard whose turn has come, at a tick. The turn in which the process has started is left out, because the
// member is busy then.
func (s *Service) scrub(now time.Time) {
	if s.disk == nil {
		return
	}
	shards := uint64(len(s.all))
	last, turn := s.scrubbedTurn, keyindex.Micros(now)/(uint64(scrubInterval.Microseconds())/shards)
	s.scrubbedTurn = turn
	if last == 0 || last == turn {
		return
	}
	// Each member begins elsewhere, so that the replicas of a shard are not busy at the same time.
	offset := keyindex.SumOf([]byte(s.node.ID())) % shards
	sh := s.all[(turn+offset)%shards]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.hasReplica && !sh.isScrubbing {
		sh.startJob(s.ctx, &sh.isScrubbing, sh.readAllValues)
	}
}

// readAllValues marks the values that the Store cannot read. Keys that are written meanwhile need no check.
func (sh *shard) readAllValues(j *job) error {
	sh.mu.Lock()
	lastChange := sh.Changes
	sh.mu.Unlock()
	list := func(after uint64, limit int) ([]string, uint64) {
		if after >= lastChange {
			return nil, after
		}
		return sh.KeysAfter(after, limit)
	}
	return j.forEach(list, func(key string) error {
		_, _ = sh.readValue(key) // the mark is the result
		return nil
	})
}
