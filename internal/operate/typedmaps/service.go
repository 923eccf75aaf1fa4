package typedmaps

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

const (
	// A Page ends once it has pageEntries entries or pageBytes bytes, or has taken pageTime.
	pageEntries = 1000
	pageBytes   = 1 << 20
	pageTime    = time.Second
)

// Service runs the requests of one admin API. It is safe for concurrent use.
type Service struct {
	node hearsay.AnyNode
	// last is the latest survey, or nil.
	last atomic.Pointer[survey]

	// converting is held while an entry is converted for a write. A value with many small messages then takes up to 200 times
	// its encoded size.
	converting sync.Mutex

	// mu protects codecs.
	mu sync.Mutex
	// codecs has up to maxVersions codecs, by the hash of their schema.
	codecs map[uint64]*Codec
}

// NewService returns the service of a node, which need not run a map.
func NewService(node hearsay.AnyNode) *Service {
	return &Service{node: node, codecs: map[uint64]*Codec{}}
}

// Schema returns the schema by which the other methods would convert values now.
func (s *Service) Schema(ctx context.Context, t Target) (schema Schema, err error) {
	err = s.through(ctx, t, func(r relay) error {
		schema = r.codec.description()
		return nil
	})
	return schema, err
}

// Get reads one key.
func (s *Service) Get(ctx context.Context, request KeyRequest) (e Entry, err error) {
	if err := request.check(); err != nil {
		return e, err
	}
	err = s.through(ctx, request.Target, func(r relay) error {
		response, err := r.call(ctx, mapcalls.Get, mapsv1.Request{Key: request.Bytes()})
		if err != nil {
			return err
		}
		if len(response.Records) == 0 {
			return errorf(ErrUnknownKey, "the map %q has no key %.200q", request.Map, request.Bytes())
		}
		e = r.codec.withValue(EncodedEntry(response.Records[0]))
		return nil
	})
	return e, err
}

// Delete removes one key, which need not exist.
func (s *Service) Delete(ctx context.Context, request KeyRequest) (struct{}, error) {
	if err := request.check(); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, s.through(ctx, request.Target, func(r relay) error {
		_, err := r.call(ctx, mapcalls.Delete, mapsv1.Request{Key: request.Bytes()})
		return err
	})
}

// cursor is the position of a listing. Any member can continue from it.
type cursor struct {
	shard uint32
	// from is the least key of that shard that is not listed yet.
	from []byte
}

func (c cursor) text() string {
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint32(nil, c.shard), c.from...))
}

func parseCursor(text string, shards uint32) (cursor, error) {
	if text == "" {
		return cursor{}, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 4 || binary.BigEndian.Uint32(b) >= shards {
		return cursor{}, errorf(ErrBadRequest, "the cursor is invalid: give that of the previous page, or none")
	}
	return cursor{binary.BigEndian.Uint32(b), b[4:]}, nil
}

// Page lists some keys. All pages together have the guarantees of sharded.Map.All.
func (s *Service) Page(ctx context.Context, request PageRequest) (page Page, err error) {
	err = s.through(ctx, request.Target, func(r relay) (err error) {
		page, err = r.readPage(ctx, request)
		return err
	})
	return page, err
}

func (r relay) readPage(ctx context.Context, request PageRequest) (Page, error) {
	at, err := parseCursor(request.Cursor, r.info.Shards)
	if err != nil {
		return Page{}, err
	}
	entries, size, began := []Entry{}, 0, time.Now()
	endingAt := func(next cursor) (Page, error) {
		return Page{Entries: entries, Cursor: next.text(), Percent: int(100 * uint64(next.shard) / uint64(r.info.Shards))}, nil
	}
	for at.shard < r.info.Shards {
		if len(entries) >= pageEntries || time.Since(began) > pageTime {
			return endingAt(at)
		}
		response, err := r.call(ctx, mapcalls.Scan, mapsv1.Request{Shard: at.shard, Key: at.from})
		if err != nil {
			return Page{}, err
		}
		for _, record := range response.Records {
			if size >= pageBytes { // checked for each record, whose JSON can be far larger than its encoding
				return endingAt(cursor{at.shard, record.Key})
			}
			if !bytes.HasPrefix(record.Key, []byte(request.Prefix)) {
				continue
			}
			e := EncodedEntry(record)
			if !request.Encoded {
				e = r.codec.withValue(e)
			}
			entries = append(entries, e)
			size += len(record.Key) + len(e.Value) + len(e.Encoded)
		}
		if len(response.Next) == 0 {
			at.shard++
		} else if bytes.Compare(response.Next, at.from) <= 0 {
			return Page{}, errors.New("a member lists its keys out of order: report this as a bug")
		}
		at.from = response.Next
	}
	return Page{Entries: entries, Percent: 100}, nil
}
