// Package nodeapi is the boundary between a node and the libraries of this module, such as quorum and topic. A library may use the
// methods of hearsay.AnyNode, and this package. It must not import nodecore, and the node must not import it.
//
// A part is a running library, as the node's start and stop see it. Its advert is what it publishes about its member: a message with
// the scope of member state, in a schema below the library's folder internal, as package topic has one. Other members learn from the
// advert that the part runs. They have the adverts of all running members once their view is current.
//
// A library calls [Of] once, at its start, and keeps the result. It works alike on a real and a simulated node:
//
//	func Start(node hearsay.AnyNode) (*Counter, error) {
//		host := nodeapi.Of(node).Host
//		if host == nodeapi.NoHost {
//			return nil, errors.New("the node is a mock: use one of package sim")
//		}
//		adverts, err := hearsay.Attach(node, counterv1.NewAdvertReplica()) // it fails for a second counter
//		if err != nil {
//			return nil, err
//		}
//		c := &Counter{node: node, host: host, adverts: adverts}
//		c.successors = host.TrackSuccessors(c.runsOn) // runsOn looks for the member in adverts
//		host.AddPart(c.need)
//		host.OnLeave(c.leave)
//		if err := addMethod.Handle(node, c.add); err != nil {
//			return nil, err
//		}
//		return c, adverts.SetIsRunning(true) // last, because other members then call this one
//	}
//
//	func (c *Counter) leave(ctx context.Context) error {
//		c.node.Go(func() { c.pushCount(ctx) }) // to any member for which runsOn is true, until one has it
//		part := nodeapi.StoppingPart{Look: c.succession, RunsOn: c.runsOn, Successors: c.successors}
//		state, err := nodeapi.HandOver(ctx, c.host, c.node, part)
//		if state == nodeapi.NoSuccessor {
//			return errors.New("the count is lost, because no other member runs a counter")
//		}
//		return err
//	}
//
// # The start
//
// [Host.AddPart] keeps the node unready while the part has a [Need]. The node gives up on a need after 20 probe intervals without
// progress, unless it is essential. A part that does not wait for members without it uses an [AdvertWait] first.
//
// # The stop
//
// Hand over in a step of OnLeave what would be lost with the process, because a program need not drain. The node handles no calls by then,
// so the part pushes its data. Use OnDrain too if the data should move while the node still serves.
//
// [HandOver] moves nothing. It calls Look every 25 ms, and acts on the state:
//
//	HandedOver, Kept  returns
//	Failed            returns the reason
//	Unfinished        waits, and returns the reason when ctx ends
//	Interrupted       does the same, for at most 60 probe intervals
//	NoSuccessor       waits a while for new members that may yet start the part, and returns no error
//
// Look should give Interrupted, with the reason [Interruption], if it has no successor while Successors.Lost is not empty. Members that
// were dead before the stop do not count as lost.
//
// # One value for each process
//
// [Register] keeps a value until the process ends, and other packages find it with [Library].
//
// Add a method to [Host] only for what a library cannot do with member state and calls.
package nodeapi
