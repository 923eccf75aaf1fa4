package journal

import (
	"slices"
	"sync"
)

// minKept is the least number of entries that a journal keeps for its readers.
const minKept = 32

// Journal has the IDs of the members of the latest changes. It stores nothing before its first reader. The zero value is
// ready to use, by any goroutine.
type Journal struct {
	mu sync.Mutex
	// ids has the entries before the position end.
	ids []string
	end uint64
	// readUpTo is the position of the latest reader, and kept the number of entries that it has asked to keep.
	readUpTo uint64
	kept     int
}

func (j *Journal) journal() *Journal { return j }

// Note adds a member that has changed.
func Note(j *Journal, id string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if last := len(j.ids) - 1; last >= 0 && j.ids[last] == id && j.readUpTo < j.end {
		return
	}
	j.end++
	if j.kept == 0 {
		return
	}
	if len(j.ids) >= 2*j.kept {
		j.ids = slices.Delete(j.ids, 0, len(j.ids)-j.kept)
	}
	j.ids = append(j.ids, id)
}

// Read appends the members that have changed since a position to ids, some of them repeatedly, and advances the position.
// The first position is 0.
//
// It returns false if it cannot tell: at the first position, if the reader is too far behind, and if the replica embeds no
// Journal or has never used it. The reader must then look at all members, whose number it passes. The journal keeps an
// entry for every fourth one, so that costs no more than four looks for each missed change.
func Read(replica any, position *uint64, members int, ids []string) ([]string, bool) {
	keeper, ok := replica.(interface{ journal() *Journal })
	if !ok {
		return ids, false
	}
	j := keeper.journal()
	j.mu.Lock()
	defer j.mu.Unlock()
	from := *position
	*position, j.readUpTo, j.kept = j.end, j.end, max(minKept, members/4)
	if from == 0 || j.end-from > uint64(len(j.ids)) {
		return ids, false
	}
	return append(ids, j.ids[len(j.ids)-int(j.end-from):]...), true
}
