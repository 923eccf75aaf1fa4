package records

import (
	"fmt"
	"strconv"
	"testing"
	"unsafe"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Many tags collide, so that searches continue at the start of the slots.
func TestEntryIndexEqualsAMap(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		x := newEntryIndex(0)
		twin := map[uint32]uint32{} // number to tag
		number := rapid.Uint32Range(1, 40)
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				n := number.Draw(t, "number")
				if _, ok := twin[n]; !ok {
					twin[n] = rapid.SampledFrom([]uint32{0, 1, 14, 15, 16, 31, 1 << 20, 1<<32 - 1}).Draw(t, "tag")
					x.add(twin[n], n)
				}
			},
			"drop": func(t *rapid.T) {
				n := number.Draw(t, "number")
				if tag, ok := twin[n]; ok {
					x.remove(tag, n)
					delete(twin, n)
				}
			},
			"share": func(*rapid.T) {
				// Changes of another index with the same slots have no effect.
				x.isShared = true
				other := x
				other.add(15, 99)
				for i := range other.slots {
					if number := other.slots[i].number; number != 99 && number != 0 {
						other.remove(other.slots[i].tag, number)
						break
					}
				}
			},
			"": func(t *rapid.T) {
				if x.count != len(twin) || 4*x.count > 3*len(x.slots) {
					t.Fatalf("%d entries in %d slots, %d expected", x.count, len(x.slots), len(twin))
				}
				for n, tag := range twin {
					i := x.home(tag)
					for x.slots[i].number != n {
						if x.slots[i].number == 0 {
							t.Fatalf("entry %d of tag %d is not found", n, tag)
						}
						i = x.next(i)
					}
				}
			},
		})
	})
}

// longestProbe returns the number of slots that the longest successful search visits.
func (x *entryIndex) longestProbe() int {
	longest := 0
	for i, slot := range x.slots {
		if slot.number != 0 {
			longest = max(longest, (i-x.home(slot.tag))&(len(x.slots)-1)+1)
		}
	}
	return longest
}

// An attacker can choose IDs and keys that collide in an index with a known seed. They do
// not collide with another seed.
func TestSecretSeedPreventsChosenCollisions(t *testing.T) {
	const members = 384 // of 512 slots, the largest possible share
	known := newEntryIndex(1)
	chosen := func(tag func(i uint64) uint32) (is []uint64) {
		for i := uint64(0); len(is) < members; i++ {
			if tag(i)%1024 == 0 {
				is = append(is, i)
			}
		}
		return is
	}
	ids := chosen(func(i uint64) uint32 { return known.tagOfID(strconv.FormatUint(i, 10)) })
	keys := chosen(known.tagOf)
	for seed, collides := range map[uint64]bool{1: true, 0: false, 2: false, 3: false, 1 << 63: false, 1<<64 - 1: false} {
		byID, byKey := newEntryIndex(seed), newEntryIndex(seed)
		for n := range uint32(members) {
			byID.add(byID.tagOfID(strconv.FormatUint(ids[n], 10)), n+1)
			byKey.add(byKey.tagOf(keys[n]), n+1)
		}
		for name, x := range map[string]*entryIndex{"ids": &byID, "keys": &byKey} {
			longest := x.longestProbe()
			t.Logf("%d %s, seed %d: a search visits up to %d slots", members, name, seed, longest)
			if collides != (longest == members) || !collides && longest > members/4 {
				t.Errorf("%d %s, seed %d: a search visits %d slots", members, name, seed, longest)
			}
		}
	}
}

func TestNoSeedMakesOrdinaryIDsCollide(t *testing.T) {
	for _, seed := range []uint64{0, 1, 2, hashK0, hashK1, hashK2, hashK3, 1<<64 - 1} {
		byID, byKey := newEntryIndex(seed), newEntryIndex(seed)
		for n := range uint32(384) {
			id := fmt.Sprint("node-", n)
			byID.add(byID.tagOfID(id), n+1)
			byKey.add(byKey.tagOf(wire.Key(id)), n+1)
		}
		if ids, keys := byID.longestProbe(), byKey.longestProbe(); max(ids, keys) > 96 {
			t.Errorf("seed %x: a search for an ID visits %d slots, for a key %d", seed, ids, keys)
		}
	}
}

func TestSeedOfTheIndexesDoesNotChangeATable(t *testing.T) {
	contentsWith := func(seed uint64) (print string) {
		table, err := NewTable(TableConfig{Cluster: "test", Self: "self", Seed: seed, MaxCertificates: 8})
		if err != nil {
			t.Fatal(err)
		}
		for i := range 300 {
			rec := sampleRecord(strconv.Itoa(i%100), byte(i))
			rec.Incarnation = uint32(i / 100)
			if i%7 == 0 {
				rec.Verdict = hearsayv1.VerdictRemoved
			}
			mustMerge(t, table, Instant(i), rec)
			if i%50 == 0 {
				table.Expire(Instant(i).Add(table.cfg.KeepRemovedFor))
			}
		}
		for _, entries := range [2][]*Entry{table.Peers(), table.Gone()} {
			for _, e := range entries {
				print += fmt.Sprintln(e.id, e.incarnation, e.verdict, e.number, e.tableVersion)
			}
		}
		return print + fmt.Sprint(table.Digest(), table.Version())
	}
	if one, other := contentsWith(1), contentsWith(1<<63|5); one != other {
		t.Errorf("with seed 1\n%s\nwith another seed\n%s", one, other)
	}
}

func TestBatchOfEntriesFillsAPage(t *testing.T) {
	if strconv.IntSize != 64 {
		testenv.NotApplicable(t, "the sizes are tuned for pointers of 64 bits")
	}
	const page = 4096 // a size class of the allocator
	if size := int(unsafe.Sizeof(Entry{})); entryBatch != page/size {
		t.Errorf("%d entries of %d bytes in a batch, want %d", entryBatch, size, page/size)
	}
	if size := unsafe.Sizeof(profile{}); size != 160 {
		t.Errorf("a profile has %d bytes, want the size class 160", size)
	}
}
