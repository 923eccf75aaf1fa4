package hearsaygrpc

import (
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/balancer/roundrobin"
	"google.golang.org/grpc/connectivity"
)

// policyRoundRobin is gRPC's "round_robin", except that requests get the resolver's reason when the last server has gone.
const policyRoundRobin = "hearsay_round_robin"

func init() { balancer.Register(roundRobinBuilder{}) }

type roundRobinBuilder struct{}

// Name implements balancer.Builder.
func (roundRobinBuilder) Name() string { return policyRoundRobin }

// Build implements balancer.Builder.
func (roundRobinBuilder) Build(client balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	return &roundRobinBalancer{Balancer: balancer.Get(roundrobin.Name).Build(client, options), client: client}
}

type roundRobinBalancer struct {
	balancer.Balancer
	client     balancer.ClientConn
	hasServers bool
}

// UpdateClientConnState implements balancer.Balancer.
func (b *roundRobinBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	b.hasServers = len(state.ResolverState.Endpoints) > 0
	return b.Balancer.UpdateClientConnState(state)
}

// ResolverError implements balancer.Balancer.
func (b *roundRobinBalancer) ResolverError(err error) {
	if b.hasServers {
		b.Balancer.ResolverError(err)
		return
	}
	b.client.UpdateState(balancer.State{ConnectivityState: connectivity.TransientFailure, Picker: base.NewErrPicker(err)})
}
