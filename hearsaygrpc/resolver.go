package hearsaygrpc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Scheme is the scheme of targets, such as "hearsay:///users" for the service "users".
const Scheme = "hearsay"

// NewResolver returns a resolver for grpc.WithResolvers. It finds the available members that offer
// a service, see hearsay.Config.Services. If there is none, requests fail, unless they have grpc.WaitForReady.
// While the node's view is pending, all requests wait. While it is stale, the client keeps its last good servers.
// DialOptions has this resolver.
//
// The client gets each change of its servers at once. With more than 256 servers, it gets the next one at the earliest
// 0.1 ms for each server later: 1 s with 10,000.
//
// The policy "hearsay_owner" needs a placement on the same node. Otherwise shards is nil.
func NewResolver(node *hearsay.Node, shards *placement.Shards) resolver.Builder {
	return &builder{node: node, shards: shards}
}

type builder struct {
	node   hearsay.AnyNode
	shards *placement.Shards
	// hasOwnPolicy is set when a memberBalancer gets an address of this builder.
	hasOwnPolicy atomic.Bool
}

// Scheme implements resolver.Builder.
func (*builder) Scheme() string { return Scheme }

// Build implements resolver.Builder.
func (b *builder) Build(target resolver.Target, client resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	if target.Endpoint() == "" {
		return nil, errors.New("hearsaygrpc: the target has no service: write it like hearsay:///users")
	}
	if err := b.node.Err(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	r := &memberResolver{builder: b, service: target.Endpoint(), client: client, stop: stop, offered: map[string]int{}}
	go func() {
		for range b.node.Views(ctx) {
			r.rest(ctx, r.update(false))
		}
	}()
	if b.shards != nil {
		go func() {
			for range b.shards.Tables(ctx) { // requests that wait for an owner then continue
				r.rest(ctx, r.update(true))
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

	// mu protects the fields below, so that the latest addresses are the last ones.
	mu     sync.Mutex
	client resolver.ClientConn
	// view is the one of the last update. addresses has its servers, sorted by ID, and offered the number of its available
	// members for each service.
	view      *hearsay.View
	freshness hearsay.Freshness
	addresses []resolver.Address
	offered   map[string]int
	// available is the number of available servers in the last list.
	available int
}

// memberKey is the key of the attribute with the member at an address.
type memberKey struct{}

// member describes the member at an address for the policies of this package.
type member struct {
	identity
	isAvailable bool
}

// identity is the part of a member that lasts as long as its connection. So after a restart, every policy connects
// anew instead of waiting for its backoff.
type identity struct {
	id, zone   string
	generation hearsay.Generation
	source     *builder
}

// Equal lets all policies keep a connection when only the availability of its member changes.
func (m *member) Equal(o any) bool {
	other, ok := o.(*member)
	return ok && m.identity == other.identity
}

// memberAt returns the member at an address, or nil.
func memberAt(address resolver.Address) *member {
	m, _ := address.Attributes.Value(memberKey{}).(*member)
	return m
}

// update follows the changes of the view, and tells the client if they concern it, or if isForced is true. It returns the
// number of addresses that it has passed.
func (r *memberResolver) update(isForced bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	latest := r.node.View()
	if latest.Freshness == hearsay.FreshnessPending {
		return 0
	}
	isForced = isForced || r.view == nil || latest.Freshness != r.freshness
	view, hasNewServers, hasNewOffers := latest.LastGood(), false, false
	for before, after := range view.Changes(r.view) {
		hasNewServers = r.setServer(after) || hasNewServers
		hasNewOffers = r.countOffers(after, 1) || hasNewOffers
		hasNewOffers = r.countOffers(before, -1) || hasNewOffers
	}
	r.view, r.freshness = view, latest.Freshness
	passed := 0
	// gRPC keeps its servers after an error, so it needs the empty list too.
	if hasNewServers || isForced && len(r.addresses) > 0 {
		state := r.state()
		_ = r.client.UpdateState(state) // an error only asks for an earlier ResolveNow
		passed, r.available = len(r.addresses), len(state.Addresses)
	}
	if r.available == 0 && (hasNewServers || hasNewOffers || isForced) {
		r.client.ReportError(r.noServerError())
	}
	return passed
}

// detailsKey is the key of the attribute with the details of a state.
type detailsKey struct{}

// details is the part of a state that only the policies of this package read.
type details struct {
	// unavailable has the servers that may still own shards. Other policies must not use them.
	unavailable []resolver.Address
	isStale     bool
	// lastGood is placement.Shards.LastGoodTable while the view is stale.
	lastGood *placement.Table
}

// detailsOf returns the details of a state, which are empty for that of another resolver.
func detailsOf(state resolver.State) details {
	if d, ok := state.Attributes.Value(detailsKey{}).(*details); ok {
		return *d
	}
	return details{}
}

func (r *memberResolver) state() resolver.State {
	d := &details{isStale: r.freshness == hearsay.FreshnessStale}
	if r.shards != nil && d.isStale {
		d.lastGood = r.shards.LastGoodTable()
	}
	available := make([]resolver.Address, 0, len(r.addresses))
	for _, address := range r.addresses {
		if memberAt(address).isAvailable {
			available = append(available, address)
		} else {
			d.unavailable = append(d.unavailable, address)
		}
	}
	return resolver.State{Addresses: available, Attributes: attributes.New(detailsKey{}, d)}
}

func (r *memberResolver) noServerError() error {
	if r.freshness == hearsay.FreshnessStale {
		return fmt.Errorf("hearsaygrpc: the node's view is stale, and it knows no available member with the service %q: its findings name the cause", r.service)
	}
	return fmt.Errorf("hearsaygrpc: no available member offers the service %q: the members offer %q", r.service, slices.Sorted(maps.Keys(r.offered)))
}

// setServer adds, replaces or removes the address of a member. It reports whether that is a change.
func (r *memberResolver) setServer(m hearsay.Member) bool {
	at, isListed := slices.BinarySearchFunc(r.addresses, m.ID, func(a resolver.Address, id string) int { return strings.Compare(memberAt(a).id, id) })
	address, ok := m.Service(r.service)
	// A member that hands over its shards is not available, but still their owner.
	if !ok || !m.Available() && (r.shards == nil || !m.Status.Live()) {
		if isListed {
			r.addresses = slices.Delete(r.addresses, at, at+1)
		}
		return isListed
	}
	described := &member{identity{m.ID, m.Zone, m.Generation, r.builder}, m.Available()}
	next := resolver.Address{Addr: address.String(), Attributes: attributes.New(memberKey{}, described)}
	if !isListed {
		r.addresses = slices.Insert(r.addresses, at, next)
		return true
	}
	last := r.addresses[at]
	r.addresses[at] = next
	return last.Addr != next.Addr || *memberAt(last) != *described
}

// countOffers adds a number to the counts of a member's services, if it is available. It reports whether one of them
// was 0 or is 0 now.
func (r *memberResolver) countOffers(m hearsay.Member, number int) (hasChanged bool) {
	if !m.Available() {
		return false
	}
	for _, service := range m.Services {
		r.offered[service.Name] += number
		count := r.offered[service.Name]
		if count == 0 {
			delete(r.offered, service.Name)
		}
		hasChanged = hasChanged || count == 0 || count == number
	}
	return hasChanged
}

// gRPC takes all addresses for each change. After more than freeAddresses, the resolver waits for restPerAddress for each of
// them, so that the next list has many changes.
const (
	freeAddresses  = 256
	restPerAddress = 100 * time.Microsecond
)

// rest waits after the client has got some addresses.
func (r *memberResolver) rest(ctx context.Context, addresses int) {
	if addresses > freeAddresses {
		ctx, cancel := r.node.WithTimeout(ctx, time.Duration(addresses)*restPerAddress)
		defer cancel()
		_ = r.node.WaitSignal(ctx, nil)
	}
}

// ResolveNow implements resolver.Resolver. The addresses are always up to date.
func (*memberResolver) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (r *memberResolver) Close() { r.stop() }
