package records

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

func TestTableKnowsHeardMembersThroughDeathsAndRestarts(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		table := newTable(TableConfig{Cluster: "test", Self: "self"}.withDefaults())
		heard, distrustFrom := make(map[string]bool), rapid.IntRange(0, 40).Draw(t, "distrust")
		for step := range 40 {
			rec := sampleRecord(rapid.StringMatching("[a-f]").Draw(t, "id"), 2)
			rec.Generation = uint64(NewGeneration(uint32(step+1), 1))
			rec.Verdict = hearsayv1.Verdict(rapid.IntRange(0, 1).Draw(t, "verdict"))
			e, _, err := table.Merge(0, &rec)
			if err != nil {
				t.Fatal(err)
			}
			if e != nil && e.Live() && rapid.Bool().Draw(t, "heard") {
				table.NoteHeard(e)
				heard[rec.ID] = true
			}
			if step == distrustFrom {
				table.BeginDistrust()
			}
			for e := range table.All() {
				isUntrusted := step >= distrustFrom && !heard[e.ID()]
				got := [3]bool{slices.Contains(table.Heard(), e), slices.Contains(table.Trusted(), e), slices.Contains(table.Untrusted(), e)}
				if want := [3]bool{e.Live() && heard[e.ID()], e.Live() && !isUntrusted, e.Live() && isUntrusted}; got != want {
					t.Fatalf("%s is heard, trusted, untrusted: %v, want %v", e.ID(), got, want)
				}
			}
		}
	})
}
