package udp

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/known"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// admitted returns how many datagrams are admitted if each source sends the given
// number at one time.
func admitted(l *sourceLimiter, now time.Time, each int, sources ...string) (count int) {
	for range each {
		for _, source := range sources {
			if ok, _ := l.admit(netip.MustParseAddrPort(source), now); ok {
				count++
			}
		}
	}
	return count
}

// sharesBucket reports whether two of the addresses use the same token bucket.
func sharesBucket(l *sourceLimiter, addrs ...string) bool {
	buckets := make(map[uint64]bool)
	for _, addr := range addrs {
		buckets[l.hash(netip.MustParseAddr(addr))%prefixBuckets] = true
	}
	return len(buckets) < len(addrs)
}

func TestUnknownSourcesAreLimitedByPrefix(t *testing.T) {
	const perSecond = 100
	now := time.Unix(1000, 0)
	l := newSourceLimiter(perSecond, now)
	for sharesBucket(l, "192.0.2.1", "198.51.100.1", "2001:db8::1") {
		l = newSourceLimiter(perSecond, now)
	}
	check := func(name string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %d admitted, want %d", name, got, want)
		}
	}
	check("one address", admitted(l, now, 1000, "192.0.2.1:1"), perSecond)
	check("same /24", admitted(l, now, 100, "192.0.2.1:2", "192.0.2.200:1"), 0)
	check("another /24", admitted(l, now, 1000, "198.51.100.1:1"), perSecond)
	check("one /64", admitted(l, now, 1000, "[2001:db8::1]:1", "[2001:db8::ffff:1]:2"), perSecond)
	now = now.Add(100 * time.Millisecond)
	check("100 ms later", admitted(l, now, 1000, "192.0.2.9:1"), perSecond/10)
	check("at the same time", admitted(l, now, 1000, "192.0.2.9:1"), 0)
	check("at an earlier time", admitted(l, now.Add(-time.Second), 1000, "192.0.2.9:1"), 0)
	now = now.Add(time.Hour)
	check("an hour later", admitted(l, now, 1000, "192.0.2.9:1"), perSecond)
}

func TestKnownSourcesAreNotLimited(t *testing.T) {
	now := time.Unix(1000, 0)
	l := newSourceLimiter(1, now)
	member := netip.MustParseAddrPort("192.0.2.1:7946")
	l.addKnown(member)
	for range 3 {
		if got := admitted(l, now, 100, member.String()); got != 100 {
			t.Errorf("%d of 100 datagrams of a known source admitted", got)
		}
		now = now.Add(known.For - 1)
		if got := admitted(l, now, 100, "192.0.2.1:7947", "192.0.2.2:7946"); got > 1 {
			t.Errorf("%d datagrams of unknown sources admitted, want at most 1", got)
		}
		l.addKnown(member)
	}
	for range 3 {
		now = now.Add(known.For + 1)
		admitted(l, now, 1, member.String())
	}
	if got := admitted(l, now, 100, member.String()); got > 1 {
		t.Errorf("%d datagrams admitted of a source that is no longer known, want at most 1", got)
	}
}

// An attacker floods a node from forged addresses. The node admits a bounded number
// of datagrams, uses bounded memory, and still admits its members.
func TestForgedSourcesAreLimitedInTotal(t *testing.T) {
	const perSecond = 10
	now := time.Unix(1000, 0)
	l := newSourceLimiter(perSecond, now)
	member := netip.MustParseAddrPort("192.0.2.1:7946")
	l.addKnown(member)
	count := 0
	for i := range 100_000 {
		source := netip.AddrPortFrom(netip.AddrFrom4([4]byte{byte(i >> 16), byte(i >> 8), byte(i), 1}), 1)
		if ok, _ := l.admit(source, now); ok {
			count++
		}
	}
	if count > fullRatePrefixes*perSecond {
		t.Errorf("%d datagrams admitted, want at most %d", count, fullRatePrefixes*perSecond)
	}
	if len(l.prefixes) > prefixBuckets || l.known.Len() != 1 {
		t.Errorf("%d buckets, %d known sources", len(l.prefixes), l.known.Len())
	}
	if ok, _ := l.admit(member, now); !ok {
		t.Error("a datagram of a member is not admitted during the flood")
	}
}

// A source becomes known by an authentic datagram. In plaintext it becomes known when
// the node sends an envelope there for a certain member.
func TestSourcesBecomeKnown(t *testing.T) {
	envelope := transporttest.ProbeEnvelope("b", 1).AppendTo(nil)
	local := transporttest.LocalNode("a")
	for _, test := range []struct {
		name         string
		keys         *Keyring
		expectedID   string
		wantReceived uint64
	}{
		{"plaintext, unknown", nil, "", 1},
		{"plaintext, known", nil, "b", 50},
		{"sealed", keyringOf(testKey(1)), "", 50},
	} {
		t.Run(test.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				network := new(memory)
				peer := network.socket(t)
				node := network.open(t, "a", func(c *Config) { c.UnknownSourceRate, c.Keys, c.Insecure = 1, test.keys, test.keys == nil }).(*Transport)
				format := formatOf(local, test.keys)
				if err := node.Send(transport.Outbound{Target: addressOf(peer), ExpectedID: test.expectedID, Envelope: transporttest.ProbeEnvelope("a", 1)}); err != nil {
					t.Fatal(err)
				}
				inbox, err := transport.NewInbox(transport.InboxConfig{MaxEnvelopeBytes: DefaultReceiveMaxBytes})
				if err != nil {
					t.Fatal(err)
				}
				// A second receiving path with the known sources of node. The reader of
				// node itself receives nothing.
				receiver := &Transport{config: node.config, format: node.format, inbox: inbox, sources: node.sources}
				now := time.Now()
				for range 50 {
					receiver.receive(addressOf(peer), format.Finish(append(format.Begin(nil, 1), envelope...)), now)
				}
				stats := inbox.Stats()
				if stats.Received != test.wantReceived || stats.Dropped[transport.DropRateLimited] != 50-test.wantReceived {
					t.Errorf("%d received, %d limited; want %d received", stats.Received, stats.Dropped[transport.DropRateLimited], test.wantReceived)
				}
			})
		})
	}
}
