package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/protoactor"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

const probeInterval = 200 * time.Millisecond

// world has nodes that gossip in memory, and actor systems and gateways on loopback.
type world struct {
	*testing.T
	network *memory.Network
	tls     *tls.Config
	// log has the lines of all nodes and actor systems.
	log lines
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	w := &world{T: t, network: network}
	w.must(err)
	w.tls = w.newTLS()
	ctx, cancel := context.WithCancel(context.Background())
	var driver sync.WaitGroup
	driver.Go(func() { _ = memory.Drive(ctx, network, time.Millisecond) })
	t.Cleanup(func() { cancel(); driver.Wait() })
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// newTLS returns mutual TLS with a new authority.
func (w *world) newTLS() *tls.Config {
	ca, err := devca.New("test", devca.Options{})
	w.must(err)
	pair, err := ca.Issue("all", devca.Options{})
	w.must(err)
	pool := x509.NewCertPool()
	pool.AddCert(ca.Pair.Certificate)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{pair.Certificate.Raw}, PrivateKey: pair.Key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert, ServerName: pair.Certificate.DNSNames[0],
	}
}

// await waits until a condition holds. protoactor-go has no events for most of them.
func (w *world) await(what string, isSo func() bool) {
	w.Helper()
	testenv.Eventually(w, what, isSo)
}

// lines collects texts.
type lines struct {
	mu  sync.Mutex
	all []string
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, string(p))
	return len(p), nil
}

// with returns the lines that contain a text.
func (l *lines) with(text string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.all), func(line string) bool { return !strings.Contains(line, text) })
}

// member starts a node whose seed is the one with the number 1.
func (w *world) member(number byte, change ...func(*hearsay.Config)) *State {
	w.Helper()
	address := func(number byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, number}), memory.DefaultPort)
	}
	cfg := hearsay.Config{
		NodeID: fmt.Sprint("n", number), Cluster: "test", Seeds: []string{address(1).String()},
		Transport:     memory.Config{Network: w.network, Address: address(number)},
		ProbeInterval: probeInterval, PauseTolerance: membership.MaxPauseIntervals * probeInterval, // no test waits for a death
		Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
	}
	for _, f := range change {
		f(&cfg)
	}
	node, err := hearsay.Start(w.Context(), cfg)
	w.must(err)
	w.Cleanup(func() { _ = node.Close() })
	state, err := Open(node)
	w.must(err)
	return state
}

func (w *world) config() Config { return Config{Cluster: "test", Listen: "127.0.0.1:0", TLS: w.tls} }

func (w *world) gateway(state *State) *Gateway {
	w.Helper()
	g, err := Start(state, w.config())
	w.must(err)
	w.Cleanup(func() { w.must(g.Close()) })
	return g
}

func textOf(value *anypb.Any) string {
	var text wrapperspb.StringValue
	_ = value.UnmarshalTo(&text) // a missing value is ""
	return text.Value
}

// awaitMirrored waits until a member has exactly some texts for a key.
func (w *world) awaitMirrored(state *State, key string, want map[string]string) {
	w.Helper()
	w.await(fmt.Sprintf("%s has %.100q for %s", state.node.ID(), want, key), func() bool {
		return maps.EqualFunc(state.Get(key), want, func(value *anypb.Any, text string) bool { return textOf(value) == text })
	})
}

// process is a real actor system.
type process struct {
	*cluster.Cluster
	// updates has a line for each GossipUpdate of a member of hearsay.
	updates lines
	// While isLosing is set, the connections that the system has opened lose what it sends.
	isLosing atomic.Bool
	lost     lines
	conns    sync.Map
}

type lossyConn struct {
	net.Conn
	process *process
}

func (c lossyConn) Write(b []byte) (int, error) {
	if c.process.isLosing.Load() {
		return c.process.lost.Write(b)
	}
	return c.Conn.Write(b)
}

func (w *world) process(state *State) *process {
	p := new(process)
	actors := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(&w.log, nil))
	}))
	actors.EventStream.Subscribe(func(event any) {
		if u, ok := event.(*cluster.GossipUpdate); ok && strings.HasPrefix(u.MemberID, MemberPrefix) {
			fmt.Fprintf(&p.updates, "%s %s=%.20s", u.MemberID, u.Key, textOf(u.Value))
		}
	})
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		p.conns.Store(conn, nil)
		return lossyConn{conn, p}, nil
	}
	mutual := credentials.NewTLS(w.tls)
	p.Cluster = cluster.New(actors, cluster.Configure("test", protoactor.New(state.node), disthash.New(), remote.Configure("127.0.0.1", 0,
		remote.WithServerOptions(grpc.Creds(mutual)), remote.WithDialOptions(grpc.WithTransportCredentials(mutual), grpc.WithContextDialer(dial)))))
	p.Config.TimeoutTime, p.Config.GossipRequestTimeout = testenv.Hung, testenv.Hung
	p.StartMember()
	w.Cleanup(p.stop)
	return p
}

func (p *process) stop() {
	if !p.ActorSystem.IsStopped() {
		_ = p.Config.ClusterProvider.Shutdown(true)
		p.ActorSystem.Shutdown()
		p.Remote.Shutdown(false)
	}
}

func (p *process) set(key, text string) { p.Gossip.SetState(key, wrapperspb.String(text)) }

func (p *process) entry(owner, key string) *cluster.GossipKeyValue {
	values, _ := p.Gossip.GetState(key)
	return values[owner]
}

// awaitGossiped waits until an actor system has a text from a member of hearsay.
func (w *world) awaitGossiped(p *process, member, key, text string) {
	w.Helper()
	w.await(fmt.Sprintf("the actor system has %s of %s", key, member), func() bool {
		return textOf(p.entry(MemberPrefix+member, key).GetValue()) == text
	})
}

// awaitRounds waits until an actor system has seen some further heartbeats of an owner.
func (w *world) awaitRounds(p *process, owner string, rounds int) {
	w.Helper()
	for range rounds {
		last := p.entry(owner, cluster.HeartbeatKey).GetSequenceNumber()
		w.await("a heartbeat of "+owner, func() bool { return p.entry(owner, cluster.HeartbeatKey).GetSequenceNumber() > last })
	}
}

// fake is an actor system whose streams a test reads and writes.
type fake struct {
	remote.UnimplementedRemotingServer
	*world
	id string
	// streams has the streams that gateways have opened.
	streams chan inbound
}

type inbound struct {
	remote.Remoting_ReceiveServer
	end context.CancelFunc
}

// fake publishes a fake, and waits until a gateway knows it.
func (w *world) fake(state *State, g *Gateway) *fake {
	w.Helper()
	f := &fake{world: w, id: "system-" + state.node.ID(), streams: make(chan inbound, 100)}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	// A fixed window does not grow, so a stream that nobody reads stalls.
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(w.tls)), grpc.InitialWindowSize(1<<16))
	remote.RegisterRemotingServer(server, f)
	go func() { _ = server.Serve(listener) }()
	w.Cleanup(server.Stop)
	w.must(system.Join(state.node, "test"))
	w.must(system.Publish(state.node, system.System{Cluster: "test", ID: f.id, Address: listener.Addr().String()}))
	w.await("the gateway knows "+f.id, func() bool { return g.peer(f.id) != nil })
	return f
}

func (f *fake) Receive(stream remote.Remoting_ReceiveServer) error {
	if _, err := stream.Recv(); err != nil {
		return err
	}
	if err := stream.Send(&remote.RemoteMessage{MessageType: &remote.RemoteMessage_ConnectResponse{}}); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	f.streams <- inbound{stream, cancel}
	<-ctx.Done()
	return ctx.Err()
}

// accept returns the next stream from a gateway.
func (f *fake) accept() inbound {
	f.Helper()
	return testenv.Receive(f, "a stream of the gateway", f.streams)
}

// readUntil reads a stream until a batch matches.
func (w *world) readUntil(what string, stream inbound, matches func(*remote.MessageBatch) bool) {
	w.Helper()
	defer context.AfterFunc(testenv.Context(w), stream.end)()
	for {
		message, err := stream.Recv()
		if err != nil {
			w.Fatalf("%s: %v", what, err)
		}
		if matches(message.GetMessageBatch()) {
			return
		}
	}
}

// connect opens a stream to a gateway in the name of an actor system.
func (w *world) connect(g *Gateway, id string, c credentials.TransportCredentials) (remote.Remoting_ReceiveClient, error) {
	conn, err := grpc.Dial(g.Address(), grpc.WithTransportCredentials(c))
	w.must(err)
	w.Cleanup(func() { _ = conn.Close() })
	stream, err := remote.NewRemotingClient(conn).Receive(testenv.Context(w))
	if err != nil {
		return nil, err
	}
	_ = stream.Send(&remote.RemoteMessage{MessageType: &remote.RemoteMessage_ConnectRequest{ConnectRequest: &remote.ConnectRequest{
		ConnectionType: &remote.ConnectRequest_ServerConnection{ServerConnection: &remote.ServerConnection{SystemId: id}},
	}}}) // Recv has the error
	_, err = stream.Recv()
	return stream, err
}

// send sends batches to a gateway, on a new stream.
func (f *fake) send(g *Gateway, batches ...*remote.MessageBatch) remote.Remoting_ReceiveClient {
	f.Helper()
	stream, err := f.connect(g, f.id, credentials.NewTLS(f.tls))
	f.must(err)
	for _, batch := range batches {
		f.must(stream.Send(&remote.RemoteMessage{MessageType: &remote.RemoteMessage_MessageBatch{MessageBatch: batch}}))
	}
	return stream
}

// batchOf returns a batch with one request.
func (w *world) batchOf(request *cluster.GossipRequest) *remote.MessageBatch {
	data, err := proto.Marshal(request)
	w.must(err)
	return &remote.MessageBatch{TypeNames: []string{"cluster.GossipRequest"}, Envelopes: []*remote.MessageEnvelope{{MessageData: data}}}
}

// gossip returns a batch with one value.
func (w *world) gossip(owner, key string, sequence int64, value proto.Message) *remote.MessageBatch {
	packed, err := anypb.New(value)
	w.must(err)
	var d delta
	d.add(owner, key, sequence, packed)
	return w.batchOf(&cluster.GossipRequest{State: &cluster.GossipState{Members: d.members}})
}
