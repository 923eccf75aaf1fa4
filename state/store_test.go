package state

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func slot(field uint32, key string) Slot { return Slot{Type: 7, Field: field, Key: key} }

func set(field uint32, key, value string) Change {
	return Change{Slot: slot(field, key), Value: []byte(value)}
}

func remove(field uint32, key string) Change {
	return Change{Slot: slot(field, key), Deleted: true}
}

// failer is a *testing.T, *testing.B or *rapid.T.
type failer interface {
	Helper()
	Fatal(...any)
}

// write applies an owner's changes, which must succeed.
func write(t failer, c *Store, changes ...Change) []Change {
	t.Helper()
	out, err := c.Write(changes, nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// answer returns all deltas of the answer to a request.
func answer(c *Store, r Request, room int) []Delta {
	cur := c.Begin(r)
	var all []Delta
	for {
		var d Delta
		if !c.Fill(&cur, room, room, &d) {
			return all
		}
		all = append(all, d)
	}
}

// pull synchronises a store with another one, and returns the number of deltas.
func pull(t failer, from, to *Store, room int) int {
	t.Helper()
	count := 0
	for range 10_000 {
		advanced := false
		for _, d := range answer(from, to.Request(), room) {
			_, result := to.Apply(&d, nil)
			advanced = advanced || result.Advanced || result.Restarted
			count++
		}
		if !advanced {
			return count
		}
	}
	t.Fatal("the synchronisation does not end")
	return 0
}

func get(c *Store, s Slot) string {
	ch, _ := c.Get(s)
	return string(ch.Value)
}

func TestWriteCreatesOneVersionPerChangedSlot(t *testing.T) {
	c := NewStore(Config{})
	if out := write(t, c, set(1, "", "a"), set(2, "x", "b")); len(out) != 2 || out[1].Version != 2 {
		t.Errorf("two writes return %+v", out)
	}
	if out := write(t, c, set(1, "", "a"), remove(9, "")); len(out) != 0 || c.LatestVersion() != 2 {
		t.Errorf("writes without effect return %+v, version %d", out, c.LatestVersion())
	}
	if out := write(t, c, remove(2, "x")); len(out) != 1 || !out[0].Deleted || c.ContiguousVersion() != 3 {
		t.Errorf("a removal returns %+v", out)
	}
	if _, ok := c.Get(slot(2, "x")); ok {
		t.Error("the removed content is still there")
	}
	if contents, tombstones := c.Len(); contents != 1 || tombstones != 1 {
		t.Errorf("%d contents and %d tombstones", contents, tombstones)
	}
}

func TestUpdatesOfOneKeyTakeConstantMemory(t *testing.T) {
	testenv.Slow(t)
	c := NewStore(Config{})
	for i := range 1_000_000 {
		write(t, c, Change{Slot: slot(1, "k"), Value: []byte{byte(i), byte(i >> 8)}})
	}
	const leastRoom = 64 / bits.UintSize // the smallest allocation has 8 bytes
	if c.registers.len() != 1 || cap(c.registers.few) != leastRoom {
		t.Errorf("%d slots, and room for %d", c.registers.len(), cap(c.registers.few))
	}
	if n := pull(t, c, NewStore(Config{}), 500); n != 1 {
		t.Errorf("the synchronisation takes %d deltas, want 1", n)
	}
}

func TestAdjacentRangesAreMerged(t *testing.T) {
	c := NewStore(Config{})
	for _, step := range []struct {
		from, to uint64
		want     []versionRange
	}{
		{10, 12, []versionRange{{10, 12}}},
		{10, 12, []versionRange{{10, 12}}},
		{20, 22, []versionRange{{10, 12}, {20, 22}}},
		{12, 14, []versionRange{{10, 14}, {20, 22}}},
		{2, 3, []versionRange{{2, 3}, {10, 14}, {20, 22}}},
		{11, 21, []versionRange{{2, 3}, {10, 22}}},
		{0, 1, []versionRange{{2, 3}, {10, 22}}},
		{1, 15, nil},
	} {
		c.Apply(&Delta{From: step.from, To: step.to}, nil)
		if !slices.Equal(c.appliedRanges, step.want) {
			t.Fatalf("after (%d, %d] the ranges are %v, want %v", step.from, step.to, c.appliedRanges, step.want)
		}
	}
	if c.ContiguousVersion() != 22 {
		t.Errorf("contiguous version %d", c.ContiguousVersion())
	}
	for i := range uint64(2 * maxAppliedRanges) {
		c.Apply(&Delta{From: 1000 - 10*i, To: 1001 - 10*i}, nil)
	}
	if n := len(c.appliedRanges); n != maxAppliedRanges || c.appliedRanges[0].from != 1000-10*(2*maxAppliedRanges-1) {
		t.Errorf("%d ranges, the first is %v", n, c.appliedRanges[0])
	}
}

func TestWriteOverBudgetChangesNothing(t *testing.T) {
	c := NewStore(Config{Limit: 3 * (SlotOverhead + 10)})
	write(t, c, set(1, "", "0123456789"), set(2, "", "0123456789"))
	_, err := c.Write([]Change{set(3, "", "0123456789"), set(4, "", "")}, nil)
	problem, ok := errors.AsType[*BudgetError](err)
	if !errors.Is(err, ErrBudget) || !ok || problem.Bytes != 4*SlotOverhead+30 || problem.Budget != 3*SlotOverhead+30 {
		t.Fatalf("the error is %v", err)
	}
	if c.LatestVersion() != 2 || c.Bytes() != 2*SlotOverhead+20 {
		t.Errorf("version %d, %d bytes", c.LatestVersion(), c.Bytes())
	}
	if _, err := c.Write([]Change{set(1, "", "x"), set(1, "", "01234567890123456789"), set(3, "", "")}, nil); err != nil {
		t.Errorf("a slot that is written twice does not count its last value: %v", err)
	}
	write(t, c, remove(1, ""), remove(2, "")) // removals always succeed
	// The next write collects their tombstones.
	write(t, c, set(5, "", "0123456789"), set(6, "", "0123456789"))
	if _, tombstones := c.Len(); tombstones != 0 || c.GCVersion() == 0 {
		t.Errorf("%d tombstones, GC version %d", tombstones, c.GCVersion())
	}
	if _, err := c.Write([]Change{set(1, string(make([]byte, MaxKeyBytes+1)), "")}, nil); !errors.Is(err, ErrFieldTooLarge) {
		t.Errorf("key too long: %v", err)
	}
}

func TestVersionsAreExhausted(t *testing.T) {
	c := NewStore(Config{})
	write(t, c, set(1, "", "a"), remove(1, ""), set(2, "", "b"))
	if c.Replace(math.MaxUint64-1) || !c.Replace(math.MaxUint64-2) || c.Replace(0) {
		t.Error("Replace must accept exactly the versions above which there is room")
	}
	if _, err := c.Write([]Change{set(1, "", "c")}, nil); !errors.Is(err, ErrExhausted) {
		t.Errorf("a write beyond the last version: %v", err)
	}
	c.StartGeneration(9)
	if c.Generation() != 9 || c.ContiguousVersion() != 1 || get(c, slot(2, "")) != "b" {
		t.Errorf("after StartGeneration: generation %d, version %d", c.Generation(), c.ContiguousVersion())
	}
}

// Another node has spread false contents in the owner's name.
func TestReplaceRestoresAllCopies(t *testing.T) {
	for name, d := range map[string]Delta{
		"greater version":    {From: 3, To: 900},
		"greater GC version": {To: 900, GCVersion: 900},
		"false content":      {Changes: []Change{{Slot: slot(1, ""), Version: 3, Value: []byte("false")}}},
		"false slot":         {Changes: []Change{{Slot: slot(9, ""), Version: 2, Value: []byte("false")}}},
		"false tombstone":    {Changes: []Change{{Slot: slot(1, ""), Version: 7, Deleted: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			owner, other := NewStore(Config{}), NewStore(Config{})
			write(t, owner, set(1, "", "a"), set(2, "", "b"), set(3, "", "c"))
			write(t, owner, remove(3, ""))
			pull(t, owner, other, 1000)
			other.Apply(&d, nil)
			if other.Hash() == owner.Hash() && other.ContiguousVersion() == owner.ContiguousVersion() {
				t.Error("neither the hash nor the version shows the difference")
			}
			if !owner.Replace(other.LatestVersion()) {
				t.Fatal("no greater version")
			}
			pull(t, owner, other, 1000)
			if !other.Equal(owner) || other.Hash() != owner.Hash() || get(other, slot(1, ""))+get(other, slot(2, "")) != "ab" {
				t.Errorf("contents %+v", slices.Collect(other.All()))
			}
		})
	}
}

func TestDeltasApplyInAnyOrder(t *testing.T) {
	owner, other := NewStore(Config{}), NewStore(Config{})
	write(t, owner, set(1, "", "a"))
	write(t, owner, set(2, "", "b"))
	write(t, owner, set(3, "", "c"))
	deltas := make([]Delta, 3)
	for i := range deltas {
		cur := owner.Begin(Request{From: uint64(i), Until: uint64(i + 1)})
		owner.Fill(&cur, 1000, 1000, &deltas[i])
	}
	for i, want := range []uint64{0, 0, 3} {
		d := deltas[2-i]
		out, result := other.Apply(&d, nil)
		if len(out) != 1 || other.ContiguousVersion() != want || result.Advanced != (want > 0) {
			t.Errorf("after version %d: contiguous version %d, changes %+v", 3-i, other.ContiguousVersion(), out)
		}
	}
	if out, result := other.Apply(&deltas[0], nil); len(out) != 0 || result.Advanced {
		t.Errorf("a repeated delta changes %+v", out)
	}
	if !owner.Equal(other) {
		t.Error("the stores differ")
	}
}

func TestOverwrittenChangesLeaveNoGap(t *testing.T) {
	owner, other := NewStore(Config{}), NewStore(Config{})
	write(t, owner, set(1, "", "a"))
	pull(t, owner, other, 1000)
	for i := range 100 {
		write(t, owner, set(2, "", fmt.Sprint(i)))
	}
	var d Delta
	if !owner.DeltaSince(owner.LatestVersion()-1, 1000, &d) || d.From != 1 || d.To != 101 || len(d.Changes) != 1 {
		t.Fatalf("the delta is %+v", d)
	}
	if other.Apply(&d, nil); other.ContiguousVersion() != 101 {
		t.Errorf("contiguous version %d", other.ContiguousVersion())
	}
}

func TestLargeValueTravelsInChunks(t *testing.T) {
	owner, other := NewStore(Config{}), NewStore(Config{Limit: 1 << 20})
	large := make([]byte, 100_000)
	for i := range large {
		large[i] = byte(i * 7)
	}
	write(t, owner, set(1, "", "a"), Change{Slot: slot(2, "large"), Value: large}, set(3, "", "c"))
	for i := 0; other.ContiguousVersion() < owner.ContiguousVersion() && i < 1000; i++ {
		deltas := answer(owner, other.Request(), 1000)
		for j, d := range deltas[:min(8, len(deltas))] {
			if i%3 == 0 && j == 4 {
				continue // lost
			}
			other.Apply(&d, nil)
		}
	}
	if !owner.Equal(other) {
		t.Errorf("contiguous version %d of %d", other.ContiguousVersion(), owner.ContiguousVersion())
	}
	// The last chunk alone does not raise the contiguous version.
	late := NewStore(Config{})
	deltas := answer(owner, Request{}, 1000)
	for _, i := range []int{0, len(deltas) - 1} {
		late.Apply(&deltas[i], nil)
	}
	if late.ContiguousVersion() >= 2 {
		t.Errorf("contiguous version %d after an incomplete value", late.ContiguousVersion())
	}
	refusing := NewStore(Config{Limit: 50_000})
	for _, d := range deltas {
		refusing.Apply(&d, nil)
	}
	if len(refusing.assembling().change.Value) > 0 || refusing.ContiguousVersion() >= 2 {
		t.Errorf("%d bytes of a value over the limit, contiguous version %d", len(refusing.assembling().change.Value), refusing.ContiguousVersion())
	}
}

func TestChunksCountAgainstLimitAndYield(t *testing.T) {
	owner, other := NewStore(Config{}), NewStore(Config{Limit: 2*SlotOverhead + 5000})
	write(t, owner, set(1, "", string(make([]byte, 4000))))
	chunks := answer(owner, Request{}, 1000)
	for _, i := range []int{0, 1, 3} { // the last one is behind a gap
		other.Apply(&chunks[i], nil)
	}
	received := 0
	for _, i := range []int{0, 1, 3} {
		received += len(chunks[i].Changes[0].Value)
	}
	if other.Bytes() != received {
		t.Errorf("%d bytes are counted, %d received", other.Bytes(), received)
	}
	small := func(version uint64, size int) (refused int) {
		ch := set(uint32(version), "", string(make([]byte, size)))
		ch.Version = version
		_, result := other.Apply(&Delta{Changes: []Change{ch}}, nil)
		return result.Refused
	}
	if small(2, 1000) != 0 || other.Bytes() != received+SlotOverhead+1000 {
		t.Error("a content that fits beside the chunks is refused")
	}
	if small(3, 5000) != 1 || other.Bytes() != received+SlotOverhead+1000 {
		t.Error("a content over the limit is accepted, or has removed the chunks")
	}
	if small(3, 3000) != 0 || other.Bytes() != 2*SlotOverhead+4000 {
		t.Errorf("%d bytes: the chunks were not removed", other.Bytes())
	}
	_, first := other.Apply(&chunks[0], nil)
	_, second := other.Apply(&chunks[1], nil)
	if first.Refused != 0 || second.Refused != 1 {
		t.Errorf("of two chunks that do not fit together %d and %d are refused", first.Refused, second.Refused)
	}
}

func TestPartialValueIsDroppedAfterOverwrite(t *testing.T) {
	owner, other := NewStore(Config{}), NewStore(Config{})
	write(t, owner, set(1, "", "a"), set(2, "", string(make([]byte, 5000))))
	for _, d := range answer(owner, Request{}, 1000)[:3] {
		other.Apply(&d, nil)
	}
	write(t, owner, remove(2, ""), set(3, "", string(make([]byte, 6000))))
	pull(t, owner, other, 1000)
	if !other.Equal(owner) {
		t.Errorf("contiguous version %d of %d", other.ContiguousVersion(), owner.ContiguousVersion())
	}
}

func TestContiguousVersionStopsAtRefusedChange(t *testing.T) {
	owner, other := NewStore(Config{}), NewStore(Config{Limit: 2*SlotOverhead + 50})
	write(t, owner, set(1, "", "a"), set(2, "", string(make([]byte, 100))), set(3, "", "c"))
	var d Delta
	owner.DeltaSince(0, 1000, &d)
	if _, result := other.Apply(&d, nil); result.Refused != 1 || other.ContiguousVersion() != 0 || get(other, slot(3, "")) != "c" {
		t.Errorf("refused %d, contiguous version %d", result.Refused, other.ContiguousVersion())
	}
}

func TestHighPriorityIsSentFirst(t *testing.T) {
	owner := NewStore(Config{})
	for i := range uint32(100) {
		ch := set(i+1, "", string(make([]byte, 50)))
		switch i {
		case 70:
			ch.Priority = PriorityHigh
		case 0, 90:
			ch.Priority = PriorityLow
		}
		write(t, owner, ch)
	}
	var d Delta
	cur := owner.Begin(Request{})
	owner.Fill(&cur, 600, 600, &d)
	if d.Changes[0].Field != 71 || d.Changes[1].Field != 1 || d.From != 0 || d.To == 0 {
		t.Errorf("the answer begins with field %d, %d and covers (%d, %d]", d.Changes[0].Field, d.Changes[1].Field, d.From, d.To)
	}
	cur = owner.Begin(Request{Continuing: true})
	if owner.Fill(&cur, 600, 600, &d); d.Changes[0].Field != 1 {
		t.Errorf("a continued answer begins with field %d", d.Changes[0].Field)
	}
	owner.DeltaSince(0, 600, &d)
	if d.Changes[0].Field != 71 || d.Changes[1].Field != 100 || d.To != 0 {
		t.Errorf("the delta begins with field %d, %d and covers (%d, %d]", d.Changes[0].Field, d.Changes[1].Field, d.From, d.To)
	}
	if slices.ContainsFunc(d.Changes, func(c Change) bool { return c.Priority == PriorityLow }) {
		t.Error("a full delta contains a change of low priority")
	}
}

func TestRemovalsReachNodesAwayForLongerThanTombstones(t *testing.T) {
	owner, near, away := NewStore(Config{}), NewStore(Config{}), NewStore(Config{})
	for i := range 50 {
		write(t, owner, set(1, fmt.Sprint(i), "v"))
	}
	pull(t, owner, near, 300)
	pull(t, owner, away, 300)
	for i := range 25 {
		write(t, owner, remove(1, fmt.Sprint(i)))
	}
	var stale Delta // from before the removals, and delayed
	away.DeltaSince(0, 300, &stale)
	pull(t, owner, near, 300)
	if !owner.CollectTombstones(owner.LatestVersion()) || owner.CollectTombstones(owner.LatestVersion()) {
		t.Fatal("CollectTombstones must find tombstones once")
	}
	pull(t, owner, near, 300)
	if _, tombstones := near.Len(); tombstones != 0 || !near.Equal(owner) {
		t.Errorf("%d tombstones remain", tombstones)
	}
	if out, _ := near.Apply(&stale, nil); len(out) != 0 {
		t.Errorf("a removed content returns: %+v", out)
	}
	write(t, owner, set(1, "new", "v"))
	var gone []string
	for i := 0; !away.Equal(owner) && i < 100; i++ {
		for _, d := range answer(near, away.Request(), 300) {
			out, _ := away.Apply(&d, nil)
			for _, ch := range out {
				if ch.Deleted {
					gone = append(gone, ch.Key)
				}
			}
		}
		pull(t, owner, near, 300)
	}
	if len(gone) != 25 || !away.Equal(owner) {
		t.Errorf("%d removals, contiguous version %d of %d", len(gone), away.ContiguousVersion(), owner.ContiguousVersion())
	}
}

func TestExpiredContentsReturnWhenOwnerRevives(t *testing.T) {
	owner, other := NewStore(Config{}), NewStore(Config{})
	short := set(1, "", "short")
	short.DropAfter = 10
	long := set(3, "", "long")
	long.DropAfter = 60
	write(t, owner, short, set(2, "", "kept"), long)
	pull(t, owner, other, 1000)
	if other.Revive() {
		t.Error("nothing was isPruned")
	}
	if out, next := other.Prune(9*time.Second, nil); len(out) != 0 || next != 10*time.Second {
		t.Errorf("after 9 s: dropped %+v, next at %v", out, next)
	}
	out, next := other.Prune(10*time.Second, nil)
	if len(out) != 1 || !out[0].Deleted || out[0].Field != 1 || next != time.Minute {
		t.Errorf("after 10 s: dropped %+v, next at %v", out, next)
	}
	if !other.Revive() || other.ContiguousVersion() != 0 || get(other, slot(2, "")) != "kept" {
		t.Error("Revive must reset the contiguous version and keep the other contents")
	}
	pull(t, owner, other, 1000)
	if !other.Equal(owner) {
		t.Error("the dropped contents are not synchronised again")
	}
}
