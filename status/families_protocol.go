package status

import (
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/membership"
)

// protocolFamilies contain membership.Stats.
var protocolFamilies = []family{
	newCounter("envelopes_handled", "Envelopes that the protocol has processed.",
		func(s *hearsay.Stats) uint64 { return s.Membership.EnvelopesHandled }),
	newCounter("envelopes_refused", "Envelopes that the protocol rejected.",
		func(s *hearsay.Stats) uint64 { return s.Membership.EnvelopesRefused }),
	newCounter("parts_ignored", "Parts of envelopes that this version does not use.",
		func(s *hearsay.Stats) uint64 { return s.Membership.PartsIgnored }),
	newCounter("notices_handled", "Transport notices that the protocol has processed.",
		func(s *hearsay.Stats) uint64 { return s.Membership.NoticesHandled }),
	newCounter("quarantined_inputs", "Envelopes and notices that were ignored because of a quarantine.",
		func(s *hearsay.Stats) uint64 { return s.Membership.QuarantinedInputs }),
	newCounter("records_known", "Received records without new data.",
		func(s *hearsay.Stats) uint64 { return s.Membership.RecordsKnown }),
	newCounter("records_changed", "Received records that changed the member table.",
		func(s *hearsay.Stats) uint64 { return s.Membership.RecordsChanged }),
	newCounter("records_refused", "Received records and suspicions that were rejected.",
		func(s *hearsay.Stats) uint64 { return s.Membership.RecordsRefused }),
	newCounter("records_answered", "Records sent in responses.",
		func(s *hearsay.Stats) uint64 { return s.Membership.RecordsAnswered }),
	newCounter("probes_sent", "Probes that were started.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ProbesSent }),
	newCounter("probes_failed", "Probes without an ack.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ProbesFailed }),
	newCounter("probes_skipped", "Probes that were not sent because no address of the member was usable.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ProbesSkipped }),
	newCounter("probes_voided", "Probes without a result because the node itself missed their deadline.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ProbesVoided }),
	newCounter("fallback_answers", "Probes that were answered over a fallback route.",
		func(s *hearsay.Stats) uint64 { return s.Membership.FallbackAnswers }),
	newCounter("accusations", "Suspicions raised by this node.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Accusations }),
	newCounter("deaths_declared", "Members that this node has declared dead.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Declared }),
	newCounter("refutations", "Times this node refuted a suspicion or a report of its death.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Refutations }),
	newCounter("returns", "Times this node returned after being declared dead.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Returns }),
	newCounter("generations", "Generations that the node has started after the first one, without a restart.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Generations }),
	newCounter("generations_exhausted", "Generations that could not start because the counter of the node ID has reached its maximum.",
		func(s *hearsay.Stats) uint64 { return s.Membership.GenerationsExhausted }),
	newCounter("comparisons_sent", "Anti-entropy exchanges started by this node.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ComparisonsSent }),
	newCounter("comparisons_answered", "Anti-entropy exchanges answered by this node.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ComparisonsAnswered }),
	newCounter("challenges", "Challenges that were sent to unverified addresses.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Challenges }),
	newCounter("calls_started", "Outgoing calls, counted once per receiver.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsStarted }),
	newCounter("calls_failed", "Outgoing calls that failed, including handler errors, counted once per receiver.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsFailed }),
	newCounter("calls_repeated", "Call messages retransmitted after a timeout.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsRepeated }),
	newCounter("calls_handled", "Incoming calls that ran a handler.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsHandled }),
	newCounter("calls_deferred", "Times a caller was told to retry because this node was at capacity or had just started.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsDeferred }),
	newCounter("joins_sent", "Join requests that were sent.",
		func(s *hearsay.Stats) uint64 { return s.Membership.JoinsSent }),
	newCounter("joins_answered", "Join requests that were answered.",
		func(s *hearsay.Stats) uint64 { return s.Membership.JoinsAnswered }),
	newCounter("reconnect_attempts", "Probes that were sent to dead members and to seeds.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ReconnectAttempts }),
	newCounter("state_deltas", "Member state deltas applied.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateDeltas }),
	newCounter("state_changes", "Member state changes received.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateChanged }),
	newCounter("state_refused", "Member state changes rejected for exceeding the limit.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateRefused }),
	newCounter("state_ignored", "Member state deltas ignored because they belong to an unknown or dead member, or to another generation.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateIgnored }),
	newCounter("state_replaced", "Times this node republished its state because another node had an incorrect replica.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateReplaced }),
	newCounter("state_requests", "Requests sent for member state.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateRequests }),
	newCounter("state_answers", "Member state deltas sent in responses.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateAnswers }),
	newCounter("answers_withheld", "Responses to unverified addresses that were withheld because they were larger than the request.",
		func(s *hearsay.Stats) uint64 { return s.Membership.AnswersWithheld }),
	newCounter("outbound_dropped", "Envelopes that were dropped because the node's loop was too slow to send them.",
		func(s *hearsay.Stats) uint64 { return s.Membership.OutboundDropped }),
	newCounter("sent_to_other_zones_bytes", "Bytes of the envelopes for members in other zones, without framing.",
		func(s *hearsay.Stats) uint64 { return s.Membership.BytesToOtherZones }),
	newGauge("open_calls", "Responses that outgoing calls are waiting for.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.OpenCalls) }),
	newGauge("running_handlers", "Incoming calls being handled.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.RunningHandlers) }),
	newGauge("waiting_updates", "Updates queued for a gossip round.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.WaitingUpdates) }),
	newGauge("waiting_states", "Members whose state updates are queued for a gossip round.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.WaitingStates) }),
	newGauge("state_gaps", "Members whose state is incomplete on this node.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.StateGaps) }),
	newGauge("state_memory_bytes", "Memory used by the state of all other members.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.StateMemory) }),
	newGauge("probe_timeout_seconds", "The current probe timeout.",
		func(s *snapshot) float64 { return s.stats.Membership.ProbeTimeout.Seconds() }),
	newGauge("round_trip_seconds", "The smoothed round-trip time of probes (RFC 6298), or 0 before the first ack.",
		func(s *snapshot) float64 { return s.stats.Membership.RoundTrip.Seconds() }),
	newGauge("local_health", "The local health score of Lifeguard: 0 is healthy, 7 is the worst.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.LocalHealth) }),
}

// waitFamilies contain the histogram membership.Stats.ConvergenceWaits.
var waitFamilies = []family{
	{"convergence_wait_seconds", histogram, "Time that WaitConverged took until all live members had confirmed every change.",
		func(*snapshot, func(float64, ...Label)) {}},
	{"convergence_wait_seconds_bucket", part, "Waits in convergence_wait_seconds of at most le seconds.", addWaits},
	{"convergence_wait_seconds_sum", part, "Sum of the times in convergence_wait_seconds.",
		func(s *snapshot, add func(float64, ...Label)) { add(s.stats.Membership.ConvergenceWaits.Sum.Seconds()) }},
	{"convergence_wait_seconds_count", part, "Number of waits in convergence_wait_seconds.",
		func(s *snapshot, add func(float64, ...Label)) {
			add(float64(s.stats.Membership.ConvergenceWaits.Count))
		}},
}

func addWaits(s *snapshot, add func(float64, ...Label)) {
	waits := &s.stats.Membership.ConvergenceWaits
	for i, bound := range membership.DurationBounds {
		add(float64(waits.Buckets[i]), boundLabel(bound))
	}
	add(float64(waits.Count), Label{"le", "+Inf"})
}

func boundLabel(bound time.Duration) Label {
	le := strconv.FormatFloat(bound.Seconds(), 'f', -1, 64)
	if !strings.Contains(le, ".") {
		le += ".0" // as OpenMetrics requires
	}
	return Label{"le", le}
}
