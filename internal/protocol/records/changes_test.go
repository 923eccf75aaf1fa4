package records

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// A reader of ChangedSince has the records of the table, at any reading speed.
func TestChangesMakeACopyEqual(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		table, reader := sampleTable(t, "a"), sampleTable(t, "z")
		version := uint64(0)
		for range rapid.IntRange(1, 30).Draw(rt, "steps") {
			mustMerge(t, table, 0, drawRecord("b", "c", "d", "e").Draw(rt, "record"))
			if !rapid.Bool().Draw(rt, "read") {
				continue
			}
			for e := range table.ChangedSince(version) {
				mustMerge(t, reader, 0, e.Record())
			}
			version = table.Version()
			if got, want := contents(reader), contents(table); !slices.Equal(got, want) {
				rt.Fatalf("reader has %v, want %v", got, want)
			}
		}
	})
}

func TestChangedSinceReturnsTheOldestChangeFirst(t *testing.T) {
	table := sampleTable(t, "a")
	beginSample(t, table, 1)
	for i, id := range []string{"b", "c", "d"} {
		mustMerge(t, table, 0, sampleRecord(id, byte(i)))
	}
	version := table.Version()
	mustMerge(t, table, 0, changed(sampleRecord("c", 1), func(r *hearsayv1.NodeRecord) { r.Version = 2 }))
	if err := table.Refute(0, 0); err != nil {
		t.Fatal(err)
	}
	mustMerge(t, table, 0, changed(sampleRecord("c", 1), func(r *hearsayv1.NodeRecord) { r.Version = 3 }))
	for _, test := range []struct {
		since uint64
		want  string
	}{
		{0, "[b d a c]"}, {version, "[a c]"}, {table.Version(), "[]"},
	} {
		ids := []string{}
		for e := range table.ChangedSince(test.since) {
			ids = append(ids, e.ID())
		}
		if got := fmt.Sprint(ids); got != test.want {
			t.Errorf("since %d: %v, want %v", test.since, got, test.want)
		}
	}
}
