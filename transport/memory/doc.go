// Package memory is a network inside one process. Use it for tests, for
// simulations of thousands of nodes, and for programs that run a cluster
// without sockets.
//
// # Time
//
// A [Network] has no goroutine and no clock. Envelopes arrive only when the
// program calls Advance with the new time, as a duration since the start. Next
// returns the time of the next arrival, so that a simulator can jump there:
//
//	network, err := memory.NewNetwork(memory.NetworkConfig{
//		Seed: seed,
//		Link: memory.Link{Latency: time.Millisecond, Spread: 4 * time.Millisecond, Loss: 0.01},
//	})
//	a, err := memory.Config{Network: network}.Open(local)
//	…
//	for {
//		due, ok := network.Next()
//		if !ok {
//			break
//		}
//		network.Advance(due) // decodes into the inboxes
//		poll(a)
//	}
//
// [Drive] advances a network with the wall clock instead. Together with testing/synctest, tests of
// timeouts finish at once. With -race, add -cpu 1, or the detector of Go 1.26 can crash:
//
//	synctest.Test(t, func(t *testing.T) {
//		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: 1})
//		if err != nil {
//			t.Fatal(err)
//		}
//		go memory.Drive(t.Context(), network, time.Millisecond)
//		node, err := hearsay.Start(t.Context(), hearsay.Config{
//			NodeID: "a", Cluster: "test", Transport: memory.Config{Network: network},
//		})
//		…
//	})
//
// # Determinism
//
// A network that is used from one goroutine is deterministic: equal seeds and
// equal calls give equal results, byte for byte. Envelopes arrive in the order
// of their arrival times, and in the order of sending if these are equal. Each
// node has its own stream of random numbers.
//
// The methods are safe for concurrent use. The order of arrivals then also
// depends on the order of the calls.
//
// # Faults
//
//   - A [Link] has a latency, jitter, loss and duplication. Jitter also reorders.
//     SetLink sets the link between two nodes, or all links of a node.
//   - Cut stops one direction, and Partition splits the network into groups. Heal undoes
//     both.
//   - Hold delays envelopes until Release.
//   - Closing a transport simulates a crash. Its address can be opened again.
//   - A node that does not poll simulates a stalled process. Its inbox fills and then
//     drops new envelopes.
//   - Inject delivers any bytes from any address, and Tap observes sent envelopes.
//     Together they simulate attackers that forge or replay datagrams.
//
// # Limits
//
// The number of a node's envelopes in flight is bounded. Beyond it Send returns
// transport.ErrQueueFull. The network decides the fate of an envelope when it
// is sent: a later Cut does not stop it.
package memory
