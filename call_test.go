package hearsay_test

import (
	"log/slog"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// setLevelEverywhere has a timeout, so it runs in virtual time and not in ExampleMethod.
func TestSetLevelEverywhere(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var node *hearsay.Node
		var seeds []string
		levels := map[string]*slog.LevelVar{"n1": {}, "n2": {}}
		for _, id := range []string{"n1", "n2"} {
			var err error
			node, err = hearsay.Start(t.Context(), hearsay.Config{
				NodeID: id, Cluster: "test", Seeds: seeds, Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			seeds = []string{node.LocalAddr().String()}
			if err := handleSetLevel(node, levels[id]); err != nil {
				t.Fatal(err)
			}
		}
		if err := setLevelEverywhere(t.Context(), node, "debug"); err != nil {
			t.Error(err)
		}
		for id, level := range levels {
			if level.Level() != slog.LevelDebug {
				t.Errorf("%s has the old level", id)
			}
		}
	})
}
