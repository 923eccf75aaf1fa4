package sharded

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync/atomic"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// This file lists the keys of a Map in order. Each leaseholder sorts those of its own shards (map_scan.go), and the caller merges
// their pages. A position is a key, so a shard that has moved is simply asked for again.

// maxPagesInFlight limits the requests of one listing.
const maxPagesInFlight = 64

// listing says which records a caller wants.
type listing struct {
	span
	// shards has the numbers of the shards, or is empty for all.
	shards []uint32
	// limit is the number of records, if it is positive.
	limit int
	// bytes, if it is positive, is about the size after which the caller stops.
	bytes int
	send  mapSender
}

// source has the keys of some shards, which had one leaseholder when it was made.
type source struct {
	shards []uint32
	// page has the records that have arrived, and are not used yet.
	page []shardedv1.MapRecord
	// from is the least key that has not been asked for, unless hasEnded.
	from     string
	hasEnded bool
}

// merge is a listing in progress.
type merge struct {
	s *Service
	listing
	// filled has the sources with records, sorted by their first keys. empty has those that need a page.
	filled, empty []*source
}

func (s *Service) newMerge(l listing) *merge {
	if len(l.shards) == 0 {
		l.shards = s.shardNumbers()
	}
	m := &merge{s: s, listing: l}
	if !l.isBeyond(l.from) {
		m.addShards(l.shards, l.from)
	}
	return m
}

func (s *Service) shardNumbers() []uint32 {
	numbers := make([]uint32, len(s.all))
	for i := range numbers {
		numbers[i] = uint32(i)
	}
	return numbers
}

// byLeaseholder groups shards for requests. A member of release 0.6 answers for one shard at a time.
func (s *Service) byLeaseholder(shards []uint32) (groups [][]uint32) {
	top, places := s.topology.Load(), map[string]int{}
	for _, shard := range shards {
		owner := top.firstOwner(int(shard))
		place, isKnown := places[owner]
		if holder := top.member(owner); !isKnown || holder != nil && !holder.advert.TakesBatches || len(groups[place]) == maxScannedShards {
			place, groups = len(groups), append(groups, nil)
			places[owner] = place
		}
		groups[place] = append(groups[place], shard)
	}
	return groups
}

func (m *merge) addShards(shards []uint32, from string) {
	for _, group := range m.s.byLeaseholder(shards) {
		m.empty = append(m.empty, &source{shards: group, from: from})
	}
}

// next returns the next record, or nil after the last. wanted is the number of records that the caller still needs, if it is positive.
func (m *merge) next(ctx context.Context, wanted int) (*shardedv1.MapRecord, error) {
	for len(m.empty) > 0 {
		if err := m.fill(ctx, wanted); err != nil {
			return nil, err
		}
	}
	if len(m.filled) == 0 {
		return nil, nil
	}
	least := m.filled[0]
	record := &least.page[0]
	least.page, m.filled = least.page[1:], slices.Delete(m.filled, 0, 1)
	m.queue(least)
	return record, nil
}

// queue puts a source where it belongs.
func (m *merge) queue(s *source) {
	if len(s.page) > 0 {
		at, _ := slices.BinarySearchFunc(m.filled, s, func(a, b *source) int { return bytes.Compare(a.page[0].Key, b.page[0].Key) })
		m.filled = slices.Insert(m.filled, at, s)
	} else if !s.hasEnded {
		m.empty = append(m.empty, s)
	}
}

// fill fetches a page for each empty source.
func (m *merge) fill(ctx context.Context, wanted int) error {
	sources := m.empty
	m.empty = nil
	pages := make([]*shardedv1.MapPage, len(sources))
	var taken atomic.Int64
	var failure atomic.Pointer[error]
	m.s.inParallel(ctx, min(len(sources), maxPagesInFlight), func() {
		for i := int(taken.Add(1)) - 1; i < len(sources) && failure.Load() == nil; i = int(taken.Add(1)) - 1 {
			var err error
			if pages[i], err = m.fetch(ctx, sources[i], wanted); err != nil {
				failure.CompareAndSwap(nil, new(fmt.Errorf("shard %d: %w", sources[i].shards[0], err)))
			}
		}
	})
	if err := failure.Load(); err != nil {
		return *err
	}
	for i, s := range sources {
		if pages[i] == nil {
			return errStopped
		}
		m.accept(s, pages[i])
	}
	return nil
}

func (m *merge) fetch(ctx context.Context, s *source, wanted int) (*shardedv1.MapPage, error) {
	scan := shardedv1.MapScan{Shards: uint32(len(m.s.all)), From: []byte(s.from), To: []byte(m.to), MoreShards: s.shards[1:]}
	// Keys are spread evenly, so a source seldom has more than three standard deviations beyond its share.
	share := float64(len(s.shards)) / float64(len(m.shards))
	if mean := share * float64(min(wanted, math.MaxInt32)); wanted > 0 {
		scan.Limit = uint32(min(math.Ceil(mean+3*math.Sqrt(mean*(1-share)))+1, float64(wanted), pageKeys))
	}
	scan.Bytes = uint32(math.Ceil(1.25 * share * float64(m.bytes)))
	encoded, err := m.send(ctx, scanMethod, strconv.Itoa(int(s.shards[0])), scan.AppendTo(nil))
	if err != nil {
		return nil, err
	}
	page, err := decodePage(encoded)
	if err == nil && len(page.Next) > 0 && string(page.Next) <= s.from {
		err = errors.New("the leaseholder lists its keys out of order: report this as a bug")
	}
	return page, err
}

func decodePage(encoded []byte) (*shardedv1.MapPage, error) {
	page := &shardedv1.MapPage{}
	return page, page.MergeWithin(encoded, new(pageLimits.Budget(len(encoded))))
}

// accept gives a source its page. The shards that the page leaves out become new sources.
func (m *merge) accept(s *source, page *shardedv1.MapPage) {
	slices.Sort(page.MoreShards)
	covered, others := s.shards[:1:1], []uint32(nil)
	for _, shard := range s.shards[1:] {
		if _, isCovered := slices.BinarySearch(page.MoreShards, shard); isCovered {
			covered = append(covered, shard)
		} else {
			others = append(others, shard)
		}
	}
	m.addShards(others, s.from)
	// Release 0.6 does not know MapScan.To.
	s.page = slices.DeleteFunc(page.Records, func(r shardedv1.MapRecord) bool { return m.isBeyond(string(r.Key)) })
	s.shards, s.from = covered, cmp.Or(string(page.Next), s.from)
	s.hasEnded = len(page.Next) == 0 || m.isBeyond(s.from)
	m.queue(s)
}
