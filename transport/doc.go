// Package transport defines how nodes exchange envelopes. It contains the
// [Transport] interface, its errors and counters, and the parts that all
// implementations share.
//
// The implementations are in the packages udp, quic, tcp and memory. Package multi
// combines several of them. All pass the same conformance suite, package
// transporttest.
//
// # Opening a transport
//
// The configuration of a transport opens it:
//
//	var opener transport.Opener = udp.Config{Listen: addr, Insecure: true}
//	node, err := opener.Open(transport.LocalNode{NodeID: "a", Cluster: "prod"})
//
// # Sending and polling
//
// Send puts an envelope into a bounded queue and returns at once. The transport
// decodes received envelopes on its own goroutines and holds them in a bounded
// inbox until the driver polls. A driver is a loop:
//
//	batch := make([]transport.Inbound, 256)
//	for {
//		select {
//		case <-node.Ready():
//		case <-ticker.C:
//		}
//		n, err := node.Poll(batch)
//		if err != nil {
//			return err // closed
//		}
//		for _, in := range batch[:n] {
//			if in.Envelope == nil {
//				failed(in.Source, in.Notice)
//				continue
//			}
//			handle(in)
//		}
//	}
//
// # Ownership
//
// An envelope passed to Send belongs to the caller again when Send returns. An
// envelope from Poll is valid until the next Poll, which reuses its memory.
// Copy the parts that you keep, except strings.
//
// # Errors
//
// An error of Send means that nothing was sent. Test for the cause, such as
// [ErrQueueFull], with [errors.Is]. If a transport detects a failure after Send
// has returned, Poll returns a [Notice] about the target. Some failures are
// never detected.
//
// Discarded items, in both directions, are only counted: see [Stats] and
// [DropCause]. Datagrams from other clusters, in unsupported wire versions or
// from excluded addresses are discarded before they are decoded.
//
// # Concurrency
//
// Only one goroutine may call Poll. All other methods are safe for concurrent
// use, also during and after Close.
//
// # Implementing a transport
//
// An implementation only has to move bytes. [Inbox] is the receiving half: it
// decodes into reused memory and provides the bounded queue, Ready and the
// counters. [LocalNode] and [Filter] contain the rules that all transports
// share; [LocalNode.ResolveOutbound] applies them to an envelope to send. If the
// socket fails permanently, call [Inbox.End], which stops the node with the cause. The
// [example of package transporttest] is a complete transport on one page, with the [Opener] that hearsay.Start takes.
//
// [example of package transporttest]: https://github.com/hearsay-gossip/hearsay/blob/main/transport/transporttest/example_test.go
package transport
