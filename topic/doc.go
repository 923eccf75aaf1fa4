// Package topic sends messages to all members that subscribe to them, without a broker.
//
// A subscriber gets each message or, after it was published, a notice that it may have missed some. The messages of
// one sender arrive in order and at most once, and a notice comes before the messages that follow the gap. Nothing is
// stored or replayed, and publishing never waits.
//
// Declare a [Topic] with [New] or in the schema, and use it with a real or simulated node. The manual has a guide,
// [docs/guides/topics.md], with the assumptions of the guarantee.
//
// [docs/guides/topics.md]: https://github.com/hearsay-gossip/hearsay/blob/main/docs/guides/topics.md
package topic

// docs/internals/gossip.md explains the protocol. Its terms:
//
//   - An outbox has a sender's numbered messages of one topic, and a cursor is one subscriber's position in it.
//   - The floor is the number of the last message that an outbox has discarded, whether acknowledged or given up.
//   - A process is quiet until it opens its first publisher. Its record says so, and its end causes no notice.
//   - A farewell is the last state that a leaving member gossips, with its final floors.
//   - A sighting is a member's report of a short-lived process, which a subscriber may never have seen.
//
// "No silent loss" has two limits after a partition. If no member of the other side returns, a subscriber gets notices only for the
// publishers that it knew before, and only until they are forgotten. If the partition outlasts the retention of dead members, the
// subscriber must have known one of those that return, or the other side must still list the sender.
//
// The files:
//
//	topic, publisher       the public API
//	inside                 what the admin API needs beyond it
//	codec                  values as bytes, with the types of their fields
//	hub                    the state of all topics in one process, and its timer
//	hub_*                  following membership, advertising, leaving, describing types, and reporting
//	outbox, outbox_*       sending
//	inbox, subscription    receiving
//	peer, sightings        notices for the losses that a sender cannot report
//	limits                 sizes and times
