package sharded

import (
	"context"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// peer sends to the service of another member (members.proto), and hides whether calls or HTTP carry a message. Each message
// proves its sender. Its other methods are in http_forward.go and request_method.go.
type peer struct {
	s      *Service
	member *member
}

func (s *Service) peer(m *member) peer { return peer{s, m} }

// sync sends a replication message. It uses calls if both members allow that, and otherwise HTTP.
func (p peer) sync(ctx context.Context, m *shardedv1.Sync) (*shardedv1.SyncReply, error) {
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
