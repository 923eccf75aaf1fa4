package typedmaps

import (
	"context"
	"iter"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// This file writes the entries of a request. There can be hundreds of thousands, and together they would take many times the memory
// of their JSON. So it reads them twice, first to check them and then to write them, and keeps only those of one call.

// A call writes up to putRecords records, and more than putBytes only if it has a single record.
const (
	putRecords = 512
	putBytes   = 192 << 10
)

// Put checks all entries, and then writes them. Unless its error matches ErrUnconfirmed, it has written nothing. entries must yield
// the same each time.
func (s *Service) Put(ctx context.Context, t Target, entries iter.Seq[Entry]) (result PutResult, err error) {
	err = s.through(ctx, t, func(r relay) error {
		done := result.Written + result.Expired // by an earlier relay
		if err := s.eachRecord(r.codec, entries, done, func(mapsv1.Record) error { return nil }); err != nil {
			return err
		}
		b := putBatch{relay: r, result: &result, keys: map[string]bool{}}
		if err := s.eachRecord(r.codec, entries, done, func(record mapsv1.Record) error { return b.add(ctx, record) }); err != nil {
			return err
		}
		return b.send(ctx)
	})
	if err != nil && result.Written > 0 {
		err = errorf(ErrUnconfirmed, "%v", err)
	}
	return result, err
}

// PutIf writes an entry if its key has a version. Otherwise the error matches ErrConflict.
func (s *Service) PutIf(ctx context.Context, t Target, e Entry, version Version) (result PutResult, err error) {
	err = s.through(ctx, t, func(r relay) error {
		return s.eachRecord(r.codec, slices.Values([]Entry{e}), 0, func(record mapsv1.Record) error {
			response, err := r.call(ctx, mapcalls.PutIf, mapsv1.Request{Records: []mapsv1.Record{record}, IfVersion: uint64(version)})
			if err == nil {
				written := int(min(response.Written, 1))
				result = PutResult{Written: written, Expired: 1 - written, Version: Version(response.Version)}
			}
			return err
		})
	})
	return result, err
}

// eachRecord skips some entries, and passes on the others as records, until the first error.
func (s *Service) eachRecord(codec *Codec, entries iter.Seq[Entry], skip int, use func(mapsv1.Record) error) error {
	for e := range entries {
		if skip > 0 {
			skip--
			continue
		}
		record, err := s.convert(codec, e)
		if err != nil {
			return errorf(ErrBadRequest, "key %.200q: %v", e.Bytes(), err)
		}
		if err := use(record); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) convert(codec *Codec, e Entry) (mapsv1.Record, error) {
	s.converting.Lock()
	defer s.converting.Unlock()
	return codec.record(e)
}

// putBatch collects the records for one call. A call writes in any order, so it has no key twice.
type putBatch struct {
	// relay gets the calls.
	relay relay
	// result counts the records of the calls that have succeeded.
	result *PutResult
	// records wait for the next call.
	records []mapsv1.Record
	// size is the sum of their encoded sizes.
	size int
	// keys has their keys.
	keys map[string]bool
}

// add first sends the batch if the record does not fit into it.
func (b *putBatch) add(ctx context.Context, r mapsv1.Record) error {
	if len(b.records) == putRecords || b.size+r.Size() > putBytes || b.keys[string(r.Key)] {
		if err := b.send(ctx); err != nil {
			return err
		}
	}
	b.records = append(b.records, r)
	b.size += r.Size()
	b.keys[string(r.Key)] = true
	return nil
}

// send writes the records, if there are any, and empties the batch.
func (b *putBatch) send(ctx context.Context) error {
	if len(b.records) == 0 {
		return nil
	}
	response, err := b.relay.call(ctx, mapcalls.Put, mapsv1.Request{Records: b.records})
	if err != nil {
		return err
	}
	written := int(min(response.Written, uint32(len(b.records))))
	b.result.Written += written
	b.result.Expired += len(b.records) - written
	b.records, b.size = b.records[:0], 0
	clear(b.keys)
	return nil
}
