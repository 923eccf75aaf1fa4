package protoactor

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Other members activate the actors of a system as soon as its label is gone.
func TestActorsHaveStoppedBeforeTheirSystemIsWithdrawn(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	node := w.node(1)
	var saved, late atomic.Int32
	saver := cluster.NewKind("saver", actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*actor.Stopping); ok {
			if saved.Add(1); node.Metadata().Own().Labels[Label] == "" {
				late.Add(1)
			}
		}
	}))
	p := w.prepare(node, cluster.WithKinds(saver))
	p.StartMember()
	for i := range actors {
		w.await("an actor runs", func() bool { return p.Get(fmt.Sprint(i), "saver") != nil })
	}
	p.Shutdown(true)
	if label := node.Metadata().Own().Labels[Label]; saved.Load() != actors || late.Load() > 0 || label != "" {
		t.Errorf("%d actors have saved, %d of them after the withdrawal; the label is %q", saved.Load(), late.Load(), label)
	}
}

func TestClientShutsDown(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	member := w.members(1)[0]
	for i, graceful := range []bool{true, false} {
		client := w.prepare(w.node(byte(2+i), asObserver))
		client.StartClient()
		before := w.awaitActors(1, member, client)
		if text := failure(func() { client.Shutdown(graceful) }); text != "" {
			t.Fatalf("Shutdown(%v) panics: %s", graceful, text)
		}
		if heard, _ := member.Gossip.GetState(cluster.HeartbeatKey); heard[client.ActorSystem.ID] != nil {
			t.Error("the client has gossiped")
		}
		if w.awaitActors(1, member) != before {
			t.Error("actors have stopped with the client")
		}
	}
}

// docs/guides/integrations.md recommends resubscribing periodically with one PID.
func TestSubscribingAgainHelpsAfterAReturn(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	all := w.members(2)
	a, b := all[0], all[1]
	var mu sync.Mutex
	received := map[string]int{}
	hasArrived := func(text string) bool { mu.Lock(); defer mu.Unlock(); return received[text] > 0 }
	pid := b.ActorSystem.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if text, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			mu.Lock()
			defer mu.Unlock()
			received[text.Value]++
		}
	}))
	for _, round := range []string{"at first", "after the return"} {
		for i := range 6 { // some topics stay on a, and some move
			topic := fmt.Sprint("topic-", i)
			var sent []string
			w.await("a message arrives "+round, func() bool {
				sent = append(sent, fmt.Sprint(round, topic, " ", len(sent)))
				_, _ = b.SubscribeByPid(topic, pid)
				_, _ = b.SubscribeByPid(topic, pid)
				_, _ = a.Publisher().Publish(t.Context(), topic, wrapperspb.String(sent[len(sent)-1]))
				return slices.ContainsFunc(sent, hasArrived)
			})
		}
		for i, health := range []hearsay.Health{hearsay.HealthUnhealthy, hearsay.HealthHealthy} {
			if err := b.node.SetHealth(health); err != nil {
				t.Fatal(err)
			}
			w.awaitMembers(i+1, all...)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	for text, count := range received {
		if count > 1 {
			t.Errorf("%q has arrived %d times", text, count)
		}
	}
}
