package cluster_test

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/transport/memory"

	everythingv1 "golden.test/everything/v1"
	"golden.test/seed"
)

// These tests run generated replicas in clusters on a simulated network.

func newNetwork(t *testing.T) *memory.Network {
	t.Helper()
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: seed.Shifted(t, 1), Link: memory.Link{Latency: time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	go memory.Drive(t.Context(), network, time.Millisecond)
	return network
}

// startNodes starts a node for each ID. The first node is the seed of the others.
func startNodes(t *testing.T, network *memory.Network, ids ...string) []*hearsay.Node {
	t.Helper()
	var nodes []*hearsay.Node
	var seeds []string
	for i, id := range ids {
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: id, Cluster: "state", Seeds: seeds, Transport: memory.Config{Network: network}, Seed: [2]uint64{uint64(i), seed.Shifted(t, 7)},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { node.Close() })
		nodes = append(nodes, node)
		seeds = []string{nodes[0].LocalAddr().String()}
	}
	for _, node := range nodes {
		if err := node.WaitJoined(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}

func open(t *testing.T, node *hearsay.Node) *everythingv1.StateReplica {
	t.Helper()
	r, err := hearsay.Attach(node, everythingv1.NewStateReplica())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// await returns the first change that matches. It waits for at most 10 minutes of
// virtual time.
func await(t *testing.T, r *everythingv1.StateReplica, matches func(everythingv1.StateChange) bool) everythingv1.StateChange {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	for change := range r.Changes(ctx) {
		if matches(change) {
			return change
		}
	}
	t.Fatal("no such change")
	return everythingv1.StateChange{}
}

func TestWritesAreSeenByOtherMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// n2 and n4 have no replica of the type, and relay it.
		nodes := startNodes(t, newNetwork(t), "n1", "n2", "n3", "n4")
		preset := everythingv1.NewStateReplica()
		if err := preset.SetName("before"); err != nil {
			t.Fatal(err)
		}
		first, err := hearsay.Attach(nodes[0], preset)
		if err != nil {
			t.Fatal(err)
		}
		third := open(t, nodes[2])
		if _, err := hearsay.Attach(nodes[2], everythingv1.NewStateReplica()); !errors.Is(err, hearsay.ErrOpen) {
			t.Errorf("opened twice: %v", err)
		}
		await(t, third, func(c everythingv1.StateChange) bool { return c.Member == "n1" && c.Value.Name == "before" })
		if err := first.SetLabelsEntry("shard", "7"); err != nil {
			t.Fatal(err)
		}
		if got := first.Own(); got.Labels["shard"] != "7" || got.Name != "before" {
			t.Errorf("the writer reads %+v", got)
		}
		await(t, third, func(c everythingv1.StateChange) bool {
			return c.Field == everythingv1.StateFieldLabels && c.Value.Labels["shard"] == "7"
		})
		if err := first.RemoveLabelsEntry("shard"); err != nil {
			t.Fatal(err)
		}
		c := await(t, third, func(c everythingv1.StateChange) bool { return c.Field == everythingv1.StateFieldLabels && c.Deleted })
		if _, named := c.Value.Labels["shard"]; !named {
			t.Errorf("the change does not name the removed entry: %+v", c.Value)
		}
		if err := errors.Join(first.SetText("one"), first.SetCount(2)); err != nil {
			t.Fatal(err)
		}
		c = await(t, third, func(c everythingv1.StateChange) bool { return c.Field == everythingv1.StateFieldCount })
		if got, _ := third.Of("n1"); c.Value.GetCount() != 2 || got.GetCount() != 2 {
			t.Errorf("the oneof is read as %+v", got)
		}
		if err := third.Update(func(s *everythingv1.State) { s.Number, s.Tags = -4, []string{"a", "b"} }); err != nil {
			t.Fatal(err)
		}
		await(t, first, func(c everythingv1.StateChange) bool { return c.Member == "n3" && len(c.Value.Tags) == 2 })
		// A replica that is opened later also receives the earlier writes.
		await(t, open(t, nodes[1]), func(c everythingv1.StateChange) bool { return c.Member == "n3" && c.Value.Number == -4 })
	})
}

// TestStateIsRelayedByNodesWithoutItsType cuts the link between the two members
// that have the type. The node between them does not have it.
func TestStateIsRelayedByNodesWithoutItsType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork(t)
		nodes := startNodes(t, network, "relay", "left", "right")
		left, right := nodes[1].LocalAddr(), nodes[2].LocalAddr()
		network.Cut(left, right)
		network.Cut(right, left)
		observer, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: "observer", Cluster: "state", Transport: memory.Config{Network: network}, Observer: true,
			Seeds: []string{nodes[0].LocalAddr().String()}, Seed: [2]uint64{9, seed.Shifted(t, 9)},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer observer.Close()
		write := func(node *hearsay.Node) *everythingv1.StateReplica {
			r := open(t, node)
			err := r.Update(func(s *everythingv1.State) {
				s.Name, s.Blob = node.ID(), make([]byte, 50_000)
				s.Labels = map[string]string{"of": node.ID()}
			})
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		ofLeft, ofRight, ofObserver := write(nodes[1]), write(nodes[2]), open(t, observer)
		for _, read := range []struct {
			replica *everythingv1.StateReplica
			member  string
		}{{ofLeft, "right"}, {ofRight, "left"}, {ofObserver, "left"}, {ofObserver, "right"}} {
			await(t, read.replica, func(everythingv1.StateChange) bool {
				s, ok := read.replica.Of(read.member)
				return ok && s.Name == read.member && len(s.Blob) == 50_000 && s.Labels["of"] == read.member
			})
		}
		if err := ofObserver.SetName("x"); !errors.Is(err, hearsay.ErrObserver) {
			t.Errorf("a write of an observer: %v", err)
		}
		for _, node := range nodes {
			if node.View().Len() != 3 {
				t.Errorf("%s sees\n%v", node.ID(), node.View())
			}
		}
	})
}

func TestHiddenFieldsDisappearWhenTheirMemberDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := startNodes(t, newNetwork(t), "n1", "n2", "n3")
		first, third := open(t, nodes[0]), open(t, nodes[2])
		if err := third.Update(func(s *everythingv1.State) { s.Blob, s.Name = []byte("hidden"), "kept" }); err != nil {
			t.Fatal(err)
		}
		await(t, first, func(c everythingv1.StateChange) bool { return string(c.Value.Blob) == "hidden" })
		nodes[2].Close()
		await(t, first, func(c everythingv1.StateChange) bool { return c.Field == everythingv1.StateFieldBlob && c.Deleted })
		if got, ok := first.Of("n3"); !ok || got.Name != "kept" || len(got.Blob) > 0 {
			t.Errorf("the state of the dead member is read as %+v", got)
		}
		if err := third.SetName("x"); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("a write after Close: %v", err)
		}
		for range third.Changes(t.Context()) { // ends because the node is closed
		}
	})
}

func TestDroppedFieldsReturnWithTheirMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork(t)
		nodes := startNodes(t, network, "n1", "n2", "n3")
		first, third := open(t, nodes[0]), open(t, nodes[2])
		written := &everythingv1.State{Name: "kept", Blob: []byte("hidden"), Flag: true}
		if err := third.Set(written); err != nil {
			t.Fatal(err)
		}
		awaitState := func(want *everythingv1.State) {
			t.Helper()
			await(t, first, func(everythingv1.StateChange) bool {
				got, ok := first.Of("n3")
				return ok && got.Equal(want)
			})
		}
		awaitState(written)
		network.Partition([]netip.AddrPort{nodes[2].LocalAddr()}, []netip.AddrPort{nodes[0].LocalAddr(), nodes[1].LocalAddr()})
		awaitState(&everythingv1.State{Name: "kept", Flag: true})
		awaitState(&everythingv1.State{Name: "kept"})
		network.Heal()
		awaitState(written)
	})
}

func TestSettersRefuseValuesBeyondTheirLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, startNodes(t, newNetwork(t), "n1")[0])
		if err := r.SetName(strings.Repeat("x", 5000)); !errors.Is(err, state.ErrFieldTooLarge) {
			t.Errorf("a name longer than max_bytes: %v", err)
		}
		if err := r.SetName("\xff"); !errors.Is(err, replica.ErrInvalid) {
			t.Errorf("a name that is not UTF-8: %v", err)
		}
		if err := r.SetBlob(make([]byte, 5<<20)); !errors.Is(err, state.ErrBudget) {
			t.Errorf("more state than the budget: %v", err)
		}
		if err := r.SetLabelsEntry(strings.Repeat("k", 200), ""); !errors.Is(err, state.ErrFieldTooLarge) {
			t.Errorf("a long key: %v", err)
		}
		if got := r.Own(); !got.Equal(&everythingv1.State{}) {
			t.Errorf("a refused write changed the state to %+v", got)
		}
	})
}
