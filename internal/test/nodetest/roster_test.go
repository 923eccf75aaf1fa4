package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/transport"
)

type rosterMember = hearsay.RosterMember[hearsay.Metadata]

// rosterOf returns the roster of a node over its metadata.
func rosterOf(ctx context.Context, t *testing.T, n *hearsay.Node) iter.Seq[[]rosterMember] {
	t.Helper()
	rosters, err := hearsay.Rosters(ctx, n, n.Metadata())
	if err != nil {
		t.Fatal(err)
	}
	return func(yield func([]rosterMember) bool) {
		for roster := range rosters {
			if !yield(slices.Collect(roster.Members())) {
				return
			}
		}
	}
}

func TestRosterFollowsMembersAndState(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b")
		b := nodes[1]
		steps := []struct {
			want   string
			change func() error // the next change
		}{
			{"a:available b:available", func() error { return b.Metadata().SetLabelsEntry("shard", "7") }},
			{"a:available b:available:7", func() error { return b.SetHealth(hearsay.HealthUnhealthy) }},
			{"a:available b:7", func() error { return b.SetHealth(hearsay.HealthDegraded) }},
			{"a:available b:available:7", b.Close},
			{"a:available", nil},
		}
		next := 0
		for members := range rosterOf(testenv.Context(t), t, nodes[0]) {
			var got []string
			for _, m := range members {
				text := m.ID
				if m.Available() {
					text += ":available"
				}
				if shard := m.State.Labels["shard"]; shard != "" {
					text += ":" + shard
				}
				got = append(got, text)
			}
			if strings.Join(got, " ") != steps[next].want {
				continue
			}
			if steps[next].change == nil {
				return
			}
			if err := steps[next].change(); err != nil {
				t.Fatal(err)
			}
			next++
		}
		t.Errorf("the roster never shows %s", steps[next].want)
	})
}

// Each life of a node publishes its number, which is the counter of its generation.
func TestRosterNeverCombinesGenerations(t *testing.T) {
	const lives = 20
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		a := startAll(t, open, "a")[0]
		begin := func(id string, life int) *hearsay.Node {
			return start(t, quick(hearsay.Config{
				NodeID: id, Transport: open(id), Seeds: []string{a.LocalAddr().String()}, Labels: map[string]string{"life": strconv.Itoa(life)},
			}))
		}
		var restarts sync.WaitGroup
		defer restarts.Wait()
		restarts.Go(func() {
			for life := 1; life <= lives; life++ {
				for _, id := range []string{"b", "c", "d"} {
					n := begin(id, life)
					if err := n.WaitJoined(t.Context()); err != nil {
						t.Error(err)
					}
					after(time.Duration(life) * 10 * time.Millisecond)
					if life < lives {
						_ = n.Close()
					}
				}
			}
		})
		withState := 0
		for members := range rosterOf(testenv.Context(t), t, a) {
			complete := 0
			for _, m := range members {
				life := m.State.Labels["life"]
				if life == "" {
					continue
				}
				withState++
				if life != fmt.Sprint(m.Generation.Counter()) {
					t.Fatalf("%s in generation %v has the state of life %s", m.ID, m.Generation, life)
				}
				if life == strconv.Itoa(lives) {
					complete++
				}
			}
			if complete == 3 {
				t.Logf("%d members with state", withState)
				return
			}
		}
		t.Error("the last state did not arrive")
	})
}

func TestRosterRefusesReplicaOfAnotherNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b")
		for name, r := range map[string]*hearsay.MetadataReplica{"another node": nodes[1].Metadata(), "no node": hearsayv1.NewMetadataReplica()} {
			if _, err := hearsay.Rosters(t.Context(), nodes[0], r); !errors.Is(err, hearsay.ErrNotOpen) {
				t.Errorf("with a replica of %s: %v", name, err)
			}
		}
		_ = nodes[0].Close()
		if _, err := hearsay.Rosters(t.Context(), nodes[0], nodes[0].Metadata()); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("after the end of the node: %v", err)
		}
	})
}

func TestRosterEndsWithItsContextAndWithTheNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := startAll(t, open, "a")[0]
		ctx, cancel := context.WithCancel(t.Context())
		canceled, closed := rosterOf(ctx, t, n), rosterOf(t.Context(), t, n)
		ended := make(chan string, 2)
		follow := func(name string, roster iter.Seq[[]rosterMember]) {
			for range roster {
			}
			ended <- name
		}
		go follow("canceled", canceled)
		go follow("closed", closed)
		synctest.Wait()
		cancel()
		if name := <-ended; name != "canceled" {
			t.Errorf("the %s loop ended first", name)
		}
		_ = n.Close()
		<-ended
	})
}

func TestServiceHasTheAddressOfItsNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		a := start(t, quick(hearsay.Config{
			NodeID: "a", Transport: open("a"), Services: map[string]string{"http": "[::]:8401", "grpc": "10.0.0.7:9090"},
		}))
		b := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: []string{a.LocalAddr().String()}}))
		if err := b.WaitJoined(t.Context()); err != nil {
			t.Fatal(err)
		}
		m, _ := b.View().Get("a")
		if got, ok := m.Service("http"); !ok || got != netip.AddrPortFrom(a.LocalAddr().Addr(), 8401) {
			t.Errorf("http is at %v, %v; the node is at %v", got, ok, a.LocalAddr())
		}
		if got, ok := m.Service("grpc"); !ok || got != netip.MustParseAddrPort("10.0.0.7:9090") {
			t.Errorf("grpc is at %v, %v", got, ok)
		}
		if got, ok := m.Service("https"); ok || got.IsValid() {
			t.Errorf("an unknown service is at %v", got)
		}
	})
}

func TestWaitMembersReturnsWithTheLastMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startAll(t, open, "a", "b")
		returned := make(chan error, 1)
		go func() { returned <- nodes[0].WaitMembers(t.Context(), 2, hearsay.Member.Available) }()
		if err := <-returned; err != nil {
			t.Fatal(err)
		}
		isHealthy := func(m hearsay.Member) bool { return m.Health == hearsay.HealthHealthy }
		go func() { returned <- nodes[0].WaitMembers(t.Context(), 1, isHealthy) }()
		after(time.Minute)
		select {
		case err := <-returned:
			t.Fatalf("WaitMembers returns %v before a member is healthy", err)
		default:
		}
		if err := nodes[1].SetHealth(hearsay.HealthHealthy); err != nil {
			t.Fatal(err)
		}
		before := time.Now()
		if err := <-returned; err != nil {
			t.Error(err)
		}
		if d := time.Since(before); d > time.Second {
			t.Errorf("WaitMembers returned %v after the change", d)
		}
	})
}

func TestWaitMembersEndsWithItsContextAndWithTheNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := startAll(t, open, "a", "b")[0]
		cause := errors.New("canceled by the test")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, cause)
		defer cancel()
		if err := n.WaitMembers(ctx, 3, nil); !errors.Is(err, cause) || !strings.Contains(err.Error(), "2 of 3 members") {
			t.Errorf("after the end of the context: %v", err)
		}
		returned := make(chan error, 1)
		go func() { returned <- n.WaitMembers(t.Context(), 3, nil) }()
		synctest.Wait()
		_ = n.Close()
		for _, err := range []error{<-returned, n.WaitMembers(t.Context(), 1, nil)} {
			if !errors.Is(err, hearsay.ErrClosed) {
				t.Errorf("after the end of the node: %v", err)
			}
		}
	})
}

// A load balancer can be an observer.
func TestObserverHasARosterOfAllMembers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		a := startAll(t, open, "a")[0]
		observer := start(t, quick(hearsay.Config{NodeID: "o", Transport: open("o"), Seeds: []string{a.LocalAddr().String()}, Observer: true}))
		if err := a.Metadata().SetRoles([]string{"web"}); err != nil {
			t.Fatal(err)
		}
		if err := observer.WaitMembers(testenv.Context(t), 1, hearsay.Member.Available); err != nil {
			t.Fatal(err)
		}
		for members := range rosterOf(testenv.Context(t), t, observer) {
			if len(members) == 1 && members[0].ID == "a" && len(members[0].State.Roles) == 1 {
				return
			}
		}
		t.Error("the observer never sees the role of a")
	})
}

// spyingReplica calls a function before it takes updates.
type spyingReplica struct {
	hearsay.Replica
	beforeFeed func([]replica.Update)
}

func (r spyingReplica) Feed(updates []replica.Update) {
	r.beforeFeed(updates)
	r.Replica.Feed(updates)
}

// A program that polls the view would otherwise read empty replicas, and conclude that nobody has a role or a shard.
func TestViewIsPendingUntilTheReplicasHaveItsMembers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		a := startAll(t, open, "a")[0]
		await(t, a, "a current view", func(v *hearsay.View) bool { return v.Freshness == hearsay.FreshnessCurrent })
		b := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: []string{a.LocalAddr().String()}}))
		seen := make(chan hearsay.Freshness, 1)
		_, err := b.AttachReplica(spyingReplica{hearsayv1.NewPlacementStateReplica(), func(updates []replica.Update) {
			if len(updates) > 0 && updates[0].Kind == replica.Alive && updates[0].Member == "a" {
				seen <- b.View().Freshness
			}
		}})
		if err != nil || b.Joined() {
			t.Fatalf("b has joined: %v, and attaches with %v", b.Joined(), err)
		}
		if got := <-seen; got != hearsay.FreshnessPending {
			t.Errorf("the view is %v before a replica shows its first member", got)
		}
	})
}
