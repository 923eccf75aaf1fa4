package quic

import (
	"net/netip"
	"testing"
	"time"

	quicgo "github.com/quic-go/quic-go"
)

// handshakeTest adds handshakes to a table, one second apart, so that no rate applies.
type handshakeTest struct {
	*testing.T
	table *handshakeTable
	now   time.Time
}

func newHandshakeTest(t *testing.T) *handshakeTest {
	now := time.Unix(1000, 0)
	return &handshakeTest{t, newHandshakeTable(1, now), now}
}

// add adds a handshake with a proven address and a complete ClientHello.
func (t *handshakeTest) add(client string, isMember bool) (added, displaced *handshake) {
	t.now = t.now.Add(time.Second)
	added, displaced = t.table.add(netip.MustParseAddr(client), true, isMember, t.now)
	if added != nil {
		added.conn = new(quicgo.Conn)
	}
	return added, displaced
}

func TestOldestHandshakeOfLargestOriginGivesWay(t *testing.T) {
	test := newHandshakeTest(t)
	var oldest *handshake
	for i := range strangerPlaces - 1 {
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
	test.table.remove(displaced) // its connection ends later
	if got := test.table.strangers.count; got != strangerPlaces {
		t.Errorf("%d handshakes, want %d", got, strangerPlaces)
	}
	if h, displaced := test.add("198.51.100.3", true); h == nil || displaced != nil {
		t.Errorf("a member got %v and displaced %v", h, displaced)
	}
}

// Otherwise the handshakes of a large cluster that starts at once would end each other.
func TestHandshakesOfEqualOriginsDoNotGiveWay(t *testing.T) {
	test := newHandshakeTest(t)
	for i := range strangerPlaces {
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
			h.conn = nil
		}
	}
}

// The bound holds for every HandshakeRate and DialTimeout.
func TestUnprovenHandshakesAreLimited(t *testing.T) {
	now := time.Unix(1000, 0)
	table := newHandshakeTable(MaxHandshakeRate, now)
	var all []*handshake
	for range 2 * maxUnproven {
		if table.needsProof(now) {
			break
		}
		h, _ := table.add(netip.MustParseAddr("192.0.2.1"), false, false, now)
		all = append(all, h)
	}
	if len(all) != maxUnproven {
		t.Errorf("%d handshakes without a proof, want %d", len(all), maxUnproven)
	}
	for range 2 {
		table.remove(all[0])
	}
	if table.unproven != maxUnproven-1 || table.needsProof(now) {
		t.Errorf("%d handshakes after one has ended, want %d and no proof", table.unproven, maxUnproven-1)
	}
}

func TestHandshakeRateAppliesWithoutProof(t *testing.T) {
	now := time.Unix(1000, 0)
	table := newHandshakeTable(10, now)
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, 10}, {500 * time.Millisecond, 5}, {time.Hour, 10}} {
		now = now.Add(step.after)
		got := 0
		for !table.needsProof(now) {
			got++
		}
		if got != step.want {
			t.Errorf("%d handshakes after %v, want %d", got, step.after, step.want)
		}
	}
}

func TestHandshakesOfProvenAddressAreLimited(t *testing.T) {
	now := time.Unix(1000, 0)
	table := newHandshakeTable(1, now)
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, provenRate}, {500 * time.Millisecond, provenRate / 2}} {
		now = now.Add(step.after)
		got := 0
		for {
			h, _ := table.add(netip.MustParseAddr("192.0.2.1"), true, false, now)
			if h == nil {
				break
			}
			h.conn = new(quicgo.Conn)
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
	if h, _ := table.add(other, true, false, now); h == nil {
		t.Error("an address with another bucket is refused")
	}
}
