package locktable

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

type holding struct{ session, token uint64 }

// holdings reads the locks from the sessions, and compares them with the rest of the table.
func holdings(t *testing.T, table *Table) map[lock]holding {
	all := map[lock]holding{}
	for _, s := range table.Sessions() {
		before := len(all)
		for _, g := range s.Grants {
			for _, slot := range g.Slots {
				if _, isHeld := all[lock{g.Name, slot}]; isHeld || table.Token(g.Name, slot) != g.Token || g.Width != table.sets[g.Name].width {
					t.Fatalf("slot %d of %+v contradicts the table", slot, g)
				}
				all[lock{g.Name, slot}] = holding{s.Key, g.Token}
			}
		}
		if s.Held != len(all)-before {
			t.Fatalf("the count of %+v is wrong", s)
		}
	}
	return all
}

func TestLocksMoveOnlyByReleaseOrExpiry(t *testing.T) {
	random, table, moves := rand.New(rand.NewPCG(testenv.Seed(1), 0)), New(), 0
	anyGrant := func() quorumv1.Grant {
		return quorumv1.Grant{
			Session: random.Uint64N(4), Name: fmt.Sprint(random.IntN(2)), Width: 3 + random.Uint32N(2),
			Slots: []uint32{random.Uint32N(5), random.Uint32N(5)}, Token: table.LastToken - random.Uint64N(6),
		}
	}
	for range 5000 {
		before, lastToken, release := holdings(t, table), table.LastToken, anyGrant()
		c := &quorumv1.Command{
			Phase: quorumv1.PhaseGranting, Floor: random.Uint64N(50), Expire: []uint64{random.Uint64N(40)},
			Open: []quorumv1.Session{{Key: random.Uint64N(4)}}, Release: []quorumv1.Grant{release}, Grant: []quorumv1.Grant{anyGrant(), anyGrant()},
		}
		twin, err := Restore(table.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		table.Apply(c)
		if twin.Apply(c); !bytes.Equal(twin.Snapshot(), table.Snapshot()) {
			t.Fatalf("a restored table differs after %+v", c)
		}
		after := holdings(t, table)
		for l, h := range before {
			isReleased := h == holding{release.Session, release.Token} && l.name == release.Name && slices.Contains(release.Slots, l.slot)
			if isFreed := isReleased || h.session == c.Expire[0]; isFreed == (after[l] == h) {
				t.Fatalf("%+v has turned %v of %v into %v", c, h, l, after[l])
			}
		}
		for l, h := range after {
			if h == before[l] {
				continue
			}
			if moves++; h.token <= max(lastToken, c.Floor) {
				t.Fatalf("%v has the old token %d", l, h.token)
			}
		}
	}
	if moves < 500 {
		t.Errorf("only %d locks have moved", moves)
	}
}

func TestHandoverTakesOneCommand(t *testing.T) {
	table, want := New(), quorumv1.Want{Name: "a", Width: 2, Slots: []byte{0b11}}
	plan := NewPlan(table)
	plan.Command = quorumv1.Command{Phase: quorumv1.PhaseGranting, Open: []quorumv1.Session{{Key: 1}, {Key: 2}}}
	plan.Grant(1, want)
	plan.Grant(2, want)
	table.Apply(&plan.Command)
	plan = NewPlan(table)
	plan.Release(quorumv1.Grant{Session: 1, Name: "a", Slots: []uint32{1}, Token: 3})
	plan.Grant(2, quorumv1.Want{Name: "a", Width: 3, Slots: []byte{0b111}})
	plan.Grant(2, want)
	table.Apply(&plan.Command)
	if got := holdings(t, table); !maps.Equal(got, map[lock]holding{{"a", 0}: {1, 3}, {"a", 1}: {2, 4}}) {
		t.Errorf("got %v", got)
	}
}
