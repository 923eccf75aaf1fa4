package clusterstate

const (
	// A file is written anew when it has twice the size of the state, and compactionSlack more.
	compactionSlack = 32 << 10
	// compactionRetry is the time after a failed compaction, in seconds.
	compactionRetry = 60
	// maxReserve limits the space that is kept beside the file, so that it can be compacted when it has filled its disk.
	maxReserve = 16 << 20
)

// compaction is the part of the keeper that makes the file smaller. Store.mu protects it.
type compaction struct {
	// compactionProblem is the error of the last attempt if that has failed. The next one comes in the second nextCompaction, or
	// when the state has fewer than triedBytes.
	compactionProblem error
	nextCompaction    int
	triedBytes        int64
	// syncedBytes is the size of the state that the file has.
	syncedBytes int64
}

func (s *Store) stateBytes() int64 { return int64(s.ledger.EncodedBytes()) }

func (s *Store) isFileBloated() bool { return s.file.size > 2*s.stateBytes()+compactionSlack }

// isCompactionDue reports whether most of the file is outdated. If nothing can be appended, any gain is worth it.
func (s *Store) isCompactionDue(isStuck bool) bool {
	k, live := s.file, s.stateBytes()
	if isStuck {
		return live < k.size && (s.seconds >= k.nextCompaction || live < k.triedBytes)
	}
	return s.isFileBloated() && (s.seconds >= k.nextCompaction || live < k.triedBytes-k.triedBytes/4)
}

// compact writes the file anew if that is due, and reports whether it is then up to date. The caller holds keeper.io.
func (s *Store) compact(isStuck bool) (isSaved bool) {
	k := s.file
	s.mu.Lock()
	isDue, hasShrunk := s.isCompactionDue(isStuck), s.stateBytes() < k.syncedBytes
	if !isStuck && !s.isFileBloated() {
		k.compactionProblem = nil
	}
	s.mu.Unlock()
	if !isDue {
		return false
	}
	k.log.Reserve(0)
	k.reserved = 0
	err := s.save(true)
	s.mu.Lock()
	k.compactionProblem = err
	if err != nil {
		k.nextCompaction, k.triedBytes = s.seconds+compactionRetry, s.stateBytes()
	}
	s.mu.Unlock()
	return err == nil || isStuck && hasShrunk && s.save(false) == nil // removals may use the reserve
}

// keepReserve keeps half of the file's size free, which is what a compaction usually needs. The caller holds keeper.io.
func (k *keeper) keepReserve() {
	if wanted := min(k.log.Size()/compactionSlack*compactionSlack/2, maxReserve); wanted != k.reserved {
		k.log.Reserve(wanted)
		k.reserved = wanted
	}
}
