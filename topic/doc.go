// Package topic sends messages to all members that subscribe to them, without a broker.
//
// A subscriber gets each message or, after it was published, a notice that it may have missed some. The messages of
// one sender arrive in order and at most once, and a notice comes before the messages that follow the gap. Nothing is
// stored or replayed, and publishing never waits.
//
// Declare a [Topic] with [New] or in the schema, and use it with a real or simulated node. The manual has a guide,
// docs/guides/topics.md, and the assumptions of the guarantee, docs/reference/topic-guarantees.md.
package topic
