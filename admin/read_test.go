package admin

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
)

func TestStateHasNoSecretOfAShardedService(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes, secret := cluster(t, "a", "b"), []byte("the salt")
		replica, err := hearsay.Attach(nodes[0], hearsayv1.NewPlacementStateReplica())
		if err != nil {
			t.Fatal(err)
		}
		if err := replica.SetPlacementsEntry("cache", &hearsayv1.PlacementSettings{Shards: 8, Annex: secret}); err != nil {
			t.Fatal(err)
		}
		if _, err := nodes[0].WaitConverged(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, node := range nodes {
			types, err := clientOf(t, node).StateOf(t.Context(), "a")
			at := slices.IndexFunc(types, func(s hearsay.EncodedState) bool { return s.TypeID == state.TypeID(replica.TypeName()) })
			if err != nil || at < 0 {
				t.Fatalf("%s shows %v, %v", node.ID(), types, err)
			}
			var shown hearsayv1.PlacementState
			if message := types[at].Message; bytes.Contains(message, secret) || shown.Unmarshal(message) != nil || shown.Placements["cache"].Shards != 8 {
				t.Errorf("%s shows %q, want the settings without the annex", node.ID(), message)
			}
		}
	})
}
