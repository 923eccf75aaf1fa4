package status

import (
	"errors"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
)

func TestReadinessFollowsTheFreshness(t *testing.T) {
	pending, stale := &hearsay.View{Freshness: hearsay.FreshnessPending}, &hearsay.View{Freshness: hearsay.FreshnessStale}
	lacking := []hearsay.Finding{{Kind: "view_not_current", Problem: "misses b"}}
	for _, test := range []struct {
		name     string
		snapshot snapshot
		want     string
	}{
		{"not joined", snapshot{view: pending}, "no seed has answered yet"},
		{"a problem with the seeds", snapshot{view: pending, seedError: errors.New("no route")}, "has not joined its cluster: no route"},
		{"the loop hangs", snapshot{view: &hearsay.View{}, joined: true}, "loop does not answer"},
		{"catching up", snapshot{view: pending, joined: true}, "does not know its cluster yet"},
		{"members are missing", snapshot{view: pending, joined: true, findings: lacking}, "misses b"},
		{"current", snapshot{view: &hearsay.View{}, joined: true, agreement: &hearsay.Agreement{}}, ""},
		{"first asked while stale", snapshot{view: stale, joined: true, agreement: &hearsay.Agreement{}}, ""},
	} {
		got := ""
		if err := whyNotReady(&test.snapshot); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}
