//go:build unix

package compat

import (
	"errors"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	densev1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/dense/gen/dense/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/wire"
)

// testDenseState lets a node of today write values that members of each version read, which run testdata/dense.
func testDenseState(c *cluster, released, today version) {
	t := c.t
	seed := c.start("n1", today, today, anyPort).bound(c.network)
	writer := c.startNode("n2", seed)
	sheets, err := hearsay.Attach(writer, densev1.NewSheetReplica())
	must(t, err)
	start := func(v version, id string) *child {
		return v.start(t, id, "dense", append([]string{c.file()}, settingsOf(id, "seeds="+seed)...)...)
	}
	write := func(title string, cells int) error {
		return sheets.Set(&densev1.Sheet{Title: title, Cells: make([]wire.Value, cells)})
	}
	wantRead := func(id, want string) {
		t.Helper()
		testenv.Eventually(t, id+" reads "+want, func() bool {
			m, ok := writer.Metadata().Of(id)
			return ok && m.Labels["n2"] == want
		})
	}
	const mostCells = 62 // that the default limits allow

	must(t, write("first", 1))
	old := start(released, "n3")
	wantRead("n3", "first 1")
	must(t, write("plain", mostCells))
	wantRead("n3", "plain 62")
	if err := write("dense", mostCells+1); !errors.Is(err, replica.ErrInvalid) || !strings.Contains(err.Error(), `member "n3"`) {
		t.Fatalf("with a released member, the setter returns %v", err)
	}

	old.terminate()
	old.checkExit()
	start(today, "n3")
	testenv.Eventually(t, "the setter accepts the value", func() bool { return write("dense", mostCells+1) == nil })
	wantRead("n3", "dense 63")

	start(released, "n4") // it lacks only the dense field
	wantRead("n4", "dense 0")
}
