package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	loopback = "127.0.0.1"
	anyPort  = loopback + ":0"
	kind     = "echo"
	actors   = 60
	// requestInterval is the time between an answer of an actor and the member's next request to it.
	requestInterval = time.Second
)

// plan is the first order to a member.
type plan struct {
	Cluster string
	// Addresses are those at which the providers of all members listen.
	Addresses []string
	Etcd      string
}

// order is what a member reads from its standard input after the plan.
type order string

const (
	request order = "request" // from now on, ask all actors
	leave   order = "leave"
)

// event is what a member writes to file descriptor 3. Libraries print to its standard output.
type event struct {
	Type eventType
	Time time.Time
	// Name is an address or the identity of an actor.
	Name string
	// Members is the length of the member list.
	Members int
}

type eventType int

const (
	listening eventType = iota
	started
	listChanged
	activated
	deactivated
	answered
)

// member is the program of a child process.
type member struct {
	mu     sync.Mutex
	events *json.Encoder
}

// runMember runs a member until it has left, or its standard input ends.
func runMember(name string) error {
	i := slices.IndexFunc(variants, func(v variant) bool { return v.name == name })
	if i < 0 {
		return fmt.Errorf("there is no provider %q", name)
	}
	m, orders := &member{events: json.NewEncoder(os.NewFile(3, "events"))}, json.NewDecoder(os.Stdin)
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	system.EventStream.Subscribe(func(e any) {
		if topology, ok := e.(*cluster.ClusterTopology); ok {
			m.report(event{Type: listChanged, Members: len(topology.Members)})
		}
	})
	var p plan
	provider, err := variants[i].open(system, func(address string) plan {
		m.report(event{Type: listening, Name: address})
		if orders.Decode(&p) != nil {
			os.Exit(1) // the parent has ended
		}
		return p
	})
	if err != nil {
		return err
	}
	c := cluster.New(system, cluster.Configure(p.Cluster, provider.ClusterProvider, disthash.New(), remote.Configure(loopback, 0),
		cluster.WithKinds(cluster.NewKind(kind, actor.PropsFromProducer(m.newActor)))))
	c.StartMember()
	m.report(event{Type: started})

	for {
		var o order
		if err := orders.Decode(&o); err != nil {
			return err
		}
		switch o {
		case request:
			for i := range actors {
				go m.keepAsking(c, i)
			}
		case leave:
			c.Shutdown(true)
			if provider.leave == nil {
				return nil
			}
			return provider.leave(context.Background())
		}
	}
}

func (m *member) report(e event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e.Time = time.Now()
	_ = m.events.Encode(e) // without a parent, the standard input ends, too
}

// newActor returns an actor that answers each request, and reports its start and its end.
func (m *member) newActor() actor.Actor {
	var identity string
	return actor.ReceiveFunc(func(ctx actor.Context) {
		switch message := ctx.Message().(type) {
		case *cluster.ClusterInit:
			identity = message.Identity.Identity
			m.report(event{Type: activated, Name: identity})
		case *actor.Stopped:
			m.report(event{Type: deactivated, Name: identity})
		case *emptypb.Empty:
			ctx.Respond(message)
		}
	})
}

// keepAsking sends requests to the actor with a number until the actor system stops.
func (m *member) keepAsking(c *cluster.Cluster, number int) {
	identity := fmt.Sprint("actor-", number)
	time.Sleep(requestInterval * time.Duration(number) / actors)
	for ; !c.ActorSystem.IsStopped(); time.Sleep(requestInterval) {
		answer, _ := c.Request(identity, kind, &emptypb.Empty{}) // requests fail during a fault
		if _, ok := answer.(*emptypb.Empty); ok {
			m.report(event{Type: answered, Name: identity})
		}
	}
}
