package placement_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

func TestInspectKeepsTwoGroupsApart(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		check(err)
		ctx, cancel := context.WithCancel(context.Background())
		var driver sync.WaitGroup
		driver.Go(func() { _ = memory.Drive(ctx, network, 10*time.Millisecond) })
		defer driver.Wait()
		defer cancel()
		start := func(config hearsay.Config) *hearsay.Node {
			config.Cluster, config.Transport = "test", memory.Config{Network: network}
			n, err := hearsay.Start(ctx, config)
			check(err)
			return n
		}
		// Each of the two founds a group. Only the younger one has a placement under its own name.
		older, younger := start(hearsay.Config{NodeID: "older"}), start(hearsay.Config{NodeID: "a-younger"})
		defer older.Close()
		defer younger.Close()
		for _, n := range []*hearsay.Node{older, younger} {
			group, err := quorum.Start(n, quorum.Config{Expect: 1, Dir: t.TempDir()})
			check(err)
			configs := []placement.Config{{Name: "both", Shards: 8, Quorum: group}, {Name: "plain", Shards: 8}}
			if n == younger {
				configs = append(configs, placement.Config{Name: "young", Shards: 8, Quorum: group})
			}
			for _, config := range configs {
				_, err := placement.Start(n, config)
				check(err)
			}
			time.Sleep(10 * time.Second)
		}
		check(younger.Join(ctx, older.LocalAddr().String()))
		observer := start(hearsay.Config{NodeID: "observer", Observer: true, Seeds: []string{older.LocalAddr().String()}})
		defer observer.Close()
		time.Sleep(10 * time.Second)

		for _, row := range []struct {
			node *hearsay.Node
			name string
			want []string
		}{
			{older, "both", []string{"older"}},
			{younger, "both", []string{"a-younger"}},
			{observer, "both", []string{"older"}},
			{older, "young", []string{"a-younger"}},
			{observer, "plain", []string{"a-younger", "older"}},
		} {
			tables, err := placement.Inspect(row.node)
			check(err)
			var got []string
			for _, m := range tables[row.name].Members() {
				got = append(got, m.ID)
			}
			if !slices.Equal(got, row.want) {
				t.Errorf("%s sees %v in %q, want %v", row.node.ID(), got, row.name, row.want)
			}
		}
	})
}
