package typedmaps

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

const (
	// A Page ends once it has pageEntries entries or pageBytes bytes, or has taken pageTime.
	pageEntries = 1000
	pageBytes   = 1 << 20
	pageTime    = time.Second
)

// cursor is the position of a listing. Any member can continue from it.
type cursor struct {
	// shard is allShards, unless the listing has begun through a member of release 0.6, which lists one shard after the other.
	shard uint32
	// from is the least key that is not listed yet.
	from []byte
}

const allShards = math.MaxUint32

func cursorAfter(key string) cursor { return cursor{allShards, []byte(key + "\x00")} }

func (c cursor) text() string {
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint32(nil, c.shard), c.from...))
}

// start returns the position of a request.
func (r PageRequest) start(shards uint32) (cursor, error) {
	if r.Cursor == "" && r.After != "" {
		return cursorAfter(r.After), nil
	} else if r.Cursor == "" {
		return cursor{shard: allShards}, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(r.Cursor)
	if err == nil && len(b) >= 4 {
		if shard := binary.BigEndian.Uint32(b); shard < shards || shard == allShards {
			return cursor{shard, b[4:]}, nil
		}
	}
	return cursor{}, errorf(ErrBadRequest, "the cursor is invalid: give that of the previous page, or none")
}

// Page lists some keys. All pages together have the guarantees of sharded.Map.Range.
func (s *Service) Page(ctx context.Context, request PageRequest) (page Page, err error) {
	if request.Limit < 0 {
		return page, errorf(ErrBadRequest, "the limit is %d: give a positive number, or omit it", request.Limit)
	}
	err = s.through(ctx, request.Target, func(r relay) error {
		at, err := request.start(r.info.Shards)
		if err != nil {
			return err
		}
		p := &pageWriter{relay: r, PageRequest: request, page: Page{Entries: []Entry{}}}
		if at.shard != allShards {
			err = p.readShards(ctx, at)
		} else if err = p.readRange(ctx, at); errors.Is(err, mapcalls.ErrTooOld) && request.needsNoOrder() {
			err = p.readShards(ctx, cursor{})
		}
		page = p.page
		return err
	})
	return page, err
}

func (r PageRequest) needsNoOrder() bool { return r.Cursor == "" && r.After == "" && r.Limit == 0 }

// pageWriter fills a Page.
type pageWriter struct {
	relay
	PageRequest
	page Page
	// size is that of the entries.
	size int
}

// add adds the records of a shard, or of allShards. It ends the page if they do not fit.
func (p *pageWriter) add(shard uint32, records []mapsv1.Record) (haveFit bool) {
	for _, record := range records {
		if p.size >= pageBytes { // checked for each record, whose JSON can be far larger than its encoding
			p.page.Cursor = cursor{shard, record.Key}.text()
			return false
		}
		if bytes.HasPrefix(record.Key, []byte(p.Prefix)) {
			e := EncodedEntry(record)
			if !p.Encoded {
				e = p.codec.withValue(e)
			}
			p.page.Entries = append(p.page.Entries, e)
			p.size += len(record.Key) + len(e.Value) + len(e.Encoded)
		}
	}
	return true
}

func (p *pageWriter) readRange(ctx context.Context, at cursor) error {
	limit := min(cmp.Or(p.Limit, pageEntries), pageEntries)
	response, err := p.list(ctx, mapcalls.Range, mapsv1.Request{Prefix: []byte(p.Prefix), Key: at.from, Limit: uint32(limit)})
	switch {
	case err != nil || !p.add(allShards, response.Records):
	case len(response.Next) > 0:
		p.page.Cursor = cursor{allShards, response.Next}.text()
	default:
		p.page.Percent = 100
	}
	return err
}

func (p *pageWriter) readShards(ctx context.Context, at cursor) error {
	for began := p.node.Now(); at.shard < p.info.Shards; {
		p.page.Percent = int(100 * uint64(at.shard) / uint64(p.info.Shards))
		if len(p.page.Entries) >= pageEntries || p.node.Now().Sub(began).Abs() > pageTime {
			p.page.Cursor = at.text()
			return nil
		}
		response, err := p.list(ctx, mapcalls.Scan, mapsv1.Request{Shard: at.shard, Key: at.from})
		if err != nil || !p.add(at.shard, response.Records) {
			return err
		}
		at.from = response.Next
		if len(at.from) == 0 {
			at.shard++
		}
	}
	p.page.Percent = 100
	return nil
}

// list calls a method that lists keys from request.Key on.
func (r relay) list(ctx context.Context, method string, request mapsv1.Request) (mapsv1.Response, error) {
	response, err := r.call(ctx, method, request)
	if err == nil && len(response.Next) > 0 && bytes.Compare(response.Next, request.Key) <= 0 {
		err = errors.New("a member lists its keys out of order: report this as a bug")
	}
	return response, err
}
