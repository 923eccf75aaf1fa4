package hearsaygrpc

import (
	"context"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"

	"github.com/hearsay-gossip/hearsay/placement"
)

// PolicyOwner is the name of the load balancing policy that sends each request to the owner of its
// key.
const PolicyOwner = "hearsay_owner"

type contextKey struct{}

// route is the value of contextKey.
type route struct {
	key       []byte
	isNearest bool
}

// WithKey returns a context for a request that must reach the owner of a key.
func WithKey(ctx context.Context, key []byte) context.Context {
	return context.WithValue(ctx, contextKey{}, route{key: key})
}

// WithNearestKey returns a context for a read that any replica of a key may answer, so the result may be stale.
// The policy "hearsay_owner" sends it to placement.Shards.NearestOwner. If that owner is not connected, the
// request goes where WithKey would send it.
//
// It does not work with sharded services, whose leaseholder serves all requests.
func WithNearestKey(ctx context.Context, key []byte) context.Context {
	return context.WithValue(ctx, contextKey{}, route{key: key, isNearest: true})
}

// ownerPolicy is PolicyOwner.
type ownerPolicy struct {
	shards *placement.Shards
	byID   map[string]*server
	// lastGood is nil unless the view is stale.
	lastGood *placement.Table
}

func newOwnerPolicy() policy { return &ownerPolicy{byID: map[string]*server{}} }

// wants is true also for a member that is not available: it owns the shards that it hands over.
func (*ownerPolicy) wants(*member) bool { return true }

func (p *ownerPolicy) resolved(state resolver.State) {
	p.lastGood = detailsOf(state).lastGood
}

func (p *ownerPolicy) add(s *server) { p.shards, p.byID[s.id] = s.source.shards, s }

func (p *ownerPolicy) remove(s *server) { delete(p.byID, s.id) }

func (p *ownerPolicy) pick(info balancer.PickInfo) (balancer.SubConn, error) {
	to, hasKey := info.Ctx.Value(contextKey{}).(route)
	switch {
	case len(p.byID) > 0 && p.shards == nil:
		return nil, status.Error(codes.Internal, "hearsaygrpc: "+PolicyOwner+" needs a placement: pass it to NewResolver")
	case !hasKey:
		return nil, status.Error(codes.Internal, "hearsaygrpc: the request has no key: use WithKey or WithNearestKey")
	case p.shards == nil:
		return nil, balancer.ErrNoSubConnAvailable
	}
	if p.lastGood != nil {
		if s := p.firstConnected(p.lastGood.Owners(to.key)); s != nil {
			return s.connection, nil
		}
	}
	if to.isNearest {
		if s := p.byID[p.shards.NearestOwner(to.key)]; s != nil {
			return s.connection, nil
		}
	}
	if s := p.firstConnected(p.shards.Owners(to.key)); s != nil {
		return s.connection, nil
	}
	return nil, balancer.ErrNoSubConnAvailable // the request waits for the next change
}

// firstConnected returns the server of the first owner that is connected, or nil.
func (p *ownerPolicy) firstConnected(owners []string) *server {
	for _, owner := range owners {
		if s := p.byID[owner]; s != nil {
			return s
		}
	}
	return nil
}
