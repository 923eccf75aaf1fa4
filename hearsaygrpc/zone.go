package hearsaygrpc

import (
	"math/rand/v2"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/resolver"
)

// PolicyZone is the name of the load balancing policy that uses round robin over the servers in the client node's
// zone. While that zone has fewer than half the average number of servers per zone, it uses all servers.
//
// Only available, connected servers are counted. Servers without a zone form one zone. A client whose node has no
// zone uses all servers.
//
// It leaves the zone at a threshold, because gradual spillover would be fair only if clients knew the load of every zone.
const PolicyZone = "hearsay_zone"

// zonePolicy is PolicyZone.
type zonePolicy struct {
	all, own serverSet
	// sizes has the number of servers in each zone that has any.
	sizes map[string]int
	turn  atomic.Uint64
}

func newZonePolicy() policy {
	p := &zonePolicy{sizes: map[string]int{}}
	p.turn.Store(uint64(rand.Uint32())) // so that new clients do not all begin with one server
	return p
}

func (*zonePolicy) wants(m *member) bool { return m.isAvailable }

func (*zonePolicy) resolved(resolver.State) {}

func (p *zonePolicy) add(s *server) {
	p.all.add(s)
	if s.zone != "" && s.zone == s.source.node.Zone() {
		p.own.add(s)
	}
	p.sizes[s.zone]++
}

func (p *zonePolicy) remove(s *server) {
	p.all.remove(s)
	p.own.remove(s)
	p.sizes[s.zone]--
	if p.sizes[s.zone] == 0 {
		delete(p.sizes, s.zone)
	}
}

func (p *zonePolicy) pick(balancer.PickInfo) (balancer.SubConn, error) {
	servers := p.own.list
	if 2*len(servers)*len(p.sizes) < len(p.all.list) {
		servers = p.all.list
	}
	if len(servers) == 0 {
		return nil, balancer.ErrNoSubConnAvailable
	}
	return servers[p.turn.Add(1)%uint64(len(servers))].connection, nil
}

// serverSet has servers in any order. Adding and removing one takes constant time.
type serverSet struct {
	list    []*server
	indexes map[*server]int
}

func (set *serverSet) add(s *server) {
	if set.indexes == nil {
		set.indexes = map[*server]int{}
	}
	set.indexes[s], set.list = len(set.list), append(set.list, s)
}

// remove does nothing if the set lacks the server.
func (set *serverSet) remove(s *server) {
	at, ok := set.indexes[s]
	if !ok {
		return
	}
	last := len(set.list) - 1
	set.list[at], set.indexes[set.list[last]] = set.list[last], at
	set.list[last], set.list = nil, set.list[:last]
	delete(set.indexes, s)
}
