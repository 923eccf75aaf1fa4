package nodetest_test

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/transport"
)

// awaitState waits until isSo returns true for the metadata of a member. want describes
// this for the error.
func awaitState(t *testing.T, n *hearsay.Node, member, want string, isSo func(*hearsay.Metadata) bool) {
	t.Helper()
	for range n.Metadata().Changes(testenv.Context(t)) {
		if m, ok := n.Metadata().Of(member); ok && isSo(m) {
			return
		}
	}
	m, _ := n.Metadata().Of(member)
	t.Fatalf("%s does not see %s of %s, but %+v", n.ID(), want, member, m)
}

func testState(t *testing.T, open func(string) transport.Opener) {
	cfg := quick(hearsay.Config{
		NodeID: "a", Transport: open("a"), Roles: []string{"db"}, Labels: map[string]string{"shard": "7"}, AppVersion: "1.4",
	})
	a := start(t, cfg)
	seeds := []string{a.LocalAddr().String()}
	b := start(t, quick(hearsay.Config{NodeID: "b", Transport: open("b"), Seeds: seeds}))
	o := start(t, quick(hearsay.Config{NodeID: "o", Transport: open("o"), Seeds: seeds, Observer: true}))
	for _, n := range []*hearsay.Node{a, b, o} {
		awaitState(t, n, "a", "the configured metadata", func(m *hearsay.Metadata) bool {
			return len(m.Roles) == 1 && m.Roles[0] == "db" && m.Labels["shard"] == "7" && m.Version == "1.4"
		})
	}
	// The value needs a hundred datagrams.
	large := strings.Repeat("x", 100_000)
	if err := b.Metadata().SetLabelsEntry("large", large); err != nil {
		t.Fatal(err)
	}
	if err := b.Metadata().SetLabelsEntry("small", "1"); err != nil {
		t.Fatal(err)
	}
	if err := b.Metadata().RemoveLabelsEntry("large"); err != nil {
		t.Fatal(err)
	}
	if err := a.Metadata().SetLabelsEntry("large", large); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*hearsay.Node{a, o} {
		awaitState(t, n, "b", "the removal", func(m *hearsay.Metadata) bool {
			_, isThere := m.Labels["large"]
			return m.Labels["small"] == "1" && !isThere
		})
	}
	for _, n := range []*hearsay.Node{b, o} {
		awaitState(t, n, "a", "the large label", func(m *hearsay.Metadata) bool { return m.Labels["large"] == large })
	}
	if err := o.Metadata().SetLabelsEntry("mine", ""); !errors.Is(err, hearsay.ErrObserver) {
		t.Errorf("setter of an observer: %v", err)
	}
	if _, ok := o.Metadata().Of("o"); ok {
		t.Error("the observer has state")
	}
}

// awaitHealth waits for the event of a member's new health. It calls started after the
// first event.
func awaitHealth(t *testing.T, n *hearsay.Node, member string, want hearsay.Health, started func()) {
	for event := range n.Events(testenv.Context(t), 0) {
		if started != nil {
			started()
			started = nil
		}
		if e, ok := event.(hearsay.MemberHealthChanged); ok && e.Member.ID == member && e.Member.Health == want {
			return
		}
	}
	t.Errorf("%s: no event that %s is %v", n.ID(), member, want)
}

func testHealth(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	awaitAll(t, nodes...)
	received := make(chan struct{})
	subscribed := make(chan struct{})
	go func() {
		defer close(received)
		awaitHealth(t, nodes[2], "b", hearsay.HealthUnhealthy, func() { close(subscribed) })
	}()
	<-subscribed
	if err := nodes[1].SetHealth(hearsay.HealthUnhealthy); err != nil {
		t.Fatal(err)
	}
	<-received
	for _, n := range nodes {
		await(t, n, "the health of b", func(v *hearsay.View) bool {
			m, _ := v.Get("b")
			return m.Health == hearsay.HealthUnhealthy && m.Status == hearsay.StatusUp
		})
	}
	// The health is a field of the metadata.
	if m, _ := nodes[0].Metadata().Of("b"); m.Health != hearsayv1.NodeHealthUnhealthy {
		t.Errorf("the metadata is %+v", m)
	}
	if err := nodes[1].Metadata().SetHealth(hearsayv1.NodeHealthHealthy); err != nil {
		t.Fatal(err)
	}
	await(t, nodes[0], "the health of b", func(v *hearsay.View) bool {
		m, _ := v.Get("b")
		return m.Health == hearsay.HealthHealthy
	})
	awaitAll(t, nodes...)
	if err := nodes[1].Close(); err != nil {
		t.Fatal(err)
	}
	await(t, nodes[0], "that b is dead", hasStatus("b", hearsay.StatusDead))
	if m, _ := nodes[0].View().Get("b"); m.Health != hearsay.HealthUnreported {
		t.Errorf("the health of a dead member is %v", m.Health)
	}
	if err := nodes[1].SetHealth(hearsay.HealthHealthy); !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("SetHealth after the end: %v", err)
	}
}

func TestHealthIsLoggedOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		var j journal
		a := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), Logger: slog.New(slog.NewTextHandler(&j, nil))})
		b := start(t, hearsay.Config{NodeID: "b", Cluster: cluster, Transport: open("b"), Seeds: []string{a.LocalAddr().String()}})
		awaitAll(t, a, b)
		for _, health := range []hearsay.Health{hearsay.HealthDegraded, hearsay.HealthHealthy, 200} {
			for range 3 {
				if err := b.SetHealth(health); err != nil {
					t.Fatal(err)
				}
				after(time.Minute)
			}
		}
		lines := strings.Join(j.lines("health", "member=b"), "")
		for _, want := range []string{"level=WARN", "from=unreported to=degraded", "from=degraded to=healthy", "from=healthy to=unreported"} {
			if strings.Count(lines, want) != 1 {
				t.Errorf("want %q once in the log: %s", want, lines)
			}
		}
	})
}

func TestSettersRejectStateAboveTheBudget(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), StateBudget: 4096, TombstoneRetention: time.Minute})
		labels := n.Metadata()
		if err := labels.SetLabelsEntry("k", strings.Repeat("v", 3000)); err != nil {
			t.Fatal(err)
		}
		before := labels.Bytes()
		if before < 3000+state.SlotOverhead || before > 3020+state.SlotOverhead {
			t.Errorf("the size is %d bytes", before)
		}
		err := labels.SetLabelsEntry("l", strings.Repeat("v", 2000))
		over, is := errors.AsType[*state.BudgetError](err)
		if !is || over.Budget != 4096 || over.Bytes <= 4096 || labels.Bytes() != before {
			t.Errorf("above the budget: %v", err)
		}
		// A shorter value is always accepted, and leaves space for others.
		if err := labels.SetLabelsEntry("k", strings.Repeat("v", 100)); err != nil {
			t.Error(err)
		}
		if err := labels.SetLabelsEntry("l", strings.Repeat("v", 2000)); err != nil {
			t.Error(err)
		}
		if err := labels.RemoveLabelsEntry("l"); err != nil {
			t.Error(err)
		}
		// Tombstones count, but are collected early if other values need the space.
		for i := range 1000 {
			key := "key-" + strconv.Itoa(i)
			if err := errors.Join(labels.SetLabelsEntry(key, ""), labels.RemoveLabelsEntry(key)); err != nil {
				t.Fatalf("entry %d: %v", i, err)
			}
		}
	})
}

func TestChangesEndWithTheirContextAndWithTheNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), AppVersion: "1"})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var received []string
		for change := range n.Metadata().Changes(ctx) {
			received = append(received, change.Member+" "+change.Field.String()+" "+change.Value.Version)
			cancel()
		}
		if len(received) != 1 || received[0] != "a version 1" {
			t.Errorf("received %q", received)
		}
		ended := make(chan int)
		go func() {
			count := 0
			for range n.Metadata().Changes(t.Context()) {
				count++
			}
			ended <- count
		}()
		synctest.Wait()
		if err := n.Metadata().SetVersion("2"); err != nil {
			t.Fatal(err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		if count := <-ended; count != 2 {
			t.Errorf("%d changes before the end of the node, want 2", count)
		}
	})
}

func TestErrorsOfMetadataNameTheField(t *testing.T) {
	cfg := hearsay.Config{
		NodeID: "a", Cluster: cluster, Transport: unopened{t}, StateBudget: 1 << 10,
		Roles: []string{"\xff"}, Labels: map[string]string{strings.Repeat("k", 97): "v"}, AppVersion: strings.Repeat("\xff", 2),
		TombstoneRetention: time.Second,
	}
	message := cfg.Validate().Error()
	for _, want := range []string{"hearsay: Roles: ", "hearsay: Labels: ", "hearsay: AppVersion: ", "TombstoneRetention"} {
		if !strings.Contains(message, want) {
			t.Errorf("%q is not in\n%s", want, message)
		}
	}
	cfg = hearsay.Config{
		NodeID: "a", Cluster: cluster, Transport: unopened{t}, StateBudget: 1 << 10, Roles: []string{strings.Repeat("r", 2000)},
	}
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "StateBudget is 1024: Roles, Labels and AppVersion alone take 22") {
		t.Errorf("above the budget: %v", err)
	}
}

// largeReplica has more state than the budget allows.
type largeReplica struct{ closed bool }

func (*largeReplica) TypeName() string      { return "test.Heavy" }
func (*largeReplica) TypeID() uint32        { return 7 }
func (*largeReplica) Feed([]replica.Update) {}
func (r *largeReplica) Close()              { r.closed = true }

func (*largeReplica) Attach(replica.Host) ([]state.Change, error) {
	return []state.Change{{Slot: state.Slot{Type: 7, Field: 1}, Value: make([]byte, 5000)}}, nil
}

func TestReplicaAboveTheBudgetIsClosed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		n := start(t, hearsay.Config{NodeID: "a", Cluster: cluster, Transport: open("a"), StateBudget: 4096})
		r := new(largeReplica)
		if _, err := hearsay.Attach(n, r); !errors.Is(err, state.ErrBudget) || !r.closed {
			t.Errorf("closed: %v, error: %v", r.closed, err)
		}
	})
}

func TestStateOfReturnsEncodedMessages(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var nodes []*hearsay.Node
		for _, id := range []string{"a", "b"} {
			cfg := hearsay.Config{NodeID: id, Cluster: cluster, Transport: openUDP(t)(id),
				Roles: []string{"db", id}, Labels: map[string]string{"shard": "7", "rack": "1"}}
			if len(nodes) > 0 {
				cfg.Seeds = []string{nodes[0].LocalAddr().String()}
			}
			nodes = append(nodes, start(t, cfg))
		}
		if err := errors.Join(nodes[1].WaitJoined(t.Context()), nodes[1].SetHealth(hearsay.HealthDegraded)); err != nil {
			t.Fatal(err)
		}
		if err := nodes[1].Metadata().RemoveLabelsEntry("rack"); err != nil {
			t.Fatal(err)
		}
		if _, err := nodes[1].WaitConverged(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, node := range nodes {
			states, err := node.StateOf("b")
			if err != nil || len(states) != 1 || states[0].TypeID != state.TypeID("hearsay.v1.Metadata") || states[0].Slots != 3 {
				t.Fatalf("%s has %+v, %v", node.ID(), states, err)
			}
			var metadata hearsay.Metadata
			if err := metadata.Unmarshal(states[0].Message); err != nil || !metadata.Equal(nodes[1].Metadata().Own()) {
				t.Errorf("%s has %+v, %v", node.ID(), metadata, err)
			}
		}
		if states, err := nodes[0].StateOf("x"); states != nil || err != nil {
			t.Errorf("unknown member: %+v, %v", states, err)
		}
		_ = nodes[0].Close()
		if _, err := nodes[0].StateOf("a"); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("StateOf after the end: %v", err)
		}
	})
}
