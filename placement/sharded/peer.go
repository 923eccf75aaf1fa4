package sharded

import (
	"context"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// peer sends to the service of another member. It hides the version of the protocol, and whether calls or HTTP carry it.
type peer interface {
	// sync sends a replication message from the leaseholder of a shard. isServing says that the sender already runs requests.
	sync(ctx context.Context, sh *shard, m *shardedv1.Sync, isServing bool) (*shardedv1.SyncReply, error)
	// forward passes on an HTTP request, and stores the response in q or returns a refusal. op is nil for Service.All.
	forward(ctx context.Context, op *shardedv1.Operation, q *request) error
	// call passes on a typed request, and stores the response in k or returns a refusal.
	call(ctx context.Context, op *shardedv1.Operation, k *keyRequest) error
}

func (s *Service) peer(m *member) peer { return s.version1.peer(m) }

// authenticatedPeer speaks the current protocol (members.proto), in which each message proves its sender. Its other methods are in
// http_forward.go and request_method.go.
type authenticatedPeer struct {
	s      *Service
	member *member
}

// sync uses calls if both members allow that, and otherwise HTTP.
func (p authenticatedPeer) sync(ctx context.Context, _ *shard, m *shardedv1.Sync, _ bool) (*shardedv1.SyncReply, error) {
	m.Shards = uint32(len(p.s.all))
	if m.Session == 0 { // the message opens a session, which the receiver refuses if it is in another quorum
		m.Lineage = p.s.binding.groupLineage.Load()
	}
	carry := p.s.web.sendSync
	if p.s.syncsByCalls && p.member.advert.SyncsByCalls {
		carry = p.s.calls.sendInFragments
		// A bundle lets the small messages of several shards share one call (replicate_bundle.go).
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
