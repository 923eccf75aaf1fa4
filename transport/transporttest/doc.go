// Package transporttest shows a test the deltas that a node sends, and contains the conformance suite for transports.
//
// # Test a delta at the mock
//
// [Watch] puts a mock of package gen/mocks/mocktransport in front of a node's transport. [Delta] and [Deletion] match the
// envelopes that change its member state:
//
//	link := mocktransport.NewMockTransport(gomock.NewController(t))
//	link.EXPECT().Send(transporttest.Delta(&pb.Worker{Capacity: 8})).MinTimes(1)
//	link.EXPECT().Send(gomock.Any()).AnyTimes()
//	cfg.Transport = transporttest.Watch(memory.Config{Network: network}, link)
//
// # Test a transport
//
// A new transport only has to move bytes from Send to the transport.Inbox of
// the receiver. The example in this package is a complete one. Describe your
// transport with a [Harness] and run the suite in a test:
//
//	func TestConformance(t *testing.T) {
//		transporttest.Run(t, transporttest.Harness{
//			Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
//				node, err := mine.Config{ /* loopback, any port */ }.Open(local)
//				if err != nil {
//					t.Fatal(err)
//				}
//				return node
//			},
//		})
//	}
//
// Only Open is required. Each other field enables more tests: silent addresses,
// closed ports, notices, hostile bytes, allocations. If the transport can run on
// sockets in memory, set Synctest: the suite then runs in virtual time.
//
// # What the suite tests
//
//   - Receiving: the order of a peer's envelopes, the bound of each poll, Ready, and the
//     ownership of polled envelopes.
//   - Sending: the size limits in Info, invalid and filtered targets, and the bounded queue.
//     A silent or closed peer must not delay other peers.
//   - Isolation: other clusters, unsupported wire versions and hostile bytes are dropped and
//     counted.
//   - Lifetime: restarts, Forget, counters, and concurrent use. Close must send the accepted
//     envelopes and stop all goroutines.
//
// Run the suite with the race detector too. It never sleeps: it waits for
// Ready, or the harness advances the time. Random tests log their seed, to which
// they add the number in the environment variable TEST_SEED_SHIFT.
package transporttest
