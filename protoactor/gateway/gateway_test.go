package gateway

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	protoactorv1 "github.com/hearsay-gossip/hearsay/protoactor/gateway/internal/gen/hearsay/protoactor/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

type texts = map[string]string

var text = wrapperspb.String

func TestTwoGatewaysMirrorBothWaysAndThenAreQuiet(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	plain := w.member(1)
	gateways := []*Gateway{w.gateway(w.member(2)), w.gateway(w.member(3))}
	a, b := w.process(w.member(4)), w.process(w.member(5))
	for _, value := range []string{"first", "second"} {
		w.must(plain.Set("k", text(value)))
		a.set("k", "a "+value)
		b.set("k", "b "+value)
		w.awaitGossiped(a, "n1", "k", value)
		w.awaitGossiped(b, "n1", "k", value)
		for _, state := range []*State{plain, gateways[0].state, gateways[1].state} {
			w.awaitMirrored(state, "k", texts{"n4": "a " + value, "n5": "b " + value})
		}
	}
	for _, g := range gateways {
		w.await("the gateway has heard both", func() bool {
			own := g.state.mirror.Own().Values
			return textOf(fromWire(own[mirrorKey("n4", "k")].Value)) == "a second" && textOf(fromWire(own[mirrorKey("n5", "k")].Value)) == "b second"
		})
	}
	for _, g := range gateways {
		version := g.state.mirror.Version()
		w.awaitRounds(a, g.presentID(), 8) // longer than renewInterval
		if now, own := g.state.mirror.Version(), g.state.mirror.Own(); now != version || len(own.Values) != 2 {
			t.Errorf("%d further writes, and %d values instead of 2", now-version, len(own.Values))
		}
		if m := a.MemberList.Members().GetMemberById(g.presentID()); m == nil || len(m.Kinds) > 0 || m.Address() != g.Address() {
			t.Errorf("the actor system sees the gateway as %v", m)
		}
	}
	if got, want := a.updates.with(""), []string{"hearsay/n1 k=first", "hearsay/n1 k=second"}; !slices.Equal(got, want) {
		t.Errorf("updates %q, want %q", got, want)
	}
	if complaints := slices.Concat(w.log.with("[DeadLetter] pid=<nil>"), w.log.with("unknown member")); len(complaints) > 0 {
		t.Errorf("the log has %q", complaints)
	}
	w.must(gateways[0].Close())
	a.set("k", "third")
	w.awaitMirrored(plain, "k", texts{"n4": "third", "n5": "b second"})
}

func TestRestartOfTheGateway(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1)
	g, p := w.gateway(state), w.process(w.member(2))
	p.set("k", "set once")
	w.must(state.Set("k", text("before")))
	w.awaitMirrored(state, "k", texts{"n2": "set once"})
	w.awaitGossiped(p, "n1", "k", "before")

	w.must(g.Close())
	w.awaitMirrored(state, "k", nil)
	w.await("the gateway is no member", func() bool { return p.MemberList.Length() == 1 })
	w.must(state.Set("k", text("after")))
	g = w.gateway(state)
	w.awaitMirrored(state, "k", texts{"n2": "set once"})
	w.awaitGossiped(p, "n1", "k", "after")

	w.must(state.node.Close())
	g.running.Wait() // it ends with its node
}

func TestRestartsAndRemovalsOfOwners(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state, owner, host := w.member(1), w.member(2), w.member(3)
	w.gateway(state)
	p := w.process(host)
	for i := range 100 { // the numbers of the next runs must beat these
		w.must(owner.Set("k", text(fmt.Sprint(i))))
		p.set("k", fmt.Sprint(i))
	}
	w.awaitGossiped(p, "n2", "k", "99")
	w.awaitMirrored(state, "k", texts{"n3": "99"})

	w.must(owner.node.Close())
	owner = w.member(2)
	w.must(owner.Set("k", text("restarted")))
	w.awaitGossiped(p, "n2", "k", "restarted")
	w.must(owner.Remove("k"))
	w.await("the value is removed", func() bool { m, ok := state.published.Of("n2"); return !ok || len(m.Values) == 0 })
	w.awaitGossiped(p, "n2", "k", "restarted") // there are no tombstones

	p.stop()
	w.process(host).set("k", "restarted")
	w.awaitMirrored(owner, "k", texts{"n3": "restarted"})
	w.must(host.node.Leave(t.Context()))
	w.await("the mirror is empty", func() bool { return state.mirror.Bytes() == 0 })
}

func TestValueThatWasLostWithAConnectionArrives(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1)
	w.gateway(state)
	p := w.process(w.member(2))
	p.set("k", "first")
	w.awaitMirrored(state, "k", texts{"n2": "first"})

	p.isLosing.Store(true)
	long := strings.Repeat("x", 5000)
	p.set("k", long)
	w.await("the value is lost", func() bool {
		return slices.ContainsFunc(p.lost.with(""), func(written string) bool { return len(written) > len(long) })
	})
	for conn := range p.conns.Range {
		_ = conn.(net.Conn).Close()
	}
	p.isLosing.Store(false)
	w.awaitMirrored(state, "k", texts{"n2": long})
}

func TestValuesReturnWithTheirMember(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state, host := w.member(1), w.member(2)
	w.gateway(state)
	w.process(host).set("k", "set once")
	w.awaitMirrored(state, "k", texts{"n2": "set once"})
	w.must(host.node.SetHealth(hearsay.HealthUnhealthy))
	w.awaitMirrored(state, "k", nil)
	w.must(host.node.SetHealth(hearsay.HealthHealthy))
	w.awaitMirrored(state, "k", texts{"n2": "set once"})
}

func TestNewIDIfAnExchangeLacksItsBeginning(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	g := w.gateway(w.member(1))
	id := g.presentID()
	w.fake(w.member(2), g).send(g, w.batchOf(&cluster.GossipRequest{FromMemberId: id + "~2"}))
	w.await("a new ID", func() bool { return g.presentID() != id })
}

func TestFalseGossipChangesNothing(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1)
	g := w.gateway(state)
	victim, f := w.fake(w.member(2), g), w.fake(w.member(3), g)
	w.must(state.node.WaitMembers(t.Context(), 3, hearsay.Member.Available))
	members := slices.Collect(state.node.Members())
	f.send(g,
		w.gossip(victim.id, cluster.GracefullyLeftKey, 1, &emptypb.Empty{}),
		w.gossip(g.presentID(), cluster.GracefullyLeftKey, 1, &emptypb.Empty{}),
		w.gossip(f.id, cluster.TopologyKey, 1, &cluster.ClusterTopology{Blocked: []string{victim.id, "n2"}, Members: []*cluster.Member{{Id: "new"}}}),
		w.gossip(f.id, cluster.HeartbeatKey, 2, &cluster.MemberHeartbeat{}),
		w.gossip("new", "k", 1, text("stranger")),
		w.gossip(MemberPrefix+"n2", "k", 1, text("echo")),
		w.gossip(f.id, "k", 4, text("new")),
		w.gossip(f.id, "k", 3, text("old")),
		w.gossip(f.id, "last", 5, text("end")))
	w.awaitMirrored(state, "last", texts{"n3": "end"})
	w.awaitMirrored(state, "k", texts{"n3": "new"})
	if values := state.mirror.Own().Values; len(values) != 2 {
		t.Errorf("the mirror has %v, want 2 values", values)
	}
	if now := slices.Collect(state.node.Members()); !reflect.DeepEqual(now, members) || g.peer(victim.id) == nil {
		t.Errorf("members %v, want %v", now, members)
	}
}

func TestKeysOfProtoactorCannotBeWritten(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1)
	w.gateway(state)
	p := w.process(w.member(2))
	for _, key := range []string{cluster.HeartbeatKey, cluster.TopologyKey, cluster.GracefullyLeftKey} {
		if err := state.Set(key, text("")); err == nil || !strings.Contains(err.Error(), "belongs to protoactor-go") {
			t.Errorf("Set(%q): %v", key, err)
		}
		w.must(state.published.SetValuesEntry(key, &protoactorv1.Entry{Sequence: 1, Value: &wire.Any{}})) // as another program could
	}
	w.must(state.published.SetValuesEntry("without value", &protoactorv1.Entry{Sequence: 1}))
	w.must(state.Set("k", text("last")))
	w.awaitGossiped(p, "n1", "k", "last")
	if got := p.updates.with(""); len(got) != 1 {
		t.Errorf("updates %q, want one", got)
	}
}

func TestMalformedBatches(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1)
	g := w.gateway(state)
	f := w.fake(w.member(2), g)
	for _, e := range []*remote.MessageEnvelope{{TypeId: -1}, {TypeId: 1}, {Sender: -1}, {Sender: 2}, {Sender: 1}, {MessageData: []byte{0xff}}} {
		batch := w.batchOf(nil)
		batch.Envelopes[0], batch.Senders = e, []*actor.PID{{Id: strings.Repeat("x", maxName+1)}}
		if _, err := f.send(g, batch).Recv(); status.Code(err) != codes.InvalidArgument {
			t.Errorf("envelope %v: %v", e, err)
		}
	}
	hollow := &cluster.GossipState{Members: map[string]*cluster.GossipMemberState{
		"": nil, f.id: {Values: map[string]*cluster.GossipKeyValue{"nil": nil, "no value": {SequenceNumber: 1}}},
	}}
	f.send(g, nil, w.batchOf(nil), w.batchOf(&cluster.GossipRequest{State: hollow}),
		&remote.MessageBatch{TypeNames: []string{"no.Such"}, Envelopes: []*remote.MessageEnvelope{nil}}, w.gossip(f.id, "k", 1, text("last")))
	w.awaitMirrored(state, "k", texts{"n2": "last"})
}

func TestAnswerGoesToTheAddressInTheRoster(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	g := w.gateway(w.member(1))
	f, other := w.fake(w.member(2), g), w.fake(w.member(3), g)
	batch := w.batchOf(nil)
	batch.Senders = []*actor.PID{{Address: g.peer(other.id).address, Id: "future"}}
	batch.Envelopes[0].Sender, batch.Envelopes[0].SenderRequestId = 1, 7
	f.send(g, batch)
	w.readUntil("the answer", f.accept(), func(b *remote.MessageBatch) bool {
		return b.TypeNames[0] == "cluster.GossipResponse" && b.Targets[0].Id == "future" && b.Envelopes[0].TargetRequestId == 7
	})
}

func TestStalledPeerDelaysNoOtherAndGetsAllOnTheNextStream(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1, func(c *hearsay.Config) { c.StateBudget = 8 << 20 })
	g := w.gateway(state)
	stalled, other := w.fake(w.member(2), g), w.fake(w.member(3), g)
	first, second := stalled.accept(), other.accept()
	awaitValues := func(stream inbound, count int) {
		t.Helper()
		w.readUntil("all values", stream, func(b *remote.MessageBatch) bool {
			request, _, _ := unpack(b, b.Envelopes[0])
			if request.GetFromMemberId() == g.presentID() {
				t.Fatal("the receiver would count its values as sent to the gateway")
			}
			count -= len(request.GetState().GetMembers()["hearsay/n1"].GetValues())
			return count == 0
		})
	}
	const count = 80 // more than gRPC accepts in one message
	for i := range count {
		w.must(state.Set(fmt.Sprint(i), text(strings.Repeat("x", 60_000))))
	}
	awaitValues(second, count)
	asking := w.batchOf(nil)
	asking.Senders, asking.Envelopes[0].Sender = []*actor.PID{{Id: "future"}}, 1
	stalled.send(g, append(slices.Repeat([]*remote.MessageBatch{asking}, 2*maxAnswers), w.gossip(stalled.id, "k", 1, text("heard")))...)
	w.awaitMirrored(state, "k", texts{"n2": "heard"})
	w.must(state.Set("later", text("")))
	awaitValues(second, 1)

	first.end()
	awaitValues(stalled.accept(), count+1)
}

func TestValuesBeyondTheLimitsAreMissing(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1, func(c *hearsay.Config) { c.StateBudget = 4096 })
	g := w.gateway(state)
	f := w.fake(w.member(2), g)
	longest := strings.Repeat("k", maxKey)
	f.send(g, w.gossip(f.id, "k", 1, text("small")), w.gossip(f.id, "k", 2, text(strings.Repeat("x", 4096))), w.gossip(f.id, "k", 1, text("small")),
		w.gossip(f.id, longest+"k", 3, text("")), w.gossip(f.id, longest, 4, text("fits")))
	w.awaitMirrored(state, longest, texts{"n2": "fits"})
	w.awaitMirrored(state, longest+"k", nil)
	w.awaitMirrored(state, "k", nil)
	if warnings := w.log.with("not mirrored"); len(warnings) != 1 || !strings.Contains(warnings[0], "raise the budget") {
		t.Errorf("warnings %q", warnings)
	}
	if state.Set(longest, text("")) != nil || state.Set(longest+"k", text("")) == nil || state.Set("k", nil) == nil {
		t.Error("Set does not have the same limit, or accepts nil")
	}
}

func TestWatchYieldsTheNewestValueOfAllGateways(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1)
	behind, ahead := w.gateway(w.member(2)), w.gateway(w.member(3))
	f := w.fake(w.member(4), behind)
	w.await("both know it", func() bool { return ahead.peer(f.id) != nil })
	steps := []func(){
		func() { f.send(behind, w.gossip(f.id, "k", 1, text("old"))) },
		func() { f.send(ahead, w.gossip(f.id, "other", 2, text("")), w.gossip(f.id, "k", 3, text("new"))) },
	}
	var got []string
	for values := range state.Watch(testenv.Context(t), "k") {
		if got = append(got, textOf(values["n4"])); len(got) > len(steps) {
			break
		}
		steps[len(got)-1]()
	}
	for range 50 { // Get reads the gateways in random order
		got = append(got, textOf(state.Get("k")["n4"]))
	}
	if want := append([]string{"", "old"}, slices.Repeat([]string{"new"}, 51)...); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestStartRefuses(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	state := w.member(1)
	for remedy, change := range map[string]func(*Config){
		"remote.WithServerOptions":       func(c *Config) { c.TLS = nil },
		"tls.RequireAndVerifyClientCert": func(c *Config) { c.TLS.ClientAuth = tls.RequireAnyClientCert },
		"remove InsecureSkipVerify":      func(c *Config) { c.TLS.InsecureSkipVerify = true },
		"set Certificates":               func(c *Config) { c.TLS.Certificates = nil },
		"set RootCAs":                    func(c *Config) { c.TLS.RootCAs = nil },
		"and ClientCAs":                  func(c *Config) { c.TLS.ClientCAs = nil },
		"use GetCertificate": func(c *Config) {
			c.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, nil }
		},
		"cluster.Configure": func(c *Config) { c.Cluster = "" },
		"a host and a port": func(c *Config) { c.Listen = "" },
		"Config.Advertise":  func(c *Config) { c.Advertise = "no port" },
	} {
		cfg := w.config()
		cfg.TLS = cfg.TLS.Clone()
		change(&cfg)
		if _, err := Start(state, cfg); err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("error %v, want one with %q", err, remedy)
		}
	}
	w.gateway(state)
	if _, err := Start(state, w.config()); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("second gateway: %v", err)
	}
	if _, err := Open(state.node); !errors.Is(err, hearsay.ErrOpen) {
		t.Errorf("second Open: %v", err)
	}
}

func TestConnectionsNeedACertificateAndAMember(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	g := w.gateway(w.member(1))
	f := w.fake(w.member(2), g)
	anonymous, foreign := w.tls.Clone(), w.tls.Clone()
	anonymous.Certificates, foreign.Certificates = nil, w.newTLS().Certificates
	for name, c := range map[string]credentials.TransportCredentials{
		"no TLS": insecure.NewCredentials(), "no certificate": credentials.NewTLS(anonymous), "another authority": credentials.NewTLS(foreign),
	} {
		if _, err := w.connect(g, f.id, c); err == nil {
			t.Errorf("%s: connected", name)
		}
	}
	if _, err := w.connect(g, "stranger", credentials.NewTLS(w.tls)); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("stranger: %v", err)
	}
	w.tls = foreign
	impostor := w.fake(w.member(3), g)
	w.await("a warning", func() bool { return len(w.log.with("unknown authority")) > 0 })
	if len(impostor.streams) > 0 {
		t.Error("the gateway sends to a server of another authority")
	}
}
