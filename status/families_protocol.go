package status

import (
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/membership"
)

// protocolFamilies contain membership.Stats.
var protocolFamilies = []family{
	newCounter("envelopes_handled", "Envelopes that the protocol has processed.",
		func(s *hearsay.Stats) uint64 { return s.Membership.EnvelopesHandled }),
	newCounter("envelopes_refused", "Envelopes that the protocol has refused.",
		func(s *hearsay.Stats) uint64 { return s.Membership.EnvelopesRefused }),
	newCounter("parts_ignored", "Parts of envelopes that this version does not use.",
		func(s *hearsay.Stats) uint64 { return s.Membership.PartsIgnored }),
	newCounter("notices_handled", "Transport notices that the protocol has processed.",
		func(s *hearsay.Stats) uint64 { return s.Membership.NoticesHandled }),
	newCounter("quarantined_inputs", "Envelopes and notices that were ignored because of a quarantine.",
		func(s *hearsay.Stats) uint64 { return s.Membership.QuarantinedInputs }),
	newCounter("records_known", "Received records without new data.",
		func(s *hearsay.Stats) uint64 { return s.Membership.RecordsKnown }),
	newCounter("records_changed", "Received records that have changed the table.",
		func(s *hearsay.Stats) uint64 { return s.Membership.RecordsChanged }),
	newCounter("records_refused", "Received records and accusations that were refused.",
		func(s *hearsay.Stats) uint64 { return s.Membership.RecordsRefused }),
	newCounter("records_answered", "Records that were sent in answers.",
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
	newCounter("accusations", "Accusations that this node has made.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Accusations }),
	newCounter("deaths_declared", "Members that this node has declared dead.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Declared }),
	newCounter("refutations", "Accusations and verdicts about this node that it has refuted.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Refutations }),
	newCounter("returns", "Returns of this node after other members had declared it dead.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Returns }),
	newCounter("generations", "Generations that the node has started after the first one, without a restart.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Generations }),
	newCounter("generations_exhausted", "Generations that could not start because the counter of the node ID has reached its maximum.",
		func(s *hearsay.Stats) uint64 { return s.Membership.GenerationsExhausted }),
	newCounter("comparisons_sent", "Comparisons of tables that this node has started (anti-entropy).",
		func(s *hearsay.Stats) uint64 { return s.Membership.ComparisonsSent }),
	newCounter("comparisons_answered", "Comparisons of tables that this node has answered (anti-entropy).",
		func(s *hearsay.Stats) uint64 { return s.Membership.ComparisonsAnswered }),
	newCounter("challenges", "Challenges that were sent to unverified addresses.",
		func(s *hearsay.Stats) uint64 { return s.Membership.Challenges }),
	newCounter("calls_started", "Calls that this node has made, once for each receiver.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsStarted }),
	newCounter("calls_failed", "Calls of this node that have ended without a response, once for each receiver.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsFailed }),
	newCounter("calls_repeated", "Messages of calls that were not answered in time, and are sent again.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsRepeated }),
	newCounter("calls_handled", "Calls of other members that have run a handler.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsHandled }),
	newCounter("calls_deferred", "Answers that a caller must try again, because this node is full or has just started.",
		func(s *hearsay.Stats) uint64 { return s.Membership.CallsDeferred }),
	newCounter("joins_sent", "Join requests that were sent.",
		func(s *hearsay.Stats) uint64 { return s.Membership.JoinsSent }),
	newCounter("joins_answered", "Join requests that were answered.",
		func(s *hearsay.Stats) uint64 { return s.Membership.JoinsAnswered }),
	newCounter("reconnect_attempts", "Probes that were sent to dead members and to seeds.",
		func(s *hearsay.Stats) uint64 { return s.Membership.ReconnectAttempts }),
	newCounter("state_deltas", "Deltas of replicated state that were applied.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateDeltas }),
	newCounter("state_changes", "Changes of replicated state that were received.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateChanged }),
	newCounter("state_refused", "Changes of replicated state that exceeded the limit.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateRefused }),
	newCounter("state_ignored", "Deltas of replicated state of unknown or dead members, or of other generations.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateIgnored }),
	newCounter("state_replaced", "Times that this node published its state again because another node held false state of it.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateReplaced }),
	newCounter("state_requests", "Requests for replicated state that were sent.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateRequests }),
	newCounter("state_answers", "Deltas of replicated state that were sent in answers.",
		func(s *hearsay.Stats) uint64 { return s.Membership.StateAnswers }),
	newCounter("answers_withheld", "Answers that were not sent because they would be larger than the request, to an unverified address.",
		func(s *hearsay.Stats) uint64 { return s.Membership.AnswersWithheld }),
	newCounter("outbound_dropped", "Envelopes that were dropped because the node's loop was too slow to send them.",
		func(s *hearsay.Stats) uint64 { return s.Membership.OutboundDropped }),
	newCounter("sent_to_other_zones_bytes", "Bytes of the envelopes for members in other zones, without framing.",
		func(s *hearsay.Stats) uint64 { return s.Membership.BytesToOtherZones }),
	newGauge("open_calls", "Answers for which the calls of this node wait.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.OpenCalls) }),
	newGauge("running_handlers", "Calls of other members that this node handles at present.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.RunningHandlers) }),
	newGauge("waiting_updates", "Updates that wait for a gossip round.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.WaitingUpdates) }),
	newGauge("waiting_states", "Members whose updates of replicated state wait for a gossip round.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.WaitingStates) }),
	newGauge("state_gaps", "Members whose replicated state this node holds only in part.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.StateGaps) }),
	newGauge("state_memory_bytes", "The memory for the replicated state of all other members.",
		func(s *snapshot) float64 { return float64(s.stats.Membership.StateMemory) }),
	newGauge("probe_timeout_seconds", "The present timeout of a probe.",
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
		le := strconv.FormatFloat(bound.Seconds(), 'f', -1, 64)
		if !strings.Contains(le, ".") {
			le += ".0" // as OpenMetrics requires
		}
		add(float64(waits.Buckets[i]), Label{"le", le})
	}
	add(float64(waits.Count), Label{"le", "+Inf"})
}
