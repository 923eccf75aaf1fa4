// Package sim runs clusters of hearsay in virtual time. Every node runs the real
// membership and gossiper code over transport/memory, all on one goroutine.
//
// A [Cluster] is made from [Options]. Every random value is drawn from the seed in
// them, with one stream per node and purpose. Equal seeds give event logs that are
// equal to the byte. Time jumps to the next deadline of a node, arrival on the
// network or entry of the timeline. Idle nodes cost nothing.
//
//	c, err := sim.New(sim.Options{Nodes: 32, Seed: 7, Checkers: check.All})
//	c.At(20*time.Second, fault.Crash("n05"))
//	err = c.Run(time.Minute)
//
// A [Fault] is an entry of the timeline: a crash, a pause, packet loss, a partition or
// a clock that jumps. Package fault makes them.
//
// A [Checker] is a rule that must hold. Checkers look at a node after every step in
// small clusters, and once per period in large ones. Package check has the rules,
// written without the protocol's code. The first broken rule ends the run with a
// [Failure].
//
// Package scenario combines options, a timeline and expectations under a name, and
// `hearsay sim` runs them by that name. Package report writes
// a Markdown page from many such runs.
package sim
