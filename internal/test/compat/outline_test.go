//go:build unix

package compat

import (
	"github.com/hearsay-gossip/hearsay"
	densev1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/dense/gen/dense/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// testOutline lets code of the first generator publish an outline. A released member reads the state as before, and
// stores the outline for others: without it, the digests would differ.
func testOutline(c *cluster, released, today version) {
	t := c.t
	seed := c.start("n1", today, today, anyPort).bound(c.network)
	writer := c.startNode("n2", seed)
	sheets, err := hearsay.Attach(writer, densev1.NewSheetReplica())
	must(t, err)
	must(t, sheets.SetTitle("first"))
	if writes := sheets.Version() - writer.Metadata().Version(); writes != 2 {
		t.Fatalf("the node has made %d writes, want the outline and the title", writes)
	}

	released.start(t, "n3", "dense", append([]string{c.file()}, settingsOf("n3", "seeds="+seed)...)...)
	testenv.Eventually(t, "n3 reads the sheet", func() bool {
		m, ok := writer.Metadata().Of("n3")
		return ok && m.Labels["n2"] == "first 0"
	})
	_, err = writer.WaitConverged(testenv.Context(t))
	must(t, err)
	if listed, err := writer.StateOf("n2"); err != nil || len(listed) != 1 {
		t.Errorf("StateOf returns %v and %v, want only the sheet", listed, err)
	}
}
