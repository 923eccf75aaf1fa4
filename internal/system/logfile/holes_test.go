package logfile

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// withHole returns a copy of a log in which a sector is zero, apart from the bytes before the offset synced.
func withHole(content []byte, sector, synced int) []byte {
	content = slices.Clone(content)
	clear(content[max(sector*sectorBytes, synced):min((sector+1)*sectorBytes, len(content))])
	return content
}

func TestAnySectorsOfTheLastDeltaMayBeMissing(t *testing.T) {
	for padding := 440; padding < 480; padding++ { // moves the head of the last delta across the end of a sector
		first := strings.Repeat("a", padding)
		content, ends := encoded(t, first, strings.Repeat("b.", 1020))
		begin, end := ends[1]/sectorBytes, (ends[2]-1)/sectorBytes+1
		want, _ := encoded(t, first, "next")
		for missing := 1; missing < 1<<(end-begin); missing++ {
			m := Memory{Bytes: content}
			for i := range end - begin {
				if missing>>i&1 == 1 {
					m.Bytes = withHole(m.Bytes, begin+i, ends[1])
				}
			}
			l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
			must(t, err)
			must(t, l.Append(pagesOf("next")))
			if !slices.Equal(m.Bytes, want) {
				t.Fatalf("padding %d, sectors %b: %q", padding, missing, m.Bytes)
			}
		}
	}
}

func TestHoleInALastDeltaOfSeveralPages(t *testing.T) {
	full := strings.Repeat("x", maxPageBytes)
	content, ends := encoded(t, "first", full+"|"+full+"|"+full[:2000])
	const perPage = maxPageBytes / sectorBytes
	for _, sector := range []int{0, 1, perPage, perPage + 1, 2 * perPage, 2*perPage + 1} {
		requireDeltas(t, withHole(content, sector, ends[1]), "first")
	}
}

func TestHoleInASyncedDeltaIsDamage(t *testing.T) {
	page := strings.Repeat("x", 1500)
	content, ends := encoded(t, "first", page+"|"+page, "small", page, page)
	for sector := 0; sector*sectorBytes < ends[4]; sector++ {
		if _, err := decoded(withHole(content, sector, ends[1])); !errors.Is(err, ErrDamaged) {
			t.Errorf("sector %d: %v", sector, err)
		}
	}
	replaced, _ := encoded(t, page)
	if _, err := decoded(withHole(replaced, 1, 0)); !errors.Is(err, ErrDamaged) {
		t.Errorf("the only delta: %v", err)
	}
}

func TestOnlyTheQuorumRefusesHoles(t *testing.T) {
	for kind, want := range map[Kind]error{ClusterState: nil, Store: nil, Quorum: ErrDamaged} {
		var m Memory
		l, err := m.Open(Header{Kind: kind}, ignore)
		must(t, err)
		must(t, l.Append(pagesOf("first")))
		must(t, l.Append(pagesOf(strings.Repeat("x", 2000))))
		m.Bytes = withHole(m.Bytes, 1, 0)
		if _, err := m.Open(Header{Kind: kind}, ignore); !errors.Is(err, want) {
			t.Errorf("%q: %v", kind, err)
		}
	}
}

func TestFlippedBitAmongZerosIsNoHole(t *testing.T) {
	content, ends := encoded(t, "first", string(make([]byte, 3*sectorBytes)))
	for at := ends[1]; at < ends[2]; at++ {
		flipped := slices.Clone(content)
		flipped[at] ^= 1 << (at % 8)
		if _, err := decoded(flipped); !errors.Is(err, ErrDamaged) {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
}
