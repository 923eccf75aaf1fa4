package transporttest

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Harness describes a kind of transport to the suite. Only Open is required.
// The suite skips the tests that need another field if that is not set.
type Harness struct {
	// Open opens a transport for local on a loopback address. All transports of
	// one Harness must be able to reach each other. Open fails the test if it
	// cannot open the transport. It returns nil if options ask for IPv6 and the
	// system has none. The suite closes the transport.
	Open func(t testing.TB, local transport.LocalNode, options Options) transport.Transport

	// Advance advances the time of a transport that does not use the system's
	// clock. The suite calls it repeatedly while it waits for an arrival.
	// Without Advance, the suite waits for Ready.
	Advance func()

	// ClosedPort returns an address at which no node listens until the end of
	// the test.
	ClosedPort func(t testing.TB) netip.AddrPort
	// ClosedPortNotice is the notice that one or more Sends to such an address
	// cause within Timeout. NoticeNone means that there may be no notice.
	ClosedPortNotice transport.Notice

	// SilentAddress returns an address that receives everything and answers
	// nothing until the end of the test.
	SilentAddress func(t testing.TB) netip.AddrPort

	// Inject sends a datagram to target that target must drop for the given
	// cause. local is the node for which target was opened. Inject reports
	// false if it cannot cause such a drop. The suite tries all causes.
	Inject func(t testing.TB, target transport.Transport, local transport.LocalNode, cause transport.DropCause) bool

	// ZeroAlloc demands that sending, receiving and polling an envelope of 200
	// bytes allocates nothing in a steady state.
	ZeroAlloc bool

	// Timeout is the longest time that the suite waits for an arrival. The
	// default is 10 s. A Send may take a tenth of it, and always 1 s.
	Timeout time.Duration

	// Synctest runs each test in its own bubble of testing/synctest, where a
	// slow machine changes no result, and Send must take no time at all. The
	// transport must use no socket of the system. Time in a bubble does not advance
	// while a goroutine waits for a mutex, so its holder must not wait for a
	// timer. Certificates must be valid on 1 January 2000. With the race
	// detector, the process uses one core during such a test.
	Synctest bool
}

// Options are options for Harness.Open.
type Options struct {
	// IPv6 selects an IPv6 loopback address instead of an IPv4 one.
	IPv6 bool
	// Listen is the exact address to use. An earlier transport of the harness
	// had it. The default is any free address.
	Listen netip.AddrPort
	// Filter is the source filter of the transport.
	Filter transport.Filter
}

// defaultTimeout suffices on a busy machine with the race detector.
const defaultTimeout = 10 * time.Second

// Run runs the suite. Its tests are subtests of t and run one after the other.
func Run(t *testing.T, harness Harness) {
	if harness.Open == nil {
		t.Fatal("transporttest: Harness.Open is nil: give a function that opens a transport")
	}
	if harness.Timeout == 0 {
		harness.Timeout = defaultTimeout
	}
	s := suite{harness}
	for _, test := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"Info describes the transport", s.testInfo},
		{"an envelope arrives unchanged", s.testRoundTrip},
		{"the envelope belongs to the sender after Send", s.testSenderKeepsEnvelope},
		{"random envelopes arrive unchanged", s.testRandomEnvelopes},
		{"IPv6 addresses work", s.testIPv6},
		{"an IPv4-mapped target is an IPv4 target", s.testMappedTarget},

		{"an empty poll is no error", s.testEmptyPoll},
		{"envelopes of a peer are polled in order", s.testOrder},
		{"a poll returns at most the requested number", s.testBoundedPoll},
		{"Ready is signalled while items wait", s.testReady},
		{"arrivals and Close call OnReady", s.testOnReady},
		{"polled envelopes are valid until the next poll", s.testOwnership},

		{"the largest envelopes arrive", s.testLargest},
		{"larger envelopes are refused", s.testTooLarge},
		{"invalid targets are refused", s.testInvalidTargets},
		{"Info names the address families", s.testFamilies},
		{"a missing envelope is refused", s.testNoEnvelope},
		{"unsupported wire versions are refused", s.testVersionRefused},
		{"filtered targets are refused", s.testFilteredTarget},

		{"filtered sources are dropped", s.testFilteredSource},
		{"other clusters are dropped", s.testClusters},
		{"other wire versions are dropped", s.testVersionMismatch},
		{"a common wire version is used", s.testVersionCommon},
		{"hostile input is counted by cause", s.testInject},

		{"a full queue refuses envelopes and recovers", s.testQueueFull},
		{"a silent peer does not delay others", s.testSilentPeer},
		{"a closed port is reported", s.testClosedPort},
		{"an unexpected identity is reported", s.testWrongIdentity},
		{"a forgotten peer can be reached again", s.testForget},
		{"a restarted peer can be reached again", s.testRestart},

		{"counters add up", s.testStats},
		{"all methods are safe for concurrent use", s.testConcurrency},
		{"methods return ErrClosed after Close", s.testClosed},
		{"Close sends the accepted envelopes", s.testCloseSendsQueue},
		{"Close does not wait for silent peers", s.testCloseWithQueue},
		{"Close ends all goroutines", s.testGoroutines},
		{"a steady state allocates nothing", s.testAllocations},
	} {
		t.Run(test.name, func(t *testing.T) {
			if harness.Synctest {
				testenv.Virtual(t, test.run)
			} else {
				test.run(t)
			}
		})
	}
}

// suite contains the tests as methods.
type suite struct {
	Harness
}
