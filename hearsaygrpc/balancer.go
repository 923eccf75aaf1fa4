package hearsaygrpc

import (
	"context"

	"github.com/hearsay-gossip/hearsay/placement"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// PolicyOwner is the name of the load balancing policy that sends each request to the owner of its
// key.
const PolicyOwner = "hearsay_owner"

func init() { balancer.Register(base.NewBalancerBuilder(PolicyOwner, pickerBuilder{}, base.Config{})) }

type contextKey struct{}

// WithKey returns a context for a request that must reach the owner of a key.
func WithKey(ctx context.Context, key []byte) context.Context {
	return context.WithValue(ctx, contextKey{}, key)
}

type pickerBuilder struct{}

// Build implements base.PickerBuilder.
func (pickerBuilder) Build(info base.PickerBuildInfo) balancer.Picker {
	p := &picker{connections: map[string]balancer.SubConn{}}
	for connection, to := range info.ReadySCs {
		m, isMember := to.Address.Attributes.Value(memberKey{}).(member)
		if !isMember {
			return base.NewErrPicker(status.Errorf(codes.Internal,
				"hearsaygrpc: %s is not the address of a member, but of a proxy (HTTPS_PROXY) or from another resolver: use DialOptions, or add grpc.WithNoProxy()", to.Address.Addr))
		}
		if m.shards == nil {
			return base.NewErrPicker(status.Error(codes.Internal, "hearsaygrpc: "+PolicyOwner+" needs a placement: pass it to NewResolver"))
		}
		p.shards, p.connections[m.id] = m.shards, connection
	}
	return p
}

// picker selects the connection for each request.
type picker struct {
	shards      *placement.Shards
	connections map[string]balancer.SubConn // by node ID
}

// Pick implements balancer.Picker.
func (p *picker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	key, ok := info.Ctx.Value(contextKey{}).([]byte)
	if !ok {
		return balancer.PickResult{}, status.Error(codes.Internal, "hearsaygrpc: the request has no key: use WithKey")
	}
	if p.shards != nil {
		for _, owner := range p.shards.Owners(key) {
			if connection := p.connections[owner]; connection != nil {
				return balancer.PickResult{SubConn: connection}, nil
			}
		}
	}
	return balancer.PickResult{}, balancer.ErrNoSubConnAvailable // the request waits for the next picker
}
