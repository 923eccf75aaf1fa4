package hearsaygrpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Scheme is the scheme of targets, such as "hearsay:///users" for the service "users".
const Scheme = "hearsay"

// DialOptions returns the options for grpc.NewClient with a target such as "hearsay:///users", followed by more:
// the resolver, and the policy "hearsay_owner" with a placement or "round_robin" if shards is nil. Members are
// reached directly, also if HTTPS_PROXY is set.
func DialOptions(node *hearsay.Node, shards *placement.Shards, more ...grpc.DialOption) []grpc.DialOption {
	policy := PolicyOwner
	if shards == nil {
		policy = "round_robin"
	}
	return append([]grpc.DialOption{
		grpc.WithResolvers(NewResolver(node, shards)),
		grpc.WithDefaultServiceConfig(fmt.Sprintf(`{"loadBalancingConfig": [{%q: {}}]}`, policy)),
		grpc.WithNoProxy(),
	}, more...)
}

// NewResolver returns a resolver for grpc.WithResolvers. It finds the available members that offer
// a service, see hearsay.Config.Services. If the node has joined and there is none, requests fail, unless they have
// grpc.WaitForReady. DialOptions has this resolver.
//
// The policy "hearsay_owner" needs a placement on the same node. Otherwise shards is nil.
func NewResolver(node *hearsay.Node, shards *placement.Shards) resolver.Builder {
	return &builder{node, shards}
}

type builder struct {
	node   *hearsay.Node
	shards *placement.Shards
}

// Scheme implements resolver.Builder.
func (*builder) Scheme() string { return Scheme }

// Build implements resolver.Builder.
func (b *builder) Build(target resolver.Target, client resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	if target.Endpoint() == "" {
		return nil, errors.New("hearsaygrpc: the target has no service: write it like hearsay:///users")
	}
	ctx, stop := context.WithCancel(context.Background())
	roster, err := hearsay.Rosters(ctx, b.node, b.node.Metadata())
	if err != nil {
		stop()
		return nil, fmt.Errorf("hearsaygrpc: %w", err)
	}
	r := &memberResolver{builder: b, service: target.Endpoint(), client: client, stop: stop}
	go func() {
		for range roster {
			r.update()
		}
	}()
	go func() {
		if b.node.WaitJoined(ctx) == nil {
			r.update()
		}
	}()
	if b.shards != nil {
		go func() {
			for range b.shards.Tables(ctx) { // requests that wait for an owner then continue
				r.update()
			}
		}()
	}
	return r, nil
}

// memberResolver passes the addresses of a service to a client connection.
type memberResolver struct {
	*builder
	service string
	stop    context.CancelFunc

	mu     sync.Mutex // so that the latest addresses are the last ones
	client resolver.ClientConn
}

// memberKey is the key of the attribute with the member at an address.
type memberKey struct{}

// member identifies the member at an address for the policy "hearsay_owner".
type member struct {
	id     string
	shards *placement.Shards
}

func (r *memberResolver) update() {
	r.mu.Lock()
	defer r.mu.Unlock()
	var state resolver.State
	isJoined := r.node.Joined() // before the members are read
	for m := range r.node.Members() {
		address, ok := m.Service(r.service)
		// A member that hands over its shards is not available, but still their owner.
		if ok && (m.Available() || r.shards != nil) {
			state.Addresses = append(state.Addresses, resolver.Address{
				Addr: address.String(), Attributes: attributes.New(memberKey{}, member{m.ID, r.shards}),
			})
		}
	}
	if len(state.Addresses) > 0 {
		_ = r.client.UpdateState(state) // an error only asks for an earlier ResolveNow
	} else if isJoined {
		r.client.ReportError(fmt.Errorf("hearsaygrpc: no available member offers the service %q: the members offer %q", r.service, r.offered()))
	}
}

// offered returns the names of the services of all available members.
func (r *memberResolver) offered() []string {
	var names []string
	for m := range r.node.Members() {
		for _, service := range m.Services {
			if m.Available() {
				names = append(names, service.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ResolveNow implements resolver.Resolver. The addresses are always up to date.
func (*memberResolver) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (r *memberResolver) Close() { r.stop() }
