package protoactor

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func asObserver(cfg *hearsay.Config) { cfg.Observer = true }

func withLabel(text string) func(*hearsay.Config) {
	return func(cfg *hearsay.Config) { cfg.Labels = map[string]string{Label: text} }
}

func TestActorsMoveWithTheMembers(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	w.pauseTolerance = 10 * probeInterval
	all := w.members(3)
	a, b, c := all[0], all[1], all[2]
	client := w.prepare(w.node(4, asObserver))
	if client.StartClient(); client.MemberList.Length() != 3 {
		t.Errorf("a client that has started has %d members", client.MemberList.Length())
	}
	w.awaitActors(3, a, b, c, client)

	_ = c.node.Close()
	w.await("a system without its node stops its actors", func() bool { return w.activeAt(c) == 0 && c.MemberList.Length() == 0 })
	w.awaitActors(2, a, b, client)

	b.Shutdown(true)
	w.awaitActors(1, a, client)
	if !b.node.Joined() || b.node.Err() != nil {
		t.Errorf("the node has ended with its actor system: %v", b.node.Err())
	}
}

func TestUnreachableMemberStaysInTheTopology(t *testing.T) {
	testenv.Kernel(t)
	w := newWorldOn(t, memory.NetworkConfig{ReportUnreachable: true})
	all := w.members(3)
	p, killed := all[0], all[2].node
	rosters, err := hearsay.Rosters(testenv.Context(t), p.node, p.node.Metadata())
	if err != nil {
		t.Fatal(err)
	}
	_ = killed.Close()
	for roster := range rosters {
		if m, _ := roster.Get(killed.ID()); m.Unreachable {
			if systems := newTopology(p.Cluster, p.node).read(roster); len(systems) != len(all) {
				t.Errorf("the systems are %v", systems)
			}
			return
		}
	}
	t.Error("the member has not become unreachable")
}

// protoactor-go accepts no member again whose ID it has seen leave.
func TestMemberReturnsWithoutItsOldActors(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	w.pauseTolerance = 10 * probeInterval
	all := w.members(3)
	a, b, c := all[0], all[1], all[2]
	before := w.awaitActors(3, all...)
	w.network.Partition([]netip.AddrPort{gossipAddress(3)})
	w.awaitActors(2, a, b)
	w.network.Heal()
	w.awaitMembers(3, a, b, c)
	for i, answer := range w.awaitActors(3, all...) {
		if answer == before[i] && strings.HasPrefix(answer, c.ActorSystem.Address()+" ") {
			t.Errorf("actor %d has the activation from before the split", i)
		}
	}
	w.await("each actor runs once", func() bool { return w.activeAt(a)+w.activeAt(b)+w.activeAt(c) == actors })
}

func TestReturnThatTheRosterHasSkippedStopsTheActors(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	p := w.members(1)[0]
	before := w.awaitActors(1, p)
	rosters, err := hearsay.Rosters(t.Context(), p.node, p.node.Metadata())
	if err != nil {
		t.Fatal(err)
	}
	for roster := range rosters {
		behind := newTopology(p.Cluster, p.node)
		behind.returns, behind.wasListed = p.node.Stats().Membership.Returns-1, true
		behind.update(roster)
		break
	}
	w.await("the actors stop", func() bool { return w.activeAt(p) == 0 })
	if after := w.awaitActors(1, p); after[0] == before[0] {
		t.Errorf("the activation %s continues", after[0])
	}
}

// After a long pause, all heartbeats that a member has are old.
func TestOldHeartbeatBlocksNoMember(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	a, b := w.prepare(w.node(1), cluster.WithHeartbeatExpiration(time.Nanosecond)), w.prepare(w.node(2))
	a.StartMember()
	b.StartMember()
	var first int64
	w.await("a has looked at heartbeats of b", func() bool {
		heartbeats, _ := a.Gossip.GetState(cluster.HeartbeatKey)
		if first == 0 && heartbeats[b.ActorSystem.ID] != nil {
			first = heartbeats[a.ActorSystem.ID].GetSequenceNumber()
		}
		return first > 0 && heartbeats[a.ActorSystem.ID].GetSequenceNumber() > first+2
	})
	if blocked := a.GetBlockedMembers(); blocked.Size() > 0 {
		t.Errorf("live members are blocked: %v", blocked.ToSlice())
	}
}

func TestUnhealthyMemberHasNoActors(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	all := w.members(2)
	for _, step := range []struct {
		health  hearsay.Health
		members int
	}{{hearsay.HealthUnhealthy, 1}, {hearsay.HealthHealthy, 2}, {hearsay.HealthUnhealthy, 1}, {hearsay.HealthDegraded, 2}} {
		if err := all[1].node.SetHealth(step.health); err != nil {
			t.Fatal(err)
		}
		w.awaitMembers(step.members, all...)
		w.awaitActors(step.members, all...)
	}
}

// A member with an older list asks for actors that belong elsewhere.
func TestActorOnTheWrongMemberStops(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	all := w.members(2)
	answers, owned := w.awaitActors(2, all...), w.activeAt(all[0])
	activator := actor.NewPID(all[0].ActorSystem.Address(), disthash.PartitionActivatorActorName)
	for i := range actors {
		request := &cluster.ActivationRequest{ClusterIdentity: cluster.NewClusterIdentity(fmt.Sprint("actor-", i), kind)}
		if _, err := all[1].ActorSystem.Root.RequestFuture(activator, request, testenv.Hung).Result(); err != nil {
			t.Fatal(err)
		}
	}
	w.await("all are activated", func() bool { w.mu.Lock(); defer w.mu.Unlock(); return w.activations >= 2*actors-owned })
	w.await("those of the other member stop", func() bool { return w.activeAt(all[0]) == owned })
	if w.awaitActors(2, all...) != answers {
		t.Error("actors on the right member were stopped, too")
	}
}

func TestNodeHasOneActorSystemAtATime(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	all := w.members(2)
	node := all[1].node
	if text := failure(w.prepare(node).StartMember); !strings.Contains(text, "node n2 has an actor system already") {
		t.Errorf("a second system: %q", text)
	}
	reuse := func(cfg *cluster.Config) { cfg.ClusterProvider = all[1].Config.ClusterProvider }
	if text := failure(w.prepare(node, reuse).StartClient); !strings.Contains(text, "call protoactor.New for each") {
		t.Errorf("a second start of a provider: %q", text)
	}
	w.awaitActors(2, all...)
	all[1].Shutdown(false) // it does not call the provider
	w.awaitMembers(1, all[0])
	next := w.prepare(node)
	next.StartMember()
	w.awaitActors(2, all[0], next)
}

func TestMembersOfOtherVersionsAndClusters(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	p := w.members(1)[0]
	w.node(2, withLabel(`{"format":1,"cluster":"other","id":"x","address":"127.0.0.1:1"}`))
	w.node(3, withLabel(`yes`))
	w.node(4, withLabel(`{"format":1,"cluster":"test","id":"x","address":"no port"}`))
	w.node(5, withLabel(`{"format":2,"cluster":"test","address":[]}`))
	w.node(6, withLabel(`{"format":1,"cluster":"test","id":"later","address":"`+w.refusingAddress()+`","new_field":true}`))
	lines := []string{"another cluster of actors\" member=n2", "member=n3 error=\"the label", "member=n4 error=\"the label", "member=n5 error=\"another version"}
	for _, line := range lines {
		w.await("the log has "+line, func() bool { return p.log.count(line) > 0 })
	}
	w.await("only n6 is added", func() bool { return p.MemberList.Length() == 2 && p.MemberList.ContainsMemberID("later") })
	if text := failure(w.prepare(w.node(7)).StartMember); !strings.Contains(text, "member n5 has another version of the module protoactor") {
		t.Errorf("a start beside a newer member: %q", text)
	}
	for _, line := range lines {
		if count := p.log.count(line); count != 1 {
			t.Errorf("the log has %s %d times", line, count)
		}
	}
}

func TestStartNamesItsProblem(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	w.members(1)
	ended, node := w.node(2), w.node(3)
	_ = ended.Close()
	onHost := w.node(4, func(cfg *hearsay.Config) { // alone, so that it sends nothing
		cfg.Transport, cfg.Seeds = udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}, nil
		cfg.Advertise = netip.MustParseAddrPort("192.0.2.7:7946")
	})
	advertise := func(address string) func(*cluster.Config) {
		return func(cfg *cluster.Config) {
			cfg.RemoteConfig = remote.Configure("127.0.0.1", 0, remote.WithAdvertisedHost(address))
		}
	}
	for want, p := range map[string]*process{
		"the provider has no node":                            w.prepare(nil),
		"the node is closed":                                  w.prepare(ended),
		"call StartClient":                                    w.prepare(w.node(5, asObserver)),
		"has no name":                                         w.prepare(node, func(cfg *cluster.Config) { cfg.Name = "" }),
		"missing port in address: write remote.With":          w.prepare(node, advertise("shop.example.com")),
		"cannot reach the actor system at [::]:8080":          w.prepare(node, advertise("[::]:8080")),
		`add remote.WithAdvertisedHost("192.0.2.7:`:           w.prepare(onHost),
		"other members cannot connect to the actor system at": w.prepare(node, advertise(w.refusingAddress())),
	} {
		if text := failure(p.StartMember); !strings.HasPrefix(text, "protoactor: ") || !strings.Contains(text, want) {
			t.Errorf("got %q, want %q", text, want)
		}
	}
	if self := node.Metadata().Own(); self.Labels[Label] != "" {
		t.Errorf("a start that has failed has published %s", self.Labels[Label])
	}
}

// The provider fails before it needs an actor system, so the test runs in virtual time.
func TestNodeThatCannotJoinIsNamed(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		node, begin := (&world{T: t, network: network}).node(2), time.Now()
		text := fmt.Sprint(New(node).StartMember(&cluster.Cluster{Config: &cluster.Config{Name: "test"}}))
		if !strings.Contains(text, "has not joined within 30s") || !strings.Contains(text, gossipAddress(1).String()) || time.Since(begin) != 30*time.Second {
			t.Errorf("got %q after %v", text, time.Since(begin))
		}
	})
}

// disthash compares the address of a member with that of the system.
func TestMemberHasTheAddressOfItsSystem(t *testing.T) {
	for _, address := range []string{"10.0.0.7:8080", "[2001:db8::7]:8080", "shop-1.shop:80"} {
		if got := (system.System{Address: address}).Member("x").Address(); got != address {
			t.Errorf("got %s, want %s", got, address)
		}
	}
}
