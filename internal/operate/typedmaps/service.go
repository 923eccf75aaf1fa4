package typedmaps

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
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

// Delete removes one key, which need not exist unless the request has a condition.
func (s *Service) Delete(ctx context.Context, request DeleteRequest) (struct{}, error) {
	if err := request.check(); err != nil {
		return struct{}{}, err
	}
	method, call := mapcalls.Delete, mapsv1.Request{Key: request.Bytes()}
	if request.IfVersion.IsSet {
		method, call.IfVersion = mapcalls.DeleteIf, uint64(request.IfVersion.Version)
	}
	return struct{}{}, s.through(ctx, request.Target, func(r relay) error {
		_, err := r.call(ctx, method, call)
		return err
	})
}
