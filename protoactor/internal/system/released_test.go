package system

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// TestReleasedLabel fails if members of a release would misread the actor system of today's, or the reverse.
func TestReleasedLabel(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: "n1", Cluster: "test", Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		if err := Publish(node, System{Cluster: "actors", ID: "s1", Address: "[::1]:8080", Kinds: []string{"b", "a"}}); err != nil {
			t.Fatal(err)
		}
		names := compat.Names{"method " + connect.Name(): fmt.Sprintf("%T", connect)}
		var fields map[string]json.RawMessage
		if err := json.Unmarshal([]byte(node.Metadata().Own().Labels[Label]), &fields); err != nil {
			t.Fatal(err)
		}
		for name, value := range fields {
			names["label "+Label+"."+name] = string(value)
		}
		compat.Check(t, names)
	})
}
