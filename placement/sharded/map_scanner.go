package sharded

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// maxReadAhead limits the first pages of shards that a scan has requested and not yet used.
const maxReadAhead = 64

// errScanEnded cancels the requests that a scan no longer needs. They are no failures of the map.
var errScanEnded = errors.New("the scan has ended")

var errInterceptorPanic = errors.New("an interceptor has panicked")

// scanner reads a whole Map for Map.All and Map.Export, shard after shard. A small map would cost a round trip for each shard, so the
// scanner reads ahead: it requests as many first pages as would together fill one page, if each were as large as the largest so far.
type scanner[T any] struct {
	m   *Map[T]
	ctx context.Context
	// ahead has the first pages of the next shards, in their order.
	ahead []*pendingPage
	// largest is the size of the largest page so far, and at least 1 once a page has arrived.
	largest int
}

// pendingPage is a request for a page. Its result is set before done is closed.
type pendingPage struct {
	done    chan struct{}
	encoded []byte
	err     error
}

// scan passes all records to a function, in pages. An error names the shard.
func (m *Map[T]) scan(ctx context.Context, yield func([]shardedv1.MapRecord) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errScanEnded)
	s := &scanner[T]{m: m, ctx: ctx}
	for shard := range m.s.all {
		if err := s.scanShard(shard, yield); err != nil {
			return fmt.Errorf("shard %d: %w", shard, err)
		}
	}
	return nil
}

func (s *scanner[T]) scanShard(shard int, yield func([]shardedv1.MapRecord) error) error {
	encoded, err := s.firstPage(shard)
	for err == nil {
		s.largest = max(s.largest, len(encoded), 1)
		var page shardedv1.MapPage
		if err := page.MergeWithin(encoded, new(pageLimits.Budget(len(encoded)))); err != nil {
			return err
		}
		if len(page.Records) > 0 {
			if err := yield(page.Records); err != nil {
				return err
			}
		}
		if len(page.Next) == 0 {
			return nil
		}
		encoded, err = s.fetch(shard, page.Next)
	}
	return err
}

func (s *scanner[T]) firstPage(shard int) ([]byte, error) {
	for len(s.ahead) < min(s.readAhead(), len(s.m.s.all)-shard) {
		s.ahead = append(s.ahead, s.request(shard+len(s.ahead)))
	}
	page := s.ahead[0]
	s.ahead[0] = nil
	s.ahead = s.ahead[1:]
	if page.hasFailed() { // while the caller worked on earlier pages, which may have outlasted the cause
		return s.fetch(shard, nil)
	}
	// The request ends with s.ctx, and its error says more than that of the context.
	if err := s.m.s.node.WaitSignal(context.WithoutCancel(s.ctx), page.done); err != nil {
		return nil, err
	}
	if page.err == errInterceptorPanic { // the caller may recover, as net/http does, so the panic belongs on its goroutine
		return s.fetch(shard, nil)
	}
	return page.encoded, page.err
}

// readAhead returns how many first pages should be requested.
func (s *scanner[T]) readAhead() int {
	if s.largest == 0 {
		return 1
	}
	return min(max(pageBytes/s.largest, 1), maxReadAhead)
}

// request begins to fetch the first page of a shard.
func (s *scanner[T]) request(shard int) *pendingPage {
	page := &pendingPage{done: make(chan struct{})}
	s.m.s.node.Go(func() {
		defer close(page.done)
		defer func() {
			if !s.m.s.runtime.Simulated() && recover() != nil {
				page.err = errInterceptorPanic
			}
		}()
		page.encoded, page.err = s.fetch(shard, nil)
	})
	return page
}

// fetch returns the page of a shard that begins at a key.
func (s *scanner[T]) fetch(shard int, from []byte) ([]byte, error) {
	scan := shardedv1.MapScan{Shards: uint32(len(s.m.s.all)), From: from}
	return s.m.call(s.ctx, scanMethod, strconv.Itoa(shard), scan.AppendTo(nil))
}

func (p *pendingPage) hasFailed() bool {
	select {
	case <-p.done:
		return p.err != nil
	default:
		return false
	}
}
