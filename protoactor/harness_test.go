package protoactor

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

const (
	kind   = "where"
	actors = 30

	probeInterval = 200 * time.Millisecond
)

// world has nodes that gossip in memory, and actor systems on loopback.
type world struct {
	*testing.T
	network *memory.Network
	// pauseTolerance is that of the next nodes. It is the longest possible one, unless a test waits for a death.
	pauseTolerance time.Duration

	mu sync.Mutex
	// active has the addresses at which each actor runs.
	active      map[string]map[string]bool
	activations int
}

func newWorld(t *testing.T) *world { return newWorldOn(t, memory.NetworkConfig{}) }

func newWorldOn(t *testing.T, config memory.NetworkConfig) *world {
	t.Parallel()
	config.Seed = testenv.Seed(1)
	network, err := memory.NewNetwork(config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var driver sync.WaitGroup
	driver.Go(func() { _ = memory.Drive(ctx, network, time.Millisecond) })
	t.Cleanup(func() { cancel(); driver.Wait() })
	return &world{T: t, network: network, pauseTolerance: membership.MaxPauseIntervals * probeInterval, active: map[string]map[string]bool{}}
}

func gossipAddress(number byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, number}), memory.DefaultPort)
}

// node starts a node whose seed is the one with the number 1.
func (w *world) node(number byte, change ...func(*hearsay.Config)) *hearsay.Node {
	w.Helper()
	cfg := hearsay.Config{
		NodeID: fmt.Sprint("n", number), Cluster: "test", Seeds: []string{gossipAddress(1).String()},
		Transport:     memory.Config{Network: w.network, Address: gossipAddress(number)},
		ProbeInterval: probeInterval, PauseTolerance: w.pauseTolerance,
	}
	for _, f := range change {
		f(&cfg)
	}
	node, err := hearsay.Start(w.Context(), cfg)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { _ = node.Close() })
	return node
}

// refusingAddress returns an address that accepts no connection. A connection of the test keeps its port taken.
func (w *world) refusingAddress() string {
	w.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { _ = listener.Close() })
	taken, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { _ = taken.Close() })
	return taken.LocalAddr().String()
}

// process is an actor system.
type process struct {
	*cluster.Cluster
	node *hearsay.Node
	log  lockedBuffer
}

type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), text)
}

// prepare returns a process that has not started.
func (w *world) prepare(node *hearsay.Node, change ...func(*cluster.Config)) *process {
	p := &process{node: node}
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(&p.log, nil))
	}))
	// A request to a member that is gone ends only by its timeout, and awaitActors then asks again.
	cfg := cluster.Configure("test", New(node), disthash.New(), remote.Configure("127.0.0.1", 0), cluster.WithRequestTimeout(2*time.Second),
		cluster.WithKinds(cluster.NewKind(kind, actor.PropsFromProducer(func() actor.Actor { return &where{world: w} }))))
	cfg.TimeoutTime = testenv.Hung
	for _, f := range change {
		f(cfg)
	}
	p.Cluster = cluster.New(system, cfg)
	w.Cleanup(func() {
		if !system.IsStopped() && p.Remote != nil {
			system.Shutdown()
			p.Remote.Shutdown(false)
		}
	})
	return p
}

// failure returns the error with which a start panics, or "".
func failure(start func()) (text string) {
	defer func() {
		if cause := recover(); cause != nil {
			text = fmt.Sprint(cause)
		}
	}()
	start()
	return ""
}

// members starts members with the numbers from 1 on, and waits until they see each other.
func (w *world) members(count byte) []*process {
	var all []*process
	var starts sync.WaitGroup
	for number := range count {
		p := w.prepare(w.node(number + 1))
		all = append(all, p)
		starts.Go(p.StartMember)
	}
	starts.Wait()
	w.awaitMembers(int(count), all...)
	return all
}

// where is a virtual actor that answers with the address of its member and the number of its activation.
type where struct {
	world      *world
	name       string
	activation int
}

func (a *where) Receive(ctx actor.Context) {
	w, address := a.world, ctx.ActorSystem().Address()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch m := ctx.Message().(type) {
	case *cluster.ClusterInit:
		w.activations++
		a.name, a.activation = m.Identity.Identity, w.activations
		if w.active[a.name] == nil {
			w.active[a.name] = map[string]bool{}
		}
		w.active[a.name][address] = true
	case *actor.Stopped:
		delete(w.active[a.name], address)
	case *wrapperspb.StringValue:
		ctx.Respond(wrapperspb.String(fmt.Sprint(address, " ", a.activation)))
	}
}

// activeAt returns the number of actors that run in a process.
func (w *world) activeAt(p *process) (count int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, addresses := range w.active {
		if addresses[p.ActorSystem.Address()] {
			count++
		}
	}
	return count
}

// await waits until a condition holds. protoactor-go has no events for most of them.
func (w *world) await(what string, isSo func() bool) {
	w.Helper()
	testenv.Eventually(w, what, isSo)
}

func (w *world) awaitMembers(count int, all ...*process) {
	w.Helper()
	for _, p := range all {
		w.await(fmt.Sprintf("%s has %d members", p.node.ID(), count), func() bool { return p.MemberList.Length() == count })
	}
}

// awaitActors waits until some processes find the same activations, each at its owner among a number of members.
// It returns the answers.
func (w *world) awaitActors(members int, all ...*process) (answers [actors]string) {
	w.Helper()
	ask := func(p *process) (answers [actors]string) {
		for i := range answers {
			answer, _ := p.Request(fmt.Sprint("actor-", i), kind, wrapperspb.String("?"))
			text, _ := answer.(*wrapperspb.StringValue)
			answers[i] = text.GetValue()
		}
		return answers
	}
	w.await(fmt.Sprintf("all find the same actors on %d members", members), func() bool {
		answers = ask(all[0])
		for _, p := range all[1:] {
			if ask(p) != answers {
				return false
			}
		}
		owners := cluster.NewRendezvous()
		owners.UpdateMembers(all[0].MemberList.Members().Members())
		for i, answer := range answers {
			if !strings.HasPrefix(answer, owners.GetByIdentity(fmt.Sprint(kind, "/actor-", i))+" ") {
				return false
			}
		}
		return all[0].MemberList.Length() == members
	})
	return answers
}
