package keyindex

import (
	"slices"
	"sort"
)

// recent has the fields of an Entry that matter only for a moment after its change, so that they take no room in each record.
type recent struct {
	// saved has Entry.Saved, by change.
	saved map[uint64][]byte
	// commits has Entry.Commit. Later changes are in the same commit or a later one.
	commits []commitStart
}

// commitStart names the first change that a disk commit includes.
type commitStart struct{ commit, change uint64 }

func (r *recent) add(e Entry) {
	if e.Saved != nil {
		if r.saved == nil {
			r.saved = map[uint64][]byte{}
		}
		r.saved[e.Change] = e.Saved
	}
	if e.Commit > r.commitOf(e.Change) {
		r.commits = append(r.commits, commitStart{e.Commit, e.Change})
	}
}

func (r *recent) commitOf(change uint64) uint64 {
	next := sort.Search(len(r.commits), func(i int) bool { return r.commits[i].change > change })
	if next == 0 {
		return 0
	}
	return r.commits[next-1].commit
}

// ReleaseSaved clears Entry.Saved for the changes in (after, upTo].
func (e *Index) ReleaseSaved(after, upTo uint64) {
	for _, r := range e.log.liveRecordsAfter(after) {
		if r.change > upTo || len(e.recent.saved) == 0 {
			return
		}
		delete(e.recent.saved, r.change)
	}
}

// ReleaseCommits clears Entry.Commit where that is at most durable.
func (e *Index) ReleaseCommits(durable uint64) {
	e.recent.commits = slices.DeleteFunc(e.recent.commits, func(c commitStart) bool { return c.commit <= durable })
}
