// Package membership runs the gossip protocol of one node as a deterministic state
// machine.
//
// Most programs need only its public types, which package hearsay re-exports: Member,
// View, Event. Package gossiper drives a Coordinator with a transport and a ticker. The
// rules of the protocol, with their reasons, are in docs/internals/protocol.md.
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
// # Finding your way in the code
//
// Each file has one part of the protocol, or one job of a part. A part calls only those below it:
//
//	coordinator   routes each input to the parts: Handle, Tick; heldjoin, heldstranger: those that an isolated node delays
//	examiner      what an operator needs to know; no other part depends on it
//	callrelay     calls of the application; callgreeter: to silent members; no other part depends on them
//	lease         whether the node is in contact with a majority, and why that is safe; lastrun: after a
//	              restart; shortfall: whom it lacks for one; grant: its phases
//	checklist     whether all members have what was there at some time, in a cluster that keeps changing
//	visibility    turns the table into views and events; majority counts the living and the dead
//	reaper        which dead members are no longer listed
//	assessor      the freshness of the view; outage: the members that have fallen silent together
//	lifecycle     takes the node through its stages:
//	                join, by the rules of joinphase; joinmessage: Join and JoinAck; joinrequest: later joins;
//	                duplicate: other processes with the node's ID
//	                seed, seedlist; seedcontact: when each is asked; seedsearch: those that restart;
//	                seedbalancer: those that lead to several nodes
//	                reconnect; leave
//	deadrelay     tells joining nodes of the dead
//	leaveinquiry  finds out after a split which of the dead have left
//	ownrecord     publishes the node's record; its standing decides how it refutes and returns from the dead;
//	              ownservices: which services are in it; servicelist: all of them, as views read them
//	linkcheck     whether the node's own link loses most packets
//	addresscheck  whether members reach the node's endpoints
//	agreement     asks members until enough of them have this node's table; tally: which of them do
//	probeSeries      asks all members, for the tally, the checklist, the lease and the examiner
//	download      fetches a whole table, page by page
//	staterelay    merges member state:
//	                ownstate: writes; statechange: what users learn; falsestate: what the owner has not written
//	                stategap, gapqueue: what is missing; staterequest, stateanswer: how it is fetched; statewire;
//	                statestream: when a request is repeated over a reliable network
//	detector      suspects members and declares deaths; sweep: many at once; closedport: with proof; history: who was
//	              slow; isolation: if nobody answers; recovery: after that; watch: its timers for a member
//	reconciler    compares two tables
//	observer      gives up records that no member confirms, on an observer
//	prober        direct and indirect probes; linklog: those that needed a second attempt; proberelay: for others
//	courier       delivers the node's writes to the other zones
//	greeter       connects to overlay peers, paced by their responses
//	broadcaster   passes updates on
//	peers         whom to send to, and at which address; quarantine: whom not; zonemap: in which zone;
//	              routecheck: on which network
//	distance      round trips by member and zone, and the waits that follow from them
//	pathmtu       how large a datagram may be; finds paths on which large ones vanish
//	pace          how long to wait, whom to contact and whether silence is evidence, while many nodes start;
//	              the coordinator's crowd computes it
//	core          time and table, the outbox, and the proof of a sender's address
//
// The one call upwards is for the header of an envelope, which Coordinator.writeHeader writes.
//
// Data flows from envelopes into the record table (package internal/protocol/records), and from there to its readers:
//
//   - A probe: prober.probeNext, then handleAck or expire, detector.probed, accuse, step, declare. The waits are
//     in internal/protocol/suspicion/rules.go.
//   - A changed record: Coordinator.mergeRecords, detector.noteRecord, broadcaster.broadcast. Later,
//     visibility.publish finds it in the table.
//   - A join: lifecycle.join, handleJoinAck, agreement.ask, handleDigest, in a large cluster download.step, lifecycle.finishJoining.
//   - A call: StartCall, callRelay.step and send; at the receiver, receive, TakeCalls and AnswerCall.
//   - The return of a dead member: standing.go.
//
// The files in testdata are transcripts of small clusters.
package membership
