package placement_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

func startGroup(t testing.TB, node hearsay.AnyNode, expect int) *quorum.Group {
	t.Helper()
	group, err := quorum.Start(node, quorum.Config{Expect: expect})
	if err != nil {
		t.Fatal(err)
	}
	return group
}

func TestQuorumSettingsAreChecked(t *testing.T) {
	withMembers(t, "a", func(t *testing.T, members []member) {
		node := members[0].Node
		group := startGroup(t, node, 1)
		for _, c := range []struct {
			config placement.Config
			want   string
		}{
			{placement.Config{Shards: 1, Quorum: (*quorum.Group)(nil)}, "Quorum is a nil or empty *quorum.Group"},
			{placement.Config{Shards: 1, Quorum: &quorum.Group{}}, "Quorum is a nil or empty *quorum.Group"},
			{placement.Config{Shards: locks.MaxSlots + 1, Quorum: group}, "use 1 to 262144"},
		} {
			if _, err := placement.Start(node, c.config); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		}
		config := placement.Config{Shards: 1, Quorum: group}
		members[0].open(t, config)
		if _, err := placement.Start(node, config); !errors.Is(err, placement.ErrOpen) {
			t.Errorf("a second placement: %v", err)
		}
	})
}

func TestQuorumHoldsFromStartToClose(t *testing.T) {
	withMembers(t, "a b c", func(t *testing.T, members []member) {
		config := placement.Config{Shards: 1, Quorum: startGroup(t, members[0].Node, 3)}
		shards := members[0].open(t, config)
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		if err := shards.WaitSettled(ctx); err == nil || !strings.Contains(err.Error(), "no session") || shards.Owner(nil) != "" {
			t.Fatalf("without a session, the owner is %q, and WaitSettled returns %v", shards.Owner(nil), err)
		}
		if got := shards.Explain(); !strings.Contains(got, "waits for 3 candidates") {
			t.Errorf("the explanation is %q", got)
		}
		startGroup(t, members[1].Node, 3)
		startGroup(t, members[2].Node, 3)
		time.Sleep(repairLimit)
		first := shards.Fence(0)
		if first == 0 || shards.WaitSettled(t.Context()) != nil {
			t.Fatalf("the first call finds no lease: %s", shards.Explain())
		}
		if shards.Close(); shards.HoldsShard(0) {
			t.Error("a closed placement holds")
		}
		shards = members[0].open(t, config)
		time.Sleep(time.Second)
		if second := shards.Fence(0); second <= first {
			t.Errorf("after opening it again, the token is %d, and was %d", second, first)
		}
	})
}

func TestQuorumHoldsWithoutAllocation(t *testing.T) {
	w := newWorld(t, worldOptions{Options: sim.Options{Nodes: 1, Seed: testenv.Seed(1)}})
	shards, key := w.shards[w.holder(0)], "a string of more than thirty-two bytes"
	if allocations := testing.AllocsPerRun(100, func() { shards.Holds([]byte(key)) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

// A program may keep its parts in one struct, and pass that as its quorum.
var _ placement.Quorum = struct {
	*quorum.Group
	*placement.Shards
}{}
