package sharded

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file answers the polls of a change feed (package mapfeed) from the log of each shard's index. A poll is routed like a scan.

const (
	// maxPollWait is how long a poll waits for a change.
	maxPollWait = 5 * time.Second
	// pollPause limits how often the changes of other keys wake a poll.
	pollPause = 2 * time.Millisecond
	// maxPolledChanges limits the changes of one shard that a poll looks at.
	maxPolledChanges = 4 * pageKeys
	// changesBytes limits the records of an answer. The rest of a call is for the positions and the holder's name.
	changesBytes = fragmentBytes - 26*mapcalls.MaxPositions - 300
)

var errNoPositions = errors.New("the poll has no positions, or too many")

// broadcast wakes any number of goroutines. It costs little while none waits. The zero value is ready.
type broadcast struct{ waiting atomic.Pointer[chan struct{}] }

// next returns a channel that the next wake closes.
func (b *broadcast) next() <-chan struct{} {
	for {
		if c := b.waiting.Load(); c != nil {
			return *c
		}
		b.waiting.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

func (b *broadcast) wake() {
	if b.waiting.Load() == nil {
		return
	}
	if c := b.waiting.Swap(nil); c != nil {
		close(*c)
	}
}

// openPolls has the polls that this member makes or serves. A node that leaves waits for its calls, so it ends these first.
type openPolls struct {
	mu      sync.Mutex
	cancels []*context.CancelCauseFunc
	isOver  bool
}

var errLeaving = errors.New("the member is leaving")

// add returns the context for a poll, and a function to call after it.
func (o *openPolls) add(ctx context.Context) (_ context.Context, remove func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.isOver {
		cancel(errLeaving)
	}
	o.cancels = append(o.cancels, &cancel)
	return ctx, func() {
		cancel(nil)
		o.mu.Lock()
		defer o.mu.Unlock()
		o.cancels = slices.DeleteFunc(o.cancels, func(other *context.CancelCauseFunc) bool { return other == &cancel })
	}
}

// end ends all present and later polls.
func (o *openPolls) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.isOver = true
	for _, cancel := range o.cancels {
		(*cancel)(errLeaving)
	}
}

func (o *openPolls) haveEnded() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.isOver
}

func (h mapHandlers) changes(ctx context.Context, _ string, request []byte) ([]byte, error) {
	s := h.s
	var poll mapsv1.Poll
	if err := poll.MergeWithin(request, new(mapcalls.Limits.Budget(len(request)))); err != nil {
		return nil, err
	}
	isForeign := func(p mapsv1.Position) bool { return p.Shard >= poll.Shards }
	if len(poll.Positions) == 0 || len(poll.Positions) > mapcalls.MaxPositions {
		return nil, errNoPositions
	} else if int(poll.Shards) != len(s.all) || slices.ContainsFunc(poll.Positions, isForeign) {
		return nil, s.errOtherShards(poll.Shards)
	}
	switch poll.Hold {
	case mapsv1.HoldBegin:
		s.beginHold()
	case mapsv1.HoldEnd:
		s.endHold()
		return nil, nil
	}
	waiting, remove := s.polls.add(ctx)
	defer remove()
	waiting, cancel := s.node.WithTimeout(waiting, min(maxPollWait, s.timeLeft(ctx)/2))
	defer cancel()
	for wakes := 0; ; wakes++ {
		confirmed := s.confirmations.next()
		changes, err := h.readChanges(ctx, &poll)
		if err != nil {
			return nil, err
		}
		hasNews := len(changes.Records) > 0 || changes.HasMore || len(changes.Positions) < len(poll.Positions) ||
			slices.ContainsFunc(changes.Positions, func(p mapsv1.Position) bool { return p.IsReset })
		if hasNews || !poll.Waits || wakes > 0 && s.pause(waiting, pollPause, nil) != nil || s.node.WaitSignal(waiting, confirmed) != nil {
			return changes.AppendTo(make([]byte, 0, changes.Size())), nil
		}
		poll.Positions = changes.Positions
	}
}

// readChanges answers a poll at once. The answer has the first shard, and the others that this member serves.
func (h mapHandlers) readChanges(ctx context.Context, poll *mapsv1.Poll) (*mapsv1.Changes, error) {
	changes := &mapsv1.Changes{Holder: h.s.node.ID(), Positions: make([]mapsv1.Position, 0, len(poll.Positions))}
	var changed []int // the indexes of the positions that are not at the end
	for i, position := range poll.Positions {
		isAtEnd, err := h.s.all[position.Shard].checkPosition(&position)
		if err != nil && i == 0 {
			return nil, retryableError{err}
		} else if err != nil {
			continue
		}
		if !isAtEnd {
			changed = append(changed, len(changes.Positions))
		}
		changes.Positions = append(changes.Positions, position)
	}
	if len(changed) == 0 {
		return changes, nil
	}
	page := changesPage{h: h, Changes: changes, prefix: string(poll.Prefix), end: h.s.node.Now().Add(h.s.config.Timeout / 20)}
	first := int(h.s.newNumber() % uint64(len(changed))) // so that a busy shard cannot fill each answer
	for _, i := range slices.Concat(changed[first:], changed[:first]) {
		if err := page.add(ctx, &changes.Positions[i]); err != nil {
			return nil, err
		}
	}
	return changes, nil
}

// checkPosition resets a position from which a reader would miss changes. It fails unless this member serves the shard.
func (sh *shard) checkPosition(p *mapsv1.Position) (isAtEnd bool, err error) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if err := sh.checkListing(""); err != nil {
		return false, err
	}
	t := sh.tenure
	if t.feedID == 0 {
		t.feedID = sh.s.newNumber()
	}
	p.IsReset = !sh.continuesFrom(p)
	if p.IsReset {
		p.Tenure, p.Change = t.feedID, sh.Changes
	}
	return p.Change == sh.Changes, nil
}

// continuesFrom reports whether the log has all changes after a position. The caller holds sh.mu.
func (sh *shard) continuesFrom(p *mapsv1.Position) bool {
	return sh.isServed() && p.Tenure != 0 && p.Tenure == sh.tenure.feedID && p.Change >= sh.Forgotten && p.Change <= sh.Changes
}

// changesPage fills the answer to a poll.
type changesPage struct {
	h mapHandlers
	*mapsv1.Changes
	prefix string
	// size is that of the records.
	size int
	// end is when the page is full in any case.
	end time.Time
}

// add reads the keys that have changed after a position, as far as there is room, and advances it.
func (p *changesPage) add(ctx context.Context, position *mapsv1.Position) error {
	if p.isFull() {
		p.HasMore = true
		return nil
	}
	entries, last, isAll := p.h.s.all[position.Shard].changedAfter(position, p.prefix)
	for _, e := range entries {
		if hasAdded, err := p.tryAdd(ctx, e.Key); !hasAdded {
			p.HasMore = true
			return err
		}
		position.Change = e.Change
	}
	position.Change, p.HasMore = last, p.HasMore || !isAll
	return nil
}

func (p *changesPage) isFull() bool {
	return len(p.Records) > 0 && (len(p.Records) == pageKeys || p.size >= changesBytes || p.h.s.node.Now().After(p.end))
}

func (p *changesPage) tryAdd(ctx context.Context, key string) (hasAdded bool, err error) {
	if p.isFull() {
		return false, nil
	}
	stored, err := p.h.readRecord(ctx, key)
	if err != nil {
		return false, err
	}
	record := publicRecord(stored)
	record.Key = []byte(key)
	p.size += 1 + wire.SizeBytes(record.Size())
	if p.size > changesBytes && len(p.Records) > 0 {
		return false, nil
	}
	p.Records = append(p.Records, record)
	return true, nil
}

// changedAfter returns the entries with a prefix whose last change follows a position, up to a change, and whether that is the last.
func (sh *shard) changedAfter(position *mapsv1.Position, prefix string) (entries []keyindex.Entry, last uint64, isAll bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	last = position.Change
	if !sh.continuesFrom(position) { // the next poll resets it
		return nil, last, false
	}
	count := 0
	for logged := range sh.After(last) {
		count++
		if count > maxPolledChanges {
			return entries, last, false
		}
		last = logged.Change
		if !logged.IsOutdated() && strings.HasPrefix(logged.Key, prefix) {
			entries = append(entries, logged.Entry)
		}
	}
	return entries, sh.Changes, true
}
