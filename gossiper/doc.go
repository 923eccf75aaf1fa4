// Package gossiper drives a node with one goroutine and one ticker.
//
// The protocol (package membership) has no clock and no socket, and a transport
// (package transport) must be polled. A [Gossiper] connects the two. Each call
// of Step does this:
//
//	run callers' functions → poll → handle → tick → send → store the view → publish
//
// Most users do not need this package: hearsay.Start creates a gossiper.
// [docs/guides/building-blocks.md] assembles a node without it.
//
// # The loop
//
// Start runs Step in a loop. The loop takes a step when the transport has received
// something, so an ack is processed after one network round trip. It also takes a step for
// each function passed to Do, and at the coordinator's next deadline. In an idle cluster
// that is a few steps per second, each without an allocation.
//
//	g, err := gossiper.New(gossiper.Config{
//		Transport:    t,
//		Coordinator:  coordinator,
//		Publisher:    gossiper.NewStream(coordinator.View()),
//		TickInterval: gossiper.DefaultTickInterval,
//	})
//	…
//	coordinator.SetSeeds(0, seeds)
//	err = coordinator.Join(0)
//	…
//	err = g.Start() // from now on, use the coordinator only through g.Do
//	…
//	err = g.Stop()
//
// # Virtual time
//
// A test or a simulator calls Step itself, with any times that do not decrease.
// Together with the memory transport, a whole cluster then runs on one
// goroutine in virtual time, and equal seeds give equal runs.
//
// # Errors
//
// A failed Send is a [SendFailed] event and a counter, and the loop continues.
// A notice of the transport is treated in the same way, and the coordinator
// receives it too. The number of these events is not limited: there is one for
// each failed attempt. The loop logs them at debug level only.
//
// The loop exits for three reasons: Stop, a closed transport, and a coordinator that has
// stopped.
//
// # Concurrency
//
// The goroutine that takes the steps owns the coordinator. Other goroutines
// read View, an immutable snapshot behind one atomic load, or pass a function
// to Do.
//
// [docs/guides/building-blocks.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/building-blocks.md
package gossiper
