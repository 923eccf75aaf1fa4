package nodetest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport"
)

func TestKilledMemberIsUnavailableInRostersBeforeItIsDead(t *testing.T) {
	for _, size := range []struct{ all, killed int }{{5, 1}, {5, 3}, {3, 2}} {
		for _, role := range []string{"member", "observer"} {
			t.Run(fmt.Sprintf("%d of %d, %s", size.killed, size.all, role), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
					nodes := startQuiet(t, open, size.all, nil)
					client, killed := nodes[size.all-1], nodes[:size.killed]
					if role == "observer" {
						seeds := []string{nodes[0].LocalAddr().String()}
						client = start(t, hearsay.Config{NodeID: "o", Cluster: cluster, Transport: open("o"), Observer: true, Seeds: seeds})
						after(20 * time.Second)
					}
					for _, n := range killed {
						_ = n.Close()
					}
					killedAt := time.Now()
					awaitUnavailableInRoster(t, client, killed)
					t.Log("unavailable after", time.Since(killedAt))
				})
			})
		}
	}
}

// awaitUnavailableInRoster fails unless a roster of the client has some members as live, but not as available.
func awaitUnavailableInRoster(t *testing.T, client *hearsay.Node, members []*hearsay.Node) {
	t.Helper()
	rosters, err := hearsay.Rosters(testenv.Context(t), client, client.Metadata())
	if err != nil {
		t.Fatal(err)
	}
	members = slices.Clone(members)
	for roster := range rosters {
		members = slices.DeleteFunc(members, func(n *hearsay.Node) bool {
			m, isLive := roster.Get(n.ID())
			if !isLive {
				t.Fatalf("%s was available until its verdict", n.ID())
			}
			return !m.Available()
		})
		if len(members) == 0 {
			return
		}
	}
	t.Fatalf("%s stays available:\n%s", members[0].ID(), dump(client.View()))
}

func TestEventStreamReportsAClosedPortBeforeTheDeath(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startQuiet(t, open, 5, nil)
		time.AfterFunc(time.Second, func() { _ = nodes[1].Close() })
		var got []string
		for event := range changes.Events(testenv.Context(t), nodes[0], 0, true) {
			if c, ok := event.(changes.Change); ok {
				if got = append(got, fmt.Sprint(c.Kinds, c.Member.Unreachable)); c.Has(changes.Died) {
					break
				}
			}
		}
		if want := []string{"[status] true", "[died] false"}; !slices.Equal(got, want) {
			t.Errorf("the changes are %q, want %q", got, want)
		}
	})
}

func TestKilledMemberKeepsItsShardsUntilItIsDead(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		nodes := startQuiet(t, open, 5, nil)
		var shards *placement.Shards // of the last node
		for _, n := range nodes {
			var err error
			if shards, err = placement.Start(n, placement.Config{Shards: 64, Copies: 2}); err != nil {
				t.Fatal(err)
			}
		}
		after(10 * time.Second)
		epoch := shards.Epoch()
		_ = nodes[0].Close()
		awaitUnavailableInRoster(t, nodes[4], nodes[:1])
		if after(time.Second); shards.Epoch() != epoch {
			t.Error("the owners have changed before the verdict")
		}
		awaitStatus(t, nodes[4], "n0", hearsay.StatusDead)
		if after(time.Second); shards.Epoch() == epoch {
			t.Error("the owners have not changed after the verdict")
		}
	})
}
