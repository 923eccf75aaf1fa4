package compat

import (
	"fmt"
	"net/netip"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// TestReleasedHashes compares hashes with those of the released version. Nodes send hashes
// instead of IDs, types and tables, so all members must compute them alike.
func TestReleasedHashes(t *testing.T) {
	var members []hearsayv1.NodeRecord
	for i := range 3 {
		owner := hearsayv1.OwnerPart{
			Endpoints: []hearsayv1.Endpoint{{Transport: "udp", IP: []byte{10, 0, 0, byte(i)}, Port: 7946}},
			Status:    hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1, Zone: "eu-1",
			Services: []hearsayv1.Service{{Name: "http", Port: 8080}},
		}
		members = append(members, hearsayv1.NodeRecord{
			ID: fmt.Sprint("n", i), Generation: 1<<32 | 5, Incarnation: 2, Version: 3, Owner: owner.AppendTo(nil),
		})
	}
	snapshot, err := membership.NewSnapshot(clusterName, members)
	if err != nil {
		t.Fatal(err)
	}
	node, err := membership.New(membership.Config{
		ID: "n0", Cluster: clusterName,
		Endpoints: []membership.Endpoint{{Network: "udp", Address: netip.MustParseAddrPort("10.0.0.0:7946")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Import(0, snapshot); err != nil {
		t.Fatal(err)
	}
	for _, hash := range []struct {
		name        string
		now, before uint64
	}{
		{"node ID", wire.Key("n1"), 0x7d26e74cb88b6b67},
		{"type of state", uint64(state.TypeID("hearsay.v1.Metadata")), 0x29a0b78e},
		{"table of members", node.Table().Digest(), 0xc8546b91b9201f6c},
		{"view", node.View().Hash, 0x2b542516f4379afd},
	} {
		if hash.now != hash.before {
			t.Errorf("the hash of a %s is %#x, and was %#x", hash.name, hash.now, hash.before)
		}
	}
}
