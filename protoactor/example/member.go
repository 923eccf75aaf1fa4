package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/protoactor"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const (
	// requestTimeout ends the wait for a request that is lost, such as one to an actor that is moving.
	requestTimeout = 2 * time.Second
	stopTimeout    = 20 * time.Second
)

// member has the settings of one process.
type member struct {
	node   hearsay.Config
	remote *remote.Config
	http   string
}

// newMember reads the flags of a member. All its ports are on loopback: between hosts, give udp.Config a KeyFile, and
// the remote TLS.
func newMember(args []string) *member {
	m := &member{node: hearsay.Config{Cluster: "actors", Logger: slog.Default()}, remote: remote.Configure("127.0.0.1", 0)}
	m.node.Transport = udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	flags := flag.NewFlagSet("member", flag.ExitOnError)
	flags.StringVar(&m.node.NodeID, "id", "", "name of this member, the same after a restart")
	flags.StringVar(&m.node.DataDir, "data-dir", "", "directory for the files of this member")
	flags.StringVar(&m.http, "http", "127.0.0.1:0", "address for HTTP")
	seeds := flags.String("seeds", "", "gossip addresses of other members, with commas; none starts a new cluster")
	_ = flags.Parse(args) // it exits
	m.node.Seeds = strings.FieldsFunc(*seeds, func(r rune) bool { return r == ',' })
	return m
}

// run runs a member until ctx ends. When it is ready, it prints its URL and its gossip address.
func (m *member) run(ctx context.Context) error {
	listener, err := net.Listen("tcp", m.http)
	if err != nil {
		return err
	}
	defer listener.Close()
	node, err := hearsay.Start(ctx, m.node)
	if err != nil {
		return err
	}
	defer node.Close()
	if err := waitCurrent(ctx, node); err != nil {
		return fmt.Errorf("not joined: %w", err)
	}

	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	}))
	system.EventStream.Subscribe(logTopology)
	counters := cluster.NewKind(counterKind, actor.PropsFromProducer(func() actor.Actor { return &counter{Member: node.ID()} }))
	c := cluster.New(system, cluster.Configure("actors", protoactor.New(node), disthash.New(), m.remote,
		cluster.WithKinds(counters), cluster.WithRequestTimeout(requestTimeout)))
	c.StartMember()

	mux := http.NewServeMux()
	mux.Handle("GET /counters/{name}", add(c, 0))
	mux.Handle("POST /counters/{name}", add(c, 1))
	web := &http.Server{Handler: mux, ReadHeaderTimeout: 3 * time.Second}
	go web.Serve(listener) // until Shutdown
	fmt.Printf("http://%v %v\n", listener.Addr(), node.LocalAddr())

	select {
	case <-ctx.Done():
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		defer shutDown(c.Shutdown)
		return errors.Join(node.Drain(ctx), web.Shutdown(ctx), leaveCluster(ctx, node))
	case <-node.Done():
		return node.Err()
	}
}

// waitCurrent waits until the node knows its cluster. StartMember would wait, too, but not end with ctx.
func waitCurrent(ctx context.Context, node *hearsay.Node) error {
	for view := range node.Views(ctx) {
		if view.Freshness != hearsay.FreshnessPending {
			return nil
		}
	}
	return node.WaitSignal(ctx, nil) // says which of the two has ended
}

// leaveCluster only logs a missing confirmation: if all stop at once, no member may be there to give one.
func leaveCluster(ctx context.Context, node *hearsay.Node) error {
	err := node.Leave(ctx)
	if errors.Is(err, hearsay.ErrLeaveUnconfirmed) {
		slog.Warn("leave not confirmed", "error", err)
		return nil
	}
	return err
}

// shutDown stops a cluster gracefully. In its last step, protoactor-go panics if another member closes a connection at the same
// instant, as when all stop at once. The actors have stopped by then.
func shutDown(shutdown func(graceful bool)) {
	defer func() {
		cause := recover()
		if err, ok := cause.(runtime.Error); cause != nil && (!ok || err.Error() != "send on closed channel") {
			panic(cause)
		}
	}()
	shutdown(true)
}

// add returns a handler that adds a number to a counter, wherever that runs.
func add(c *cluster.Cluster, number int64) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		name := r.PathValue("name")
		if !utf8.ValidString(name) { // protobuf cannot send it
			http.Error(w, "the name is not UTF-8", http.StatusBadRequest)
			return
		}
		answer, err := c.Request(name, counterKind, wrapperspb.Int64(number))
		if text, ok := answer.(*wrapperspb.StringValue); ok {
			fmt.Fprintln(w, text.Value)
			return
		}
		http.Error(w, fmt.Sprint("the counter has not answered: ", err), http.StatusServiceUnavailable)
	}
}

// logTopology logs the addresses of the members when they change.
func logTopology(event any) {
	if topology, ok := event.(*cluster.ClusterTopology); ok {
		var addresses []string
		for _, m := range topology.Members {
			addresses = append(addresses, m.Address())
		}
		slices.Sort(addresses)
		slog.Info("topology changed", "members", addresses)
	}
}
