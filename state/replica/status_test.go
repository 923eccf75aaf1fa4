package replica

import "testing"

func TestStatusTableHoldsEachMemberOnce(t *testing.T) {
	type step struct {
		status          UpdateKind
		hasState        bool
		listed, indexed int
	}
	steps := []step{
		{Alive, false, 3, 0}, {Alive, true, 2, 1}, {Died, false, 2, 1}, {Died, true, 2, 1}, {Hidden, false, 2, 0}, {Hidden, true, 2, 0},
	}
	for _, first := range steps {
		for _, second := range steps {
			var table statusTable
			table.set("c", Alive, false)
			table.set("b", first.status, first.hasState)
			table.set("a", Alive, false)
			table.set("b", second.status, second.hasState)
			isRight := table.get("a") == Alive && table.get("b") == second.status && table.get("c") == Alive
			if !isRight || len(table.listed) != second.listed || len(table.indexed) != second.indexed {
				t.Errorf("after %+v and %+v, the table is %+v", first, second, table)
			}
		}
	}
}
