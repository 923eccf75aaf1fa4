package journal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestEachReaderGetsAllChangesOrKnowsThatItHasNot(t *testing.T) {
	const members = 200
	random := rand.New(rand.NewPCG(testenv.Seed(1), 1))
	j := &Journal{}
	Note(j, "first")
	var readers [3]struct {
		position uint64
		missed   []string
	}
	for range 2000 {
		for range 1 << random.IntN(7) {
			id := fmt.Sprint(random.IntN(1 + random.IntN(members)))
			Note(j, id)
			for i := range readers {
				readers[i].missed = append(readers[i].missed, id)
			}
		}
		r := &readers[random.IntN(len(readers))]
		isNew := r.position == 0
		ids, ok := Read(j, &r.position, members, nil)
		switch {
		case ok && (isNew || !slices.Equal(slices.Compact(ids), slices.Compact(r.missed))):
			t.Fatalf("got %v, want %v", ids, r.missed)
		case !ok && !isNew && len(r.missed) <= members/4:
			t.Fatalf("the journal lacks the last %d changes", len(r.missed))
		case len(j.ids) > members/2:
			t.Fatalf("the journal has %d entries", len(j.ids))
		}
		r.missed = nil
	}
}

func TestMemberThatChangesAgainIsListedOnceForEachLook(t *testing.T) {
	j, position := &Journal{}, uint64(0)
	if Note(j, "a"); j.ids != nil {
		t.Error("a journal without readers takes memory")
	}
	Read(j, &position, 1, nil)
	for range 3 {
		for range 1000 {
			Note(j, "a")
		}
		if ids, ok := Read(j, &position, 1, nil); !ok || len(ids) != 1 {
			t.Errorf("got %v, %v", ids, ok)
		}
	}
}
