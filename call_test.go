package hearsay_test

import (
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// forgetEverywhere has a timeout, so it runs in virtual time and not in ExampleMethod.
func TestForgetEverywhere(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var node *hearsay.Node
		var seeds []string
		caches := map[string]*sync.Map{"n1": {}, "n2": {}}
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
			caches[id].Store("ada", true)
			if err := handleForget(node, caches[id]); err != nil {
				t.Fatal(err)
			}
		}
		if err := forgetEverywhere(t.Context(), node, "ada"); err != nil {
			t.Error(err)
		}
		for id, cache := range caches {
			if _, isCached := cache.Load("ada"); isCached {
				t.Errorf("%s has not forgotten the user", id)
			}
		}
	})
}
