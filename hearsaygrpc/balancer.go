package hearsaygrpc

import (
	"errors"
	"fmt"
	"sync"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"
)

func init() {
	balancer.Register(balancerBuilder{PolicyOwner, newOwnerPolicy})
	balancer.Register(balancerBuilder{PolicyZone, newZonePolicy})
}

// policy selects a server for each request, among those that are connected. Calls of pick can overlap each other, but no
// call of resolved, add or remove.
type policy interface {
	// wants reports whether the client needs a connection to a member.
	wants(m *member) bool
	// resolved passes each state of the resolver.
	resolved(state resolver.State)
	// add adds a server that has become connected, and remove removes it again.
	add(s *server)
	remove(s *server)
	pick(info balancer.PickInfo) (balancer.SubConn, error)
}

// serverKey identifies a server. Its identity is empty if the address is not from the resolver of this package.
type serverKey struct {
	address string
	identity
}

// server is the connection to a member.
type server struct {
	serverKey
	connection balancer.SubConn
	state      connectivity.State
	// listedIn is the number of the last list of addresses that had the server.
	listedIn int
	// isAvailable is what that list said about its member.
	isAvailable bool
}

type balancerBuilder struct {
	name      string
	newPolicy func() policy
}

// Name implements balancer.Builder.
func (b balancerBuilder) Name() string { return b.name }

// Build implements balancer.Builder.
func (b balancerBuilder) Build(client balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	return &memberBalancer{client: client, policy: b.newPolicy(), servers: map[serverKey]*server{}, strangers: map[string]bool{}}
}

// memberBalancer keeps a connection to each server, and is the picker for them. So a connection that begins or ends takes
// constant time. The balancer of package base would list all connections for a new picker.
//
// gRPC calls one method at a time, except for Pick.
type memberBalancer struct {
	client  balancer.ClientConn
	servers map[serverKey]*server
	// lists counts the lists of addresses.
	lists int
	// isStale reports whether the last list came from a stale view.
	isStale bool
	states  balancer.ConnectivityStateEvaluator
	// resolverErr is the error since the last list, and connectionErr the last one of any connection.
	resolverErr, connectionErr error

	// mu protects the fields below.
	mu     sync.RWMutex
	policy policy
	// strangers has the connected addresses that belong to no member.
	strangers map[string]bool
}

// UpdateClientConnState implements balancer.Balancer.
func (b *memberBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	b.lists++
	b.resolverErr = nil
	b.mu.Lock()
	b.policy.resolved(state.ResolverState)
	b.mu.Unlock()
	d := detailsOf(state.ResolverState)
	hasRejoined := b.isStale && !d.isStale
	b.isStale = d.isStale
	for _, address := range state.ResolverState.Addresses {
		b.list(address, hasRejoined)
	}
	for _, address := range d.unavailable {
		b.list(address, hasRejoined)
	}
	for _, s := range b.servers {
		if s.listedIn != b.lists {
			b.disconnect(s)
		}
	}
	if len(b.servers) == 0 {
		b.ResolverError(errors.New("hearsaygrpc: no available member offers the service: to list the members, run: hearsay members"))
		return balancer.ErrBadResolverState
	}
	b.publish()
	return nil
}

// list handles one address of a list. When its member or the client's node has returned, it replaces a connection that
// is not ready, because gRPC cannot shorten the backoff of a single one.
func (b *memberBalancer) list(address resolver.Address, hasRejoined bool) {
	key, isAvailable := serverKey{address: address.Addr}, true
	if m := memberAt(address); m != nil {
		if !b.policy.wants(m) {
			return
		}
		m.source.hasOwnPolicy.Store(true)
		key.identity, isAvailable = m.identity, m.isAvailable
	}
	switch s := b.servers[key]; {
	case s == nil:
		b.connect(key, address, isAvailable)
	case s.state != connectivity.Ready && (hasRejoined || isAvailable && !s.isAvailable):
		b.disconnect(s)
		b.connect(key, address, isAvailable)
	default:
		s.listedIn, s.isAvailable = b.lists, isAvailable
	}
}

func (b *memberBalancer) disconnect(s *server) {
	delete(b.servers, s.serverKey)
	b.setState(s, connectivity.Shutdown)
	s.connection.Shutdown() // its requests go on
}

func (b *memberBalancer) connect(key serverKey, address resolver.Address, isAvailable bool) {
	s := &server{serverKey: key, state: connectivity.Shutdown, listedIn: b.lists, isAvailable: isAvailable}
	var err error
	//lint:ignore SA1019 gRPC deprecates only a list of several addresses
	s.connection, err = b.client.NewSubConn([]resolver.Address{address}, balancer.NewSubConnOptions{
		StateListener: func(state balancer.SubConnState) { b.follow(s, state) },
	})
	if err != nil {
		return // the client is closing
	}
	b.servers[key] = s
	b.setState(s, connectivity.Connecting)
	s.connection.Connect()
}

// follow handles a new state of a connection.
func (b *memberBalancer) follow(s *server, state balancer.SubConnState) {
	if s.state == connectivity.Shutdown {
		return
	}
	switch state.ConnectivityState {
	case connectivity.Idle:
		s.connection.Connect()
	case connectivity.TransientFailure:
		b.connectionErr = state.ConnectionError
	}
	// A failure lasts until the connection is ready. Otherwise requests would wait for each new attempt.
	if s.state != connectivity.TransientFailure || state.ConnectivityState == connectivity.Ready {
		b.setState(s, state.ConnectivityState)
	}
	b.publish()
}

func (b *memberBalancer) setState(s *server, state connectivity.State) {
	wasReady, isReady := s.state == connectivity.Ready, state == connectivity.Ready
	b.states.RecordTransition(s.state, state)
	s.state = state
	if wasReady == isReady {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case s.id == "" && isReady:
		b.strangers[s.address] = true
	case s.id == "":
		delete(b.strangers, s.address)
	case isReady:
		b.policy.add(s)
	default:
		b.policy.remove(s)
	}
}

// publish passes the state to the client. The requests that wait then ask for a server again.
func (b *memberBalancer) publish() {
	state := balancer.State{ConnectivityState: b.states.CurrentState(), Picker: b}
	if state.ConnectivityState == connectivity.TransientFailure {
		state.Picker = base.NewErrPicker(b.failure())
	}
	b.client.UpdateState(state)
}

// failure returns the reason why the client has no connection.
func (b *memberBalancer) failure() error {
	switch {
	case b.connectionErr == nil || len(b.servers) == 0:
		return fmt.Errorf("last resolver error: %v", b.resolverErr)
	case b.resolverErr == nil:
		return fmt.Errorf("last connection error: %v", b.connectionErr)
	}
	return fmt.Errorf("last connection error: %v; last resolver error: %v", b.connectionErr, b.resolverErr)
}

// Pick implements balancer.Picker.
func (b *memberBalancer) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for address := range b.strangers {
		return balancer.PickResult{}, status.Errorf(codes.Internal,
			"hearsaygrpc: %s is not the address of a member, but of a proxy (HTTPS_PROXY) or from another resolver: use DialOptions, or add grpc.WithNoProxy()", address)
	}
	connection, err := b.policy.pick(info)
	return balancer.PickResult{SubConn: connection}, err
}

// ResolverError implements balancer.Balancer.
func (b *memberBalancer) ResolverError(err error) {
	b.resolverErr = err
	b.publish()
}

// UpdateSubConnState implements balancer.Balancer. gRPC calls the listener of each connection instead.
func (*memberBalancer) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}

// ExitIdle implements balancer.Balancer. The connections never rest.
func (*memberBalancer) ExitIdle() {}

// Close implements balancer.Balancer. gRPC closes the connections.
func (*memberBalancer) Close() {}
