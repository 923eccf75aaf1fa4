// Package membership runs the gossip protocol of one node as a deterministic state
// machine.
//
// Most programs need only its public types, which package hearsay re-exports: Member,
// View, Event. Package gossiper drives a Coordinator with a transport and a ticker. An
// overview of the protocol is in [docs/internals/gossip.md].
//
// # Driving a coordinator
//
// A Coordinator has no goroutine, lock, clock, socket or logger. Time and messages go in,
// envelopes and events come out. Equal inputs with an equal Config.Seed give equal
// outputs, to the byte. A whole cluster can therefore run in one goroutine and virtual
// time, be replayed from a log, or be fuzzed.
//
// One goroutine owns it; others may call only RoundTrip, whose table has a lock of its own.
// After New and SetSeeds it calls Join, and then in a loop:
//
//	for each message that arrived { c.Handle(now, in) }
//	next := c.Tick(now, time.Now())
//	for _, out := range c.Outbound() { send(out) }
//	for _, event := range c.Events() { publish(event) }
//	for _, address := range c.Forgotten() { transport.Forget(address) }
//	sleep until next, or until a message arrives
//
// Handle everything that has arrived before Tick, so that answers are read before their
// deadline is checked. Outbound envelopes belong to the coordinator and are valid until
// its next call that takes an Instant. Events and views are immutable and may be kept.
//
// Time is an Instant: monotonic nanoseconds since an origin that the driver chooses. Late,
// early and additional ticks change latency and nothing else.
//
// # Limits and errors
//
// Everything that a coordinator holds is bounded: the record table, the broadcast queue, probes, questions, seeds,
// events and the outbox. Input that breaks a rule is rejected and counted in Stats. It never panics, and no length
// that a peer sends decides an allocation.
//
// Config.Validate returns all invalid fields at once. A method that returns an error has
// changed nothing.
//
// [docs/internals/gossip.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/internals/gossip.md
package membership

// Terms that the files of this package share:
//
//	driver         the code that owns a Coordinator, and does its I/O
//	part           a component of the protocol; each is a field of Coordinator
//	envelope       one message: a header and any mix of gossip, requests and responses
//	key            the 64-bit hash of a node ID; ordered by key, the members form the ring
//	record         the replicated description of a member; the table has an entry for each
//	member state   data that a member, its owner, publishes about itself
//	digest         the hash of a table, sent in each envelope
//	view           the member list that the application sees, derived from the table
//	generation     one lifetime of a node ID; a restart begins a greater one
//	incarnation    a counter that a member raises to refute accusations and verdicts
//	period         one Config.ProbeInterval
//	helper         a member that probes another on this node's behalf
//	untrusted      a member that this node has not heard by shortly after its join; its record may be forged
//	accusation     one member's gossiped suspicion of another, the suspect
//	verdict        the statement in a record that the member is dead or removed
//	question       a request that the node remembers, to recognise the response
//	seed           an address through which a node joins
//	observer       a node that follows the cluster without a record of its own
//	overlay        the few peers to which a node keeps when connections are costly
//	mass start     many nodes starting at once, which slows their responses
//	isolated       having heard no member for a long time
//
// File names begin with their area. Start with coordinator_receive.go and coordinator_tick.go.
//
//	coordinator*   construction, routing of input, merging, timed work, the driver's API, snapshots
//	core*          shared state, randomness, envelopes, address proofs, round trips, datagram sizes
//	peers*         whom to send to, and by which network and address
//	detect_*       probes, suspicions and verdicts
//	gossip_*       spreading updates
//	sync_*         anti-entropy, table downloads and convergence
//	state_*        replication of member state
//	join*, leave*  seeds, joining, reconnecting and leaving
//	own_*          this node's record, and its return after being declared dead
//	partition_*    isolation and recovery; read the state machine in internal/partition/machine.go first
//	view*          views, their freshness, when they are published, and the saved membership
//	call_*         the application's RPCs
//	massstart*     signs of a mass start, for internal/pace, and the end of the wait for a busy seed
//	examiner.go    facts for hearsay doctor
//	release06.go   flags that only the previous release needs
//	inside.go      access for other packages of this module
//
// config*.go, event.go and stats.go have the public settings, events and counters.
//
// Data flows from envelopes into the record table (package internal/protocol/records), and from there to its readers:
//
//   - A probe: prober.probeNext, then handleAck or expire, detector.probed, accuse, step, declare. The waits are
//     in internal/protocol/suspicion/rules.go.
//   - A changed record: Coordinator.mergeRecords, detector.noteRecord, broadcaster.broadcast. Later,
//     viewPublisher.publish finds it in the table.
//   - A join: lifecycle.join, handleJoinAck, agreement.ask, handleDigest, in a large cluster download.step, lifecycle.finishJoining.
//   - A call: StartCall, callRelay.step and send; at the receiver, receive, TakeCalls and AnswerCall.
//   - The return of a dead member: own_selfstate.go.
//
// The files in testdata are transcripts of small clusters.
