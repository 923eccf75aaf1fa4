package typedstate

import (
	"context"
	"fmt"
	"iter"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
)

// Get returns the value of a key, or of a field that is not a map.
func (s *Service) Get(ctx context.Context, q Query) (Entry, error) {
	f, err := s.choose(ctx, q.Target)
	if err != nil {
		return Entry{}, err
	}
	key, err := f.parseKey(q.Key)
	if err != nil {
		return Entry{}, err
	}
	row, exists := s.store.Open(f.Field).Get(key)
	switch {
	case exists:
	case key != nil:
		return Entry{}, errorf(ErrUnknownKey, "%s has no key %.300q", f.fullName(), *q.Key)
	case f.Merge == dynamic.MergeSum: // as in Counter.Get
		row.Value = int64(0)
	default:
		return Entry{}, errorf(ErrUnknownKey, "%s is not set", f.fullName())
	}
	e := f.entryOf(row)
	if e.Error != "" {
		return Entry{}, fmt.Errorf("cannot read the value of %s: %s: set it anew, or remove it", f.fullName(), e.Error)
	}
	return e, nil
}

// Entries returns the keys of a field at one instant, in their order.
func (s *Service) Entries(ctx context.Context, q Query) (iter.Seq[Entry], error) {
	f, err := s.chooseFor(ctx, q)
	if err != nil {
		return nil, err
	}
	var after any
	if q.After != nil {
		if after, err = f.parseKey(q.After); err != nil {
			return nil, err
		}
	}
	return func(yield func(Entry) bool) {
		for row := range s.store.Open(f.Field).Rows(q.Prefix, after, q.Limit) {
			if !yield(f.entryOf(row)) {
				return
			}
		}
	}, nil
}

// Changes returns the keys of a field, an entry with Complete, and then the changes, until ctx is done or the store ends.
// They come in groups of a limited size. The description stays that of the start.
func (s *Service) Changes(ctx context.Context, q Query) (iter.Seq[[]Entry], error) {
	f, err := s.chooseFor(ctx, q)
	if err != nil {
		return nil, err
	}
	return func(yield func([]Entry) bool) {
		isFirst := true
		for batch := range s.store.Open(f.Field).Batches(ctx, q.Prefix) {
			for len(batch) > 0 {
				group := f.firstChanges(batch)
				batch = batch[len(group):]
				if ctx.Err() != nil || !yield(group) {
					return
				}
			}
			if isFirst && !yield([]Entry{{Complete: true}}) {
				return
			}
			isFirst = false
		}
	}, nil
}

// firstChanges converts the beginning of a batch.
func (f *field) firstChanges(batch []fieldstore.Row) (group []Entry) {
	const groupBytes = 64 << 10
	for i, bytes := 0, 0; i < len(batch) && bytes < groupBytes; i++ {
		e := f.entryOf(batch[i])
		if batch[i].Value == nil {
			e = Entry{Key: e.Key, Removed: true}
		}
		group, bytes = append(group, e), bytes+len(e.Value)
	}
	return group
}

func (s *Service) chooseFor(ctx context.Context, q Query) (*field, error) {
	f, err := s.choose(ctx, q.Target)
	if err == nil && f.Key() == nil && q.Prefix != "" {
		return nil, errorf(ErrBadRequest, "%s is not a map: leave out the prefix", f.fullName())
	}
	return f.field, err
}
