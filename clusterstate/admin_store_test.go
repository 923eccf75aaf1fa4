package clusterstate_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Two clusters with the same seed get the same writes, one through generated handles and one as JSON.
func TestSimulatedJSONWritesTheEntriesOfGeneratedHandles(t *testing.T) {
	newStore := func() *clusterstate.Store {
		c := simulateControls(t, testenv.Seed(1), 1, clusterstate.Config{})
		return c.stores[c.Nodes()[0]]
	}
	generated, described := newStore(), newStore()
	control, reader := after.NewControlState(generated), after.NewControlState(described)
	service := typedstate.NewService(typedstate.StoreOf(described))
	year := func(n int) time.Time { return time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC) }
	ban := func(n int) string { return fmt.Sprintf(`{"until":"%d-01-01T00:00:00Z","reasons":["a"]}`, n) }

	// same makes a write that the generated handle has just made. An outcome of "" stands for an error.
	same := func(generatedErr error, field, key string, change any, want fieldstore.Outcome) {
		t.Helper()
		w := typedstate.Write{Target: typedstate.Target{Field: "Control." + field, IsLocal: true}, Remove: change == nil}
		if key != "-" {
			w.Key = &key
		}
		switch change := change.(type) {
		case string:
			w.Set = []byte(change)
		case int:
			w.Add = new(int64(change))
		}
		result, err := service.Write(t.Context(), w)
		if result.Outcome != want || (err == nil) != (generatedErr == nil) || errors.Is(err, clusterstate.ErrTooLarge) != errors.Is(generatedErr, clusterstate.ErrTooLarge) {
			t.Fatalf("got %q and %v, want %q and %v", result.Outcome, err, want, generatedErr)
		}
		if got, want := slices.Collect(described.Export()), slices.Collect(generated.Export()); !reflect.DeepEqual(got, want) {
			t.Fatalf("the entries are\n%v, want\n%v", got, want)
		}
		if e, err := service.Get(t.Context(), typedstate.Query{Target: w.Target}); want == fieldstore.Written && w.Set != nil && string(e.Value) != change {
			t.Fatalf("reads %s, %v", e.Value, err)
		}
	}
	const written, ignored = fieldstore.Written, fieldstore.Ignored
	same(control.Flags.Set("", false), "flags", "", "false", written)
	same(control.Bans.Set("x", banUntil(year(1999), "a")), "bans", "x", ban(1999), fieldstore.Expired)
	same(control.Bans.Set("x", banUntil(year(2100), "a")), "bans", "x", ban(2100), written)
	same(control.Bans.Set("x", banUntil(year(2099), "a")), "bans", "x", ban(2099), ignored)
	same(control.Bans.Set("x", &after.Ban{}), "bans", "x", `{"until":null,"reasons":[]}`, written)
	same(control.Bans.Set("x", banUntil(year(2200), "a")), "bans", "x", ban(2200), ignored)
	same(control.Bans.Set("y", &after.Ban{Reasons: []string{"a", "b", "c"}}), "bans", "y", `{"reasons":["a","b","c"]}`, "")
	same(control.Bans.Remove("x"), "bans", "x", nil, written)
	same(control.Signups.Add(-3), "signups", "-", -3, written)
	same(control.Signups.Remove(), "signups", "-", nil, written)
	same(control.Hits.Add(-7, 2), "hits", "-7", 2, written)
	same(control.Banner.Set("<"), "banner", "-", `"<"`, written)
	same(control.Banner.Set("ab"), "banner", "-", `"ab"`, "")
	same(control.Level.Set(after.LevelHigh), "level", "-", `"LEVEL_HIGH"`, written)
	same(control.Highest.Set(1<<63), "highest", "-", `"9223372036854775808"`, written)
	same(control.Highest.Set(5), "highest", "-", "5", ignored)
	same(control.FirstSeen.Set(9, wire.NewTimestamp(year(2020))), "first_seen", "9", `"2020-01-01T00:00:00Z"`, written)
	same(control.FirstSeen.Set(9, wire.NewTimestamp(year(2021))), "first_seen", "9", `"2021-01-01T00:00:00Z"`, ignored)
	same(control.Blobs.Set(true, []byte{255}), "blobs", "true", `"/w=="`, written)
	if got := reader.Hits.Get(-7); got != 2 {
		t.Errorf("a generated handle reads %d", got)
	}
}

// Each key that a read looks at is decoded, which allocates.
func TestSimulatedPagesAndPrefixesCostWhatTheyReturn(t *testing.T) {
	c := simulateControls(t, testenv.Seed(1), 1, clusterstate.Config{})
	n := c.Nodes()[0]
	service := typedstate.NewService(typedstate.StoreOf(c.stores[n]))
	flags := typedstate.Target{Field: "Control.flags", IsLocal: true}
	read := func() {
		for _, q := range []typedstate.Query{{Target: flags, Prefix: "b/"}, {Target: flags, After: new("b"), Limit: 2}} {
			entries, err := service.Entries(t.Context(), q)
			c.check(err)
			if got := len(slices.Collect(entries)); got != 2 {
				t.Fatalf("%+v has %d keys", q, got)
			}
		}
	}
	c.check(c.of(n).Flags.Set("b/1", true), c.of(n).Flags.Set("b/2", true))
	alone := testing.AllocsPerRun(5, read)
	for i := range 1000 {
		c.check(c.of(n).Flags.Set(fmt.Sprint("a/", i), true), c.of(n).Flags.Set(fmt.Sprint("c/", i), true))
	}
	if among := testing.AllocsPerRun(5, read); among > 2*alone {
		t.Errorf("two keys take %v allocations among 2,000 others, and %v alone", among, alone)
	}
}
