// Package nodeapi is the boundary between a node and the libraries of this module, such as quorum and topic. A library may use the
// methods of hearsay.AnyNode, hearsay.RuntimeOf, and this package. It must not import nodecore, and the node must not import it.
//
// A library calls [Of] once, at its start, and keeps the result. It works alike on a real and a simulated node:
//
//	func Start(node hearsay.AnyNode) (*Counter, error) {
//		host := nodeapi.Of(node).Host
//		if host == nodeapi.NoHost {
//			return nil, errors.New("the node is a mock: use one of package sim")
//		}
//		c := &Counter{node: node}
//		if nodeapi.Register(host, c) != c {
//			return nil, errors.New("the node has a counter already")
//		}
//		host.AddPart(c.need)
//		hearsay.RuntimeOf(node).OnLeave(func(ctx context.Context) error {
//			_, err := nodeapi.HandOver(ctx, host, node, nodeapi.StoppingPart{Look: c.succession, RunsOn: c.runsOn})
//			return err
//		})
//		return c, nil
//	}
//
// A part is a running library, as the node's start and stop see it. Its advert is what it publishes about its member, as member
// state. Other members learn from that advert that the part runs.
//
//   - Start: [Host.AddPart] keeps the node unready while the part has a [Need].
//   - Stop: in a step of a drain or a leave, [HandOver] waits until other members have taken the part's work. The part moves that work
//     itself, in a goroutine that it starts before.
//   - [Register] keeps one value of a type for each process, which other packages find with [Library].
//
// Add a method to [Host] only for what a library cannot do with member state and calls.
package nodeapi
