package sim_test

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	densev1 "github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/dense"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestDenseStateReachesAllMembers(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	cells := make([]wire.Value, 1000)
	before := densev1.NewSheetReplica()
	if err := before.SetCells(cells); err != nil {
		t.Fatal(err)
	}
	if _, err := hearsay.Attach(c.Node("n0"), before); err != nil {
		t.Fatal(err)
	}
	after, err := hearsay.Attach(c.Node("n1"), densev1.NewSheetReplica())
	if err != nil {
		t.Fatal(err)
	}
	if err := after.SetCells(cells); err != nil {
		t.Fatal(err)
	}
	has := func(r *densev1.SheetReplica, id string) bool {
		s, ok := r.Of(id)
		return ok && len(s.Cells) == len(cells)
	}
	until(t, c, func() bool { return has(after, "n0") && has(before, "n1") }, 10*time.Second)
}
