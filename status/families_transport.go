package status

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// loopFamilies contain gossiper.Stats and eventstream.Stats.
var loopFamilies = []family{
	newCounter("loop_steps", "Steps of the node's loop.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.Steps }),
	newCounter("loop_handled", "Envelopes and notices that the loop has passed to the protocol.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.Handled }),
	newCounter("loop_notices", "Transport notifications processed, such as a closed port. Included in loop_handled.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.Notices }),
	newCounter("loop_sent", "Envelopes that the transport has accepted.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.Sent }),
	newCounter("loop_sends_failed", "Envelopes that the transport rejected.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.SendsFailed }),
	newCounter("loop_polls_failed", "Errors when polling the transport.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.PollsFailed }),
	newCounter("loop_overruns", "Loop steps that left queued messages unprocessed.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.Overruns }),
	newCounter("events_published", "Events that the node has published.",
		func(s *hearsay.Stats) uint64 { return s.Gossiper.Published }),
	newCounter("events_missed", "Events that slow subscribers have lost, counted once for each subscriber.",
		func(s *hearsay.Stats) uint64 { return s.Events.Missed }),
	newGauge("event_subscribers", "Active subscribers to the node's events.",
		func(s *snapshot) float64 { return float64(s.stats.Events.Subscribers) }),
}

// newByNetwork returns a family with one sample for each network. The total is
// the sum of the samples.
func newByNetwork(name string, kind kind, help string, value func(*transport.Stats) float64) family {
	return family{name, kind, help, func(s *snapshot, add func(float64, ...Label)) {
		for _, network := range slices.Sorted(maps.Keys(s.stats.Networks)) {
			part := s.stats.Networks[network]
			add(value(&part), Label{"network", network})
		}
	}}
}

// transportFamilies contain transport.Stats.
var transportFamilies = []family{
	newByNetwork("transport_sent", counter, "Envelopes that were accepted for sending.",
		func(s *transport.Stats) float64 { return float64(s.Sent) }),
	newByNetwork("transport_received", counter, "Envelopes that were received and not dropped.",
		func(s *transport.Stats) float64 { return float64(s.Received) }),
	newByNetwork("transport_sent_bytes", counter, "Bytes of the envelopes in transport_sent, without framing.",
		func(s *transport.Stats) float64 { return float64(s.SentBytes) }),
	newByNetwork("transport_received_bytes", counter, "Bytes of the envelopes in transport_received, without framing.",
		func(s *transport.Stats) float64 { return float64(s.ReceivedBytes) }),
	newByNetwork("transport_received_plaintext", counter, "Envelopes in transport_received that arrived over UDP in plaintext.",
		func(s *transport.Stats) float64 { return float64(s.ReceivedPlaintext) }),
	newByNetwork("transport_notices", counter, "Notices about targets, for example that a port is closed.",
		func(s *transport.Stats) float64 { return float64(s.Notices) }),
	newByNetwork("transport_handshakes", counter, "Connections that were established by either side.",
		func(s *transport.Stats) float64 { return float64(s.Handshakes) }),
	newByNetwork("transport_handshakes_failed", counter, "Connections that this node could not establish.",
		func(s *transport.Stats) float64 { return float64(s.HandshakesFailed) }),
	newByNetwork("transport_queued", gauge, "Envelopes queued for sending.",
		func(s *transport.Stats) float64 { return float64(s.Queued) }),
	newByNetwork("transport_waiting", gauge, "Envelopes and notices queued for the node's loop.",
		func(s *transport.Stats) float64 { return float64(s.Waiting) }),
	newByNetwork("transport_connections", gauge, "Open connections.",
		func(s *transport.Stats) float64 { return float64(s.Connections) }),
	{"transport_dropped", counter, "Messages that were dropped when sending or receiving, by cause.", addByCause},
}

func addByCause(s *snapshot, add func(float64, ...Label)) {
	for _, network := range slices.Sorted(maps.Keys(s.stats.Networks)) {
		for cause, count := range s.stats.Networks[network].Dropped {
			add(float64(count), Label{"network", network}, Label{"cause", causeName(transport.DropCause(cause))})
		}
	}
}
