package sharded

import (
	"context"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// peer is the way to another member. It hides the version of the protocol, and whether calls or HTTP carry it.
type peer interface {
	// sync sends a message of the holder of a shard.
	sync(ctx context.Context, sh *shard, m *shardedv1.Sync, isServing bool) (*shardedv1.SyncReply, error)
	// forward passes on an HTTP request, and call that of a Method. Both set its answer, or return a refusal. op is nil for
	// Service.All.
	forward(ctx context.Context, op *shardedv1.Operation, q *request) error
	call(ctx context.Context, op *shardedv1.Operation, k *keyRequest) error
}

func (s *Service) peer(m *member) peer {
	if m.isV1() {
		return v1Peer{&s.version1, m}
	}
	return v2Peer{s, m}
}

// v2Peer is a member that publishes an advert.
type v2Peer struct {
	s      *Service
	member *member
}

func (p v2Peer) sync(ctx context.Context, _ *shard, m *shardedv1.Sync, _ bool) (*shardedv1.SyncReply, error) {
	m.Shards = uint32(len(p.s.all))
	if m.Session == 0 {
		m.Lineage = p.s.binding.groupLineage.Load()
	}
	carry := p.s.web.sendSync
	if p.s.syncsByCalls && p.member.advert.SyncsByCalls {
		carry = p.s.calls.sendInPieces
		if p.member.advert.TakesBundles && fitsBundle(m) {
			carry = p.s.calls.sendInBundle
		}
	}
	encoded, err := carry(ctx, p.member, m.AppendTo(make([]byte, 0, m.Size())))
	if err != nil {
		return nil, err
	}
	reply := &shardedv1.SyncReply{}
	return reply, reply.UnmarshalLimits(encoded, messageLimits)
}
