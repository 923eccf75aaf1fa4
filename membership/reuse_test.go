package membership

import "testing"

func TestQuietNodeKeepsNoBuffersOfItsJoin(t *testing.T) {
	for _, n := range formed(t, 1, 40, nil).nodes {
		kept := cap(n.sync.sumAnswer.Records) + cap(n.views.changed)
		for _, d := range n.outbox.drafts {
			kept += cap(d.records)
		}
		if kept > 0 {
			t.Errorf("%s has room for %d records", n.cfg.ID, kept)
		}
	}
}
