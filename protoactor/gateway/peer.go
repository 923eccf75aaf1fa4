package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	protoactorv1 "github.com/hearsay-gossip/hearsay/protoactor/gateway/internal/gen/hearsay/protoactor/v1"
)

const (
	// gossipInterval is the time between two requests to a peer. It is the default of protoactor-go.
	gossipInterval = 300 * time.Millisecond
	// reconnectDelay is the time between the end of a stream and the next attempt.
	reconnectDelay = time.Second
	// maxAnswers is the number of answers that wait for a slow peer. It gives up on each after 500 ms.
	maxAnswers = 16
	// requestBytes is the size at which a request is full. gRPC accepts 4 MiB.
	requestBytes = 1 << 20
)

// location says where an actor system runs: the node ID of its member, its own ID, and its address in the roster.
type location struct{ member, system, address string }

// peer is an actor system to which a gateway sends. Each has a goroutine and a connection, so none delays another.
type peer struct {
	location
	gateway *Gateway
	cancel  context.CancelFunc
	// answers has the actors of the peer that wait for an answer.
	answers chan *actor.PID
	// warned is the time of the last warning about its values. The mutex of the gateway guards it.
	warned time.Time
}

func startPeer(g *Gateway, at location) *peer {
	ctx, cancel := context.WithCancel(context.Background())
	p := &peer{location: at, gateway: g, cancel: cancel, answers: make(chan *actor.PID, maxAnswers)}
	g.running.Go(func() { p.run(ctx) })
	return p
}

// answer queues the answer to a request, or drops it.
func (p *peer) answer(to *actor.PID) {
	select {
	case p.answers <- to:
	default:
	}
}

// run opens one stream after the other until ctx ends.
func (p *peer) run(ctx context.Context) {
	var warned time.Time
	for {
		err := p.connect(ctx)
		select {
		case <-time.After(reconnectDelay):
		case <-ctx.Done():
			return
		}
		if time.Since(warned) > time.Minute { // after the delay, in which a system that has shut down leaves the roster
			warned = time.Now()
			p.gateway.state.node.Logger().Warn("gateway cannot send to an actor system", "member", p.member, "address", p.address, "error", err)
		}
	}
}

// connect opens a stream, and gossips on it until it fails.
func (p *peer) connect(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	options := []grpc.DialOption{grpc.WithTransportCredentials(p.gateway.credentials)}
	if len(p.gateway.allowed) > 0 {
		options = append(options, grpc.WithContextDialer(p.dialAllowed))
	}
	// The scheme keeps gRPC from taking a host for the name of a resolver.
	conn, err := grpc.Dial("passthrough:///"+p.address, options...)
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := remote.NewRemotingClient(conn).Receive(ctx)
	if err != nil {
		return err
	}
	self := &remote.ServerConnection{SystemId: p.gateway.presentID(), Address: p.gateway.address}
	hello := &remote.ConnectRequest{ConnectionType: &remote.ConnectRequest_ServerConnection{ServerConnection: self}}
	if err := stream.Send(&remote.RemoteMessage{MessageType: &remote.RemoteMessage_ConnectRequest{ConnectRequest: hello}}); err != nil {
		return err
	}
	if _, err := stream.Recv(); err != nil {
		return err
	}
	p.gateway.running.Go(func() {
		_, err := stream.Recv()
		if err == nil { // the only further message is a DisconnectRequest
			err = errors.New("it is shutting down")
		}
		cancel(err)
	})
	return p.gossip(ctx, stream)
}

// dialAllowed connects only within Config.Allow. It checks each IP address of a name just before the connection, so a
// name that changes does not get past it.
func (p *peer) dialAllowed(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, resolved string, _ syscall.RawConn) error {
		at, _ := netip.ParseAddrPort(resolved) // no network contains the zero value
		ip := at.Addr().Unmap().WithZone("")
		if !slices.ContainsFunc(p.gateway.allowed, func(network netip.Prefix) bool { return network.Contains(ip) }) {
			return fmt.Errorf("%v is outside Config.Allow: add its network if the actor system belongs there", ip)
		}
		return nil
	}}
	return dialer.DialContext(ctx, "tcp", address)
}

// gossip sends requests and answers. A stream loses nothing, so it carries each value once.
func (p *peer) gossip(ctx context.Context, stream remote.Remoting_ReceiveClient) error {
	ticker := time.NewTicker(gossipInterval)
	defer ticker.Stop()
	sent, err := p.sendChanges(stream, nil)
	for err == nil {
		select {
		case <-ticker.C:
			sent, err = p.sendChanges(stream, sent)
		case to := <-p.answers:
			err = p.send(stream, to, &cluster.GossipResponse{})
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return err
}

// snapshot has what the live members publish, by node ID. The messages are shared.
type snapshot map[string]*protoactorv1.Published

// sendChanges sends a heartbeat, and the values that differ from a snapshot. It returns the present snapshot.
func (p *peer) sendChanges(stream remote.Remoting_ReceiveClient, sent snapshot) (snapshot, error) {
	g := p.gateway
	heartbeat, err := anypb.New(&cluster.MemberHeartbeat{ActorStatistics: &cluster.ActorStatistics{}})
	if err != nil {
		return nil, err
	}
	var d delta
	d.add(g.presentID(), cluster.HeartbeatKey, int64(time.Since(g.started))+1, heartbeat)
	present := make(snapshot)
	for m := range g.state.node.Members() {
		now, before := g.state.published.Shared(m.ID, uint64(m.Generation)), sent[m.ID]
		if now == nil {
			continue
		}
		present[m.ID] = now
		if now == before {
			continue
		}
		for key, e := range now.Values {
			if isReserved(key) || e == nil || e.Value == nil || before != nil && e.Equal(before.Values[key]) {
				continue
			}
			if d.bytes >= requestBytes {
				if err := p.request(stream, d); err != nil {
					return nil, err
				}
				d = delta{}
			}
			d.add(MemberPrefix+m.ID, key, e.Sequence, fromWire(e.Value))
		}
	}
	return present, p.request(stream, d)
}

// request sends a delta to the gossip actor.
func (p *peer) request(stream remote.Remoting_ReceiveClient, d delta) error {
	// As in protoactor-go, FromMemberId is the ID of the receiver. With the ID of the gateway, the receiver would count
	// its own values as sent to it.
	request := &cluster.GossipRequest{FromMemberId: p.system, State: &cluster.GossipState{Members: d.members}}
	return p.send(stream, &actor.PID{Id: cluster.DefaultGossipActorName}, request)
}

// send sends a message to an actor of the peer. It names a sender, because an answer to nobody is a dead letter.
func (p *peer) send(stream remote.Remoting_ReceiveClient, to *actor.PID, message proto.Message) error {
	data, err := proto.Marshal(message)
	if err != nil {
		return err
	}
	return stream.Send(&remote.RemoteMessage{MessageType: &remote.RemoteMessage_MessageBatch{MessageBatch: &remote.MessageBatch{
		TypeNames: []string{string(proto.MessageName(message))},
		Targets:   []*actor.PID{{Address: p.address, Id: to.Id}},
		Senders:   []*actor.PID{{Address: p.gateway.address, Id: cluster.DefaultGossipActorName}},
		Envelopes: []*remote.MessageEnvelope{{MessageData: data, Sender: 1, TargetRequestId: to.RequestId}},
	}}})
}

// delta collects the values for one request.
type delta struct {
	members map[string]*cluster.GossipMemberState
	bytes   int
}

func (d *delta) add(owner, key string, sequence int64, value *anypb.Any) {
	if d.members == nil {
		d.members = make(map[string]*cluster.GossipMemberState)
	}
	if d.members[owner] == nil {
		d.members[owner] = &cluster.GossipMemberState{Values: make(map[string]*cluster.GossipKeyValue)}
	}
	entry := &cluster.GossipKeyValue{SequenceNumber: sequence, Value: value}
	d.members[owner].Values[key] = entry
	d.bytes += len(key) + proto.Size(entry)
}
