package clusterstate_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

var controlTime = time.Unix(2e9, 0)

// loneControl returns handles without a node.
func loneControl() (*after.ControlState, *ledger.Ledger) {
	l := ledger.New(func() uint64 { return 1 }, 1<<30)
	var config clusterstate.Config
	private.Set(&config, inside.Options{Detached: &inside.Detached{Ledger: l, Clock: func() time.Time { return controlTime }}})
	store, _ := clusterstate.Open(nil, config)
	return after.NewControlState(store), l
}

func banUntil(t time.Time, reasons ...string) *after.Ban {
	return &after.Ban{Until: wire.NewTimestamp(t), Reasons: reasons}
}

func mustWrite(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Error(err)
	}
}

func panicOf(f func()) (text string) {
	defer func() { text = fmt.Sprint(recover()) }()
	f()
	return ""
}

func TestWritesThatReadersCannotDecodeAreRefused(t *testing.T) {
	c, l := loneControl()
	for name, write := range map[string]struct{ err, want error }{
		"labels: the key":             {c.Labels.Set("\xff", ""), clusterstate.ErrInvalid},
		"labels: the value":           {c.Labels.Set("", "\xff"), clusterstate.ErrInvalid},
		"nil":                         {c.Bans.Set("", nil), clusterstate.ErrInvalid},
		"UTF-8":                       {c.Bans.Set("", banUntil(controlTime, "\xff")), clusterstate.ErrInvalid},
		"max_items":                   {c.Bans.Set("", banUntil(controlTime, "a", "b", "c")), clusterstate.ErrInvalid},
		"2 bytes, but the limit is 1": {c.Banner.Set("ab"), clusterstate.ErrTooLarge},
		"257 bytes":                   {c.Flags.Set(strings.Repeat("k", 257), true), clusterstate.ErrTooLarge},
		"test.Control.blobs: the val": {c.Blobs.Set(true, make([]byte, 1<<16)), clusterstate.ErrTooLarge},
	} {
		if !errors.Is(write.err, write.want) || !strings.Contains(write.err.Error(), name) {
			t.Errorf("%s: %v", name, write.err)
		}
	}
	if l.Snapshot().Len() > 0 {
		t.Error("something was written")
	}
}

func TestValuesAreCopies(t *testing.T) {
	c, _ := loneControl()
	mustWrite(t, c.Update(func(tx *after.ControlState) error {
		ban, blob := banUntil(controlTime.Add(time.Hour), "abuse"), []byte("blob")
		defer func() { ban.Reasons[0], blob[0] = "", 0 }()
		return errors.Join(tx.Bans.Set("a", ban), tx.Blobs.Set(true, blob))
	}))
	for range 2 {
		ban, _ := c.Bans.Get("a")
		blob, _ := c.Blobs.Get(true)
		if ban.Reasons[0] != "abuse" || string(blob) != "blob" {
			t.Fatalf("the values are %q and %q", ban.Reasons, blob)
		}
		ban.Reasons[0], blob[0] = "", 0
	}
}

// An update reads and writes as the same calls would without it, and has no effect before its end.
func TestUpdateEqualsItsCalls(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
	reads := func(c *after.ControlState) string {
		bans := map[string]string{}
		for key, ban := range c.Bans.All() {
			bans[key] = fmt.Sprint(ban.Until.Seconds, ban.Reasons)
		}
		highest, hasHighest := c.Highest.Get()
		return fmt.Sprint(bans, maps.Collect(c.Hits.All()), c.Hits.Get(0), maps.Collect(c.Flags.All()), highest, hasHighest, c.Highest.Conflicts())
	}
	plain, _ := loneControl()
	updated, l := loneControl()
	for range 200 {
		before, changes := reads(updated), l.Version()
		mustWrite(t, updated.Update(func(tx *after.ControlState) error {
			for range random.IntN(12) {
				kind, k, n := random.IntN(9), random.IntN(2), random.IntN(5)-1
				for _, c := range []*after.ControlState{plain, tx} {
					key := fmt.Sprint(k)
					mustWrite(t, []func() error{
						func() error {
							return c.Bans.Set(key, banUntil(controlTime.Add(time.Duration(n)*time.Second), fmt.Sprint(changes)))
						},
						func() error { return c.Bans.Remove(key) },
						func() error { return c.Hits.Add(int32(k), int64(n)) },
						func() error { return c.Hits.Remove(int32(k)) },
						func() error { return c.Flags.Set(key, n > 0) },
						func() error { return c.Flags.Remove(key) },
						func() error { return c.Highest.Set(uint64(n + 1)) },
						c.Highest.Remove,
						func() error { return c.Update(func(inner *after.ControlState) error { return inner.Hits.Add(0, 7) }) },
					}[kind]())
				}
				if reads(tx) != reads(plain) || reads(updated) != before {
					t.Fatalf("the update reads %s, want %s; others read %s, want %s", reads(tx), reads(plain), reads(updated), before)
				}
			}
			return nil
		}))
		if reads(updated) != reads(plain) || l.Version() > changes+1 {
			t.Fatalf("after %d changes, the reads are %s, want %s", l.Version()-changes, reads(updated), reads(plain))
		}
	}
}

func TestFailedUpdateWritesNothing(t *testing.T) {
	failure := errors.New("failure")
	for want, rest := range map[string]func(*after.ControlState) error{
		"failure":       func(*after.ControlState) error { return failure },
		"own panic":     func(*after.ControlState) error { panic("own panic") },
		"not UTF-8":     func(tx *after.ControlState) error { _ = tx.Labels.Set("\xff", ""); return nil },
		"key is too la": func(tx *after.ControlState) error { return tx.Labels.Set(strings.Repeat("k", 300), "") },
		"fail": func(tx *after.ControlState) error {
			_ = tx.Update(func(*after.ControlState) error { return failure })
			return nil
		},
		"inner Update has panicked": func(tx *after.ControlState) error {
			panicOf(func() { _ = tx.Update(func(*after.ControlState) error { panic(failure) }) })
			return nil
		},
	} {
		c, l := loneControl()
		var kept *after.ControlState
		got := panicOf(func() {
			panic(c.Update(func(tx *after.ControlState) error {
				kept = tx
				return errors.Join(tx.Flags.Set("a", true), rest(tx))
			}))
		})
		if !strings.Contains(got, want) || l.Snapshot().Len() > 0 {
			t.Errorf("%s: %d entries after %s", want, l.Snapshot().Len(), got)
		}
		if kept.Flags.Set("a", true) == nil || c.Flags.Set("a", true) != nil {
			t.Errorf("%s: the update is still open, or the store unusable", want)
		}
	}
}

func TestHandlesOfAnUpdateEndWithIt(t *testing.T) {
	c, l := loneControl()
	var kept *after.ControlState
	mustWrite(t, c.Update(func(tx *after.ControlState) error {
		kept = tx
		if got := panicOf(func() { tx.Signups.Changes(t.Context())(nil) }); !strings.Contains(got, "cannot be watched") {
			t.Errorf("Changes: %s", got)
		}
		return nil
	}))
	for i, got := range []any{
		kept.Signups.Add(1), kept.Flags.Remove(""), kept.Update(nil), panicOf(func() { kept.Flags.Get("") }), panicOf(func() { kept.Flags.All()(nil) }),
	} {
		if !strings.Contains(fmt.Sprint(got), "after its function had returned") || l.Snapshot().Len() > 0 {
			t.Errorf("use %d: %v", i, got)
		}
	}
}

func TestUpdateFollowsTheRulesAtItsEnd(t *testing.T) {
	c, _ := loneControl()
	mustWrite(t, c.FirstSeen.Set(1, &wire.Timestamp{Seconds: 1}), c.Update(func(tx *after.ControlState) error {
		mustWrite(t, tx.Highest.Set(5), tx.FirstSeen.Set(1, &wire.Timestamp{Seconds: 2}), tx.Signups.Add(1))
		mustWrite(t, c.Highest.Set(9), c.FirstSeen.Remove(1), c.Signups.Add(10))
		if highest, _ := tx.Highest.Get(); highest != 5 || tx.Signups.Get() != 1 {
			t.Errorf("the update reads %d and %d, which are of a later instant", highest, tx.Signups.Get())
		}
		return nil
	}))
	highest, _ := c.Highest.Get()
	if first, _ := c.FirstSeen.Get(1); highest != 9 || first.Time().Unix() != 2 || c.Signups.Get() != 11 {
		t.Errorf("the values are %d, %v and %d", highest, first.Time(), c.Signups.Get())
	}
}

func TestConcurrentReadersSeeWholeUpdates(t *testing.T) {
	c, _ := loneControl()
	var all sync.WaitGroup
	for i := range 4 {
		all.Go(func() {
			for k := range 200 {
				mustWrite(t, c.Update(func(tx *after.ControlState) error {
					var inner sync.WaitGroup
					defer inner.Wait()
					inner.Go(func() { mustWrite(t, tx.Hits.Add(1, 1)) })
					return errors.Join(tx.Hits.Add(2, -1), tx.Highest.Set(uint64(4*k+i)))
				}))
				if hits := maps.Collect(c.Hits.All()); hits[1] != -hits[2] {
					t.Errorf("half an update: %v", hits)
				}
			}
		})
	}
	all.Wait()
	if highest, _ := c.Highest.Get(); highest != 799 || c.Hits.Get(1) != 800 {
		t.Errorf("the values are %d and %d", highest, c.Hits.Get(1))
	}
}
