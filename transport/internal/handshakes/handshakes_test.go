package handshakes

import (
	"net/netip"
	"testing"
	"time"
)

// handshakeTest adds handshakes to a table, one second apart, so that no rate applies.
type handshakeTest struct {
	*testing.T
	table *Table
	now   time.Time
}

func newHandshakeTest(t *testing.T) *handshakeTest {
	now := time.Unix(1000, 0)
	return &handshakeTest{t, NewTable(1, StrangerPlaces, now), now}
}

// add adds a handshake with a proven address and a complete ClientHello.
func (t *handshakeTest) add(client string, isMember bool) (added, displaced *Handshake) {
	t.now = t.now.Add(time.Second)
	added, displaced = t.table.Add(netip.MustParseAddr(client), true, isMember, t.now)
	if added != nil {
		added.End = func() {}
	}
	return added, displaced
}

func TestOldestHandshakeOfLargestOriginGivesWay(t *testing.T) {
	test := newHandshakeTest(t)
	var oldest *Handshake
	for i := range StrangerPlaces - 1 {
		network := []string{"192.0.2.1", "2001:db8::1", "2001:db8::2"}[i%3]
		if h, _ := test.add(network, false); i == 1 {
			oldest = h
		}
	}
	test.add("198.51.100.1", false)
	if h, _ := test.add("2001:db8::3", false); h != nil {
		t.Error("the largest origin got another place")
	}
	h, displaced := test.add("198.51.100.2", false)
	if h == nil || displaced != oldest {
		t.Errorf("added %v, displaced %v, want the oldest of the largest origin", h, displaced)
	}
	test.table.Remove(displaced) // its connection ends later
	if got := test.table.strangers.count; got != StrangerPlaces {
		t.Errorf("%d handshakes, want %d", got, StrangerPlaces)
	}
	if h, displaced := test.add("198.51.100.3", true); h == nil || displaced != nil {
		t.Errorf("a member got %v and displaced %v", h, displaced)
	}
}

// Otherwise the handshakes of a large cluster that starts at once would end each other.
func TestHandshakesOfEqualOriginsDoNotGiveWay(t *testing.T) {
	test := newHandshakeTest(t)
	for i := range StrangerPlaces {
		test.add(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}).String(), false)
	}
	if h, displaced := test.add("192.0.2.1", false); h != nil || displaced != nil {
		t.Errorf("added %v, displaced %v, want neither", h, displaced)
	}
}

func TestIncompleteClientHellosAreLimited(t *testing.T) {
	test := newHandshakeTest(t)
	for i := range maxIncomplete + 1 {
		h, _ := test.add("192.0.2.1", false)
		if isAdded := h != nil; isAdded != (i < maxIncomplete) {
			t.Fatalf("handshake %d: added %v", i, isAdded)
		}
		if h != nil {
			h.End = nil
		}
	}
}

// The bound holds for every HandshakeRate and DialTimeout.
func TestUnprovenHandshakesAreLimited(t *testing.T) {
	now := time.Unix(1000, 0)
	table := NewTable(100_000, StrangerPlaces, now)
	var all []*Handshake
	for range 2 * maxUnproven {
		if table.NeedsProof(now) {
			break
		}
		h, _ := table.Add(netip.MustParseAddr("192.0.2.1"), false, false, now)
		all = append(all, h)
	}
	if len(all) != maxUnproven {
		t.Errorf("%d handshakes without a proof, want %d", len(all), maxUnproven)
	}
	for range 2 {
		table.Remove(all[0])
	}
	if table.unproven != maxUnproven-1 || table.NeedsProof(now) {
		t.Errorf("%d handshakes after one has ended, want %d and no proof", table.unproven, maxUnproven-1)
	}
}

func TestHandshakeRateAppliesWithoutProof(t *testing.T) {
	now := time.Unix(1000, 0)
	table := NewTable(10, StrangerPlaces, now)
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, 10}, {500 * time.Millisecond, 5}, {time.Hour, 10}} {
		now = now.Add(step.after)
		got := 0
		for !table.NeedsProof(now) {
			got++
		}
		if got != step.want {
			t.Errorf("%d handshakes after %v, want %d", got, step.after, step.want)
		}
	}
}

func TestHandshakesOfProvenAddressAreLimited(t *testing.T) {
	now := time.Unix(1000, 0)
	table := NewTable(1, StrangerPlaces, now)
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, provenRate}, {500 * time.Millisecond, provenRate / 2}} {
		now = now.Add(step.after)
		got := 0
		for {
			h, _ := table.Add(netip.MustParseAddr("192.0.2.1"), true, false, now)
			if h == nil {
				break
			}
			h.End = func() {}
			got++
		}
		if got != step.want {
			t.Errorf("%d handshakes after %v, want %d", got, step.after, step.want)
		}
	}
	other := netip.MustParseAddr("192.0.2.2")
	for table.bucketOf(other) == table.bucketOf(netip.MustParseAddr("192.0.2.1")) {
		other = other.Next() // the hash has a random seed
	}
	if h, _ := table.Add(other, true, false, now); h == nil {
		t.Error("an address with another bucket is refused")
	}
}
