package gateway

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
)

const (
	// idPrefix begins the ID that a gateway has among the actor systems. The rest is random.
	idPrefix = "hearsay-gateway-"
	// renewInterval is the shortest time between two IDs. Each one is a change of topology for the actor systems.
	renewInterval = 2 * time.Second
	// handshakeTimeout limits the wait for a silent client, and so the time of Close.
	handshakeTimeout = 5 * time.Second
)

// Gateway is a member of a cluster of actors that has no actor system. Its methods are safe for concurrent use.
type Gateway struct {
	state       *State
	cluster     string
	address     string
	credentials credentials.TransportCredentials
	allowed     []netip.Prefix
	started     time.Time
	running     sync.WaitGroup
	stop        func() error

	mu     sync.Mutex
	id     string
	mirror mirror
	// peers has the actor systems of the available members, by their IDs.
	peers map[string]*peer
	// begun has the last exchange of each member that the node remembers, by node ID.
	begun map[string]exchange
	// hasMissed: an actor system may have sent values to this ID that did not arrive.
	hasMissed bool
}

// exchange is the gossip from an actor system to a gateway, which the system knows under an ID.
type exchange struct{ from, to string }

// Start starts a gateway on the node of a state. It waits up to 30 s until the node has joined. It fails without mutual
// TLS, if the node is an observer or has an actor system or a gateway, and if the actor systems cannot connect to it.
//
// The gateway runs until it is closed or the node stops. A cluster can have several, each of which mirrors all values.
func Start(state *State, cfg Config) (*Gateway, error) {
	g, err := start(state, cfg)
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", system.Cause(err))
	}
	return g, nil
}

func start(state *State, cfg Config) (*Gateway, error) {
	if state == nil {
		return nil, errors.New("no state: pass the result of gateway.Open to gateway.Start")
	}
	if err := cfg.check(); err != nil {
		return nil, err
	}
	node := state.node
	if err := system.Join(node, cfg.Cluster); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, err
	}
	g := &Gateway{
		state: state, cluster: cfg.Cluster, address: cfg.Advertise, credentials: credentials.NewTLS(cfg.TLS), started: time.Now(),
		id: idPrefix + rand.Text(), mirror: mirror{node.ID(), state.mirror}, peers: map[string]*peer{}, begun: map[string]exchange{},
	}
	g.allowed, _ = cfg.networks() // check has seen the error
	if g.address == "" {
		g.address = listener.Addr().String()
	}
	if err := system.Publish(node, system.System{Cluster: g.cluster, ID: g.id, Address: g.address}); err != nil {
		if strings.Contains(err.Error(), "WithAdvertisedHost") {
			err = fmt.Errorf("%w; a gateway has Config.Advertise for that", err)
		}
		return nil, errors.Join(err, listener.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	rosters, err := system.Rosters(ctx, node, node.Metadata())
	if err != nil { // the node has ended, and its label with it
		cancel()
		return nil, errors.Join(err, listener.Close())
	}
	for roster := range rosters { // the first streams find their peers
		g.update(slices.Collect(roster.Members()))
		break
	}
	server := grpc.NewServer(grpc.Creds(g.credentials), grpc.ConnectionTimeout(handshakeTimeout))
	remote.RegisterRemotingServer(server, &receiver{gateway: g})
	g.running.Go(func() {
		if err := server.Serve(listener); err != nil && ctx.Err() == nil {
			node.Logger().Error("gateway accepts no more connections", "error", err)
		}
	})
	g.running.Go(func() { g.renewIDs(ctx) })
	g.running.Go(func() {
		for roster := range rosters {
			g.update(slices.Collect(roster.Members()))
		}
		cancel()
		g.update(nil)
		server.Stop()
	})
	g.stop = sync.OnceValue(func() error {
		cancel()
		g.running.Wait()
		return system.Withdraw(node)
	})
	return g, nil
}

// Address returns the host and port to which actor systems connect.
func (g *Gateway) Address() string { return g.address }

// Close removes the gateway from the lists of the actor systems, and its mirror from hearsay. The node keeps running,
// and can start another gateway. Further calls return the same result.
func (g *Gateway) Close() error { return g.stop() }

// update makes the actor systems of a roster the peers.
func (g *Gateway) update(roster []hearsay.RosterMember[hearsay.Metadata]) {
	listed := make(map[string]location)
	for _, m := range roster {
		// The providers log the labels that they cannot read.
		if s, ok, _ := system.Of(m.State, g.cluster); ok && system.HostsActors(m.Member) && !strings.HasPrefix(s.ID, idPrefix) {
			listed[s.ID] = location{member: m.ID, system: s.ID, address: s.Address}
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, p := range g.peers {
		if listed[id] != p.location {
			p.cancel()
			delete(g.peers, id)
			if err := g.mirror.remove(p.member); err != nil {
				g.state.node.Logger().Error("cannot remove the values of a departed actor system", "member", p.member, "error", err)
			}
		}
	}
	for id, at := range listed {
		if g.peers[id] == nil {
			g.peers[id] = startPeer(g, at)
		}
	}
	view := g.state.node.View()
	maps.DeleteFunc(g.begun, func(member string, _ exchange) bool {
		_, isKnown := view.Get(member)
		return !isKnown
	})
}

// peer returns the peer with the ID of an actor system, or nil.
func (g *Gateway) peer(id string) *peer {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.peers[id]
}

// presentID returns the ID that the gateway has published.
func (g *Gateway) presentID() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.id
}

// merge mirrors the values of the peers. Actor systems also pass on those of gateways, of members of hearsay and of
// systems that are gone.
func (g *Gateway) merge(heard *cluster.GossipState) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, state := range heard.GetMembers() {
		p := g.peers[id]
		if p == nil {
			continue
		}
		if err := g.mirror.merge(p.member, state.GetValues()); err != nil && time.Since(p.warned) > time.Minute {
			p.warned = time.Now()
			g.state.node.Logger().Warn("value of an actor system not mirrored", "member", p.member, "error", err)
		}
	}
}

// begin looks at the first request of a peer's stream. An actor system sends each value once to each ID, whether it
// arrives or not. So the gateway has all of them only if one stream carries the exchange from its first request on,
// which has the topology of the sender.
func (g *Gateway) begin(p *peer, request *cluster.GossipRequest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	// The field has the ID of the receiver. A provider adds a suffix to that of a member that has returned.
	e := exchange{from: p.system, to: request.FromMemberId}
	if id, _, _ := strings.Cut(e.to, "~"); id != g.id || len(e.to) > maxName {
		return
	}
	_, hasTopology := request.GetState().GetMembers()[p.system].GetValues()[cluster.TopologyKey]
	if !hasTopology || g.begun[p.member] == e {
		g.hasMissed = true
	}
	g.begun[p.member] = e
}

// renewIDs gives the gateway a new ID whenever it may have missed values. The actor systems then send all of them
// again. There is no message that asks for that.
func (g *Gateway) renewIDs(ctx context.Context) {
	ticker := time.NewTicker(renewInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			g.renewID()
		case <-ctx.Done():
			return
		}
	}
}

func (g *Gateway) renewID() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.hasMissed {
		return
	}
	node, id := g.state.node, idPrefix+rand.Text()
	if err := system.Rename(node, id); err != nil {
		node.Logger().Warn("gateway may have missed values, and cannot take a new ID", "error", err)
		return
	}
	g.id, g.hasMissed = id, false
	node.Logger().Info("gateway may have missed values, and takes a new ID to receive them again", "id", id)
}
