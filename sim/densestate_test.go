package sim_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	densev1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/dense/gen/dense/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/wire"
)

// A record of the largest size has no room for features, so its node looks like one of a released version.
func TestDenseStateWaitsForAllMembers(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: func(i int) hearsay.Config {
		if i < 2 {
			return hearsay.Config{}
		}
		return hearsay.Config{Zone: strings.Repeat("z", 44), Services: map[string]string{strings.Repeat("a", 64): "1", strings.Repeat("b", 64): "1"}}
	}})
	until(t, c, func() bool { return c.Node("n0").View().Len() == 3 && c.Agreed() }, 10*time.Second)
	cells := make([]wire.Value, 1000)
	wantRefusal := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, replica.ErrInvalid) || !strings.Contains(err.Error(), `member "n2"`) {
			t.Fatalf("%s returns %v", what, err)
		}
	}
	attach := func(id string, cells []wire.Value) (*densev1.SheetReplica, error) {
		r := densev1.NewSheetReplica()
		if err := r.SetCells(cells); err != nil {
			t.Fatal(err)
		}
		return hearsay.Attach(c.Node(id), r)
	}
	_, err := attach("n0", cells)
	wantRefusal("Attach", err)
	writer, err := attach("n0", cells[:10])
	if err != nil {
		t.Fatal(err)
	}
	wantRefusal("SetCells", writer.SetCells(cells))
	wantRefusal("SetRowsEntry", writer.SetRowsEntry("a", &wire.ListValue{Values: cells}))
	wantRefusal("Update", writer.Update(func(s *densev1.Sheet) { s.Title, s.Cells = "new", cells }))
	if own := writer.Own(); own.Title != "" || len(own.Cells) != 10 || len(own.Rows) > 0 {
		t.Fatal("a refused write has changed the state")
	}

	c.Node("n2").Crash()
	until(t, c, func() bool { return c.Node("n0").View().Len() == 2 && c.Agreed() }, time.Minute)
	if err := writer.SetCells(cells); err != nil {
		t.Fatal(err)
	}
	reader, err := attach("n1", cells)
	if err != nil {
		t.Fatal(err)
	}
	has := func(r *densev1.SheetReplica, id string) bool {
		s, ok := r.Of(id)
		return ok && len(s.Cells) == len(cells)
	}
	until(t, c, func() bool { return has(reader, "n0") && has(writer, "n1") }, 10*time.Second)
}

func TestNodesThatStartConvergedTakeDenseState(t *testing.T) {
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Converged: true})
	r, err := hearsay.Attach(c.Node("n0"), densev1.NewSheetReplica())
	if err != nil {
		t.Fatal(err)
	}
	if err := r.SetCells(make([]wire.Value, 1000)); err != nil {
		t.Error(err)
	}
}
