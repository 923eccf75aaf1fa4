package suspicion

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// Report summarises one protocol period.
type Report struct {
	// Sent counts the probes that were started.
	Sent int
	// Acks and Nacks count the answers to this node's own probes. They prove that
	// it can send and receive.
	Acks, Nacks int
	// Voided counts probes with a deadline that this node missed, and Troubles the
	// transport errors with a local cause.
	Voided, Troubles int
}

// HasAnswers reports whether this node received any answer in the period.
func (r *Report) HasAnswers() bool { return r.Acks+r.Nacks > 0 }

// Outcome is the result of one complete probe. If it was not acked, it failed. A
// probe whose deadline this node missed has no outcome.
type Outcome struct {
	Subject records.Subject
	// Acked: the subject answered, directly or through a helper.
	Acked bool
	// Helpers counts the helpers of the last round, and Nacks the helpers of all
	// rounds that got no answer either.
	Helpers, Nacks int
	// Requests counts the helpers of all rounds.
	Requests int
	// Answers counts the answers to any of this node's probes between the
	// beginning of the period and the end of this probe.
	Answers int
	// Hard is evidence that needs no second observer: EvidenceWrongIdentity or
	// EvidenceUnreachable. Otherwise EvidenceUnspecified.
	Hard hearsayv1.Evidence
}

// Evidence returns the strongest evidence of a failed probe.
func (o *Outcome) Evidence() hearsayv1.Evidence {
	switch {
	case o.Hard != hearsayv1.EvidenceUnspecified:
		return o.Hard
	case o.Nacks > 0:
		return hearsayv1.EvidenceNack
	}
	return hearsayv1.EvidenceSilence
}

// IsConfirmedFailure reports whether the probe failed, and proves more than that this node
// received no answer.
func (o *Outcome) IsConfirmedFailure() bool {
	if o.Acked {
		return false
	}
	switch o.Hard {
	case hearsayv1.EvidenceWrongIdentity:
		return true
	case hearsayv1.EvidenceUnreachable:
		// This node's own network may have reported it, unless the network
		// carried another answer.
		return o.Nacks > 0 || o.Answers > 0
	}
	return o.Nacks > 0
}

// IsRefused reports whether the probe has found a closed port, and no helper has reached the member.
func (o *Outcome) IsRefused() bool { return !o.Acked && o.Hard == hearsayv1.EvidenceUnreachable }

// HasSilentHelpers reports whether so many helpers have not replied that they may have failed too.
func (o *Outcome) HasSilentHelpers() bool { return 4*o.Nacks < 3*o.Requests }

// MaxRounds is how many times a probe is made before its failure counts. With
// 25 % packet loss, one probe with three helpers fails 6 times in 100 although
// the target is healthy, and three probes fail 2 times in 10,000.
const MaxRounds = 3

// IsConfirmer reports whether the table's own node is one of the count members that probe a suspect: the live members
// of lowest rendezvous rank for the suspect's generation. Every node computes the same ones, so that accusations
// arrive together instead of when each member's regular probe reaches the suspect.
//
// Members that share a network with the suspect count only each other. Otherwise none of
// them may be able to probe a suspect on a network that few members have.
//
// Suspects do not count, nor do the accusers, nor members that this node has never heard, because they may not exist.
//
// Most nodes find enough members of lower rank long before the end of the list.
func IsConfirmer(table *records.Table, suspect *records.Entry, count int) bool {
	self := table.SelfKey()
	own, before := records.RendezvousRank(self, suspect.Key(), suspect.Generation()), 0
	isDirect := table.Self() != nil && records.ShareNetwork(table.Self().Endpoints(), suspect.Endpoints())
	for _, e := range table.Heard() {
		if _, isAccuser := suspect.Accusation(e.Key()); isAccuser || e == suspect || e.Accused() {
			continue
		}
		if isDirect && !records.ShareNetwork(e.Endpoints(), suspect.Endpoints()) {
			continue
		}
		rank := records.RendezvousRank(e.Key(), suspect.Key(), suspect.Generation())
		if rank < own || rank == own && e.Key() < self {
			before++
			if before == count {
				return false
			}
		}
	}
	return true
}

// WorstHealth is the highest local health score.
const WorstHealth = 7

// LocalHealth is a node's opinion of itself, from 0, healthy, to WorstHealth
// (Lifeguard §IV.A, Local Health Multiplier). It rises with each event that the
// node itself has probably caused.
type LocalHealth struct {
	Score int
	// isWorse: the score rose in this period.
	isWorse bool
}

// Worsen raises the score.
func (h *LocalHealth) Worsen() {
	h.Score = min(h.Score+1, WorstHealth)
	h.isWorse = true
}

// Probed handles the outcome of a probe. If helpers were asked and none of them
// answered either, the fault is probably this node's own.
func (h *LocalHealth) Probed(o Outcome) {
	if !o.Acked && o.Nacks == 0 && o.Helpers > 0 && o.Hard == 0 {
		h.Worsen()
	}
}

// EndPeriod ends a period. The score improves if the node received answers and
// there was no sign of a local fault.
func (h *LocalHealth) EndPeriod(report Report) {
	switch {
	case report.Voided+report.Troubles > 0:
		h.Worsen()
	case report.HasAnswers() && !h.isWorse:
		h.Score = max(h.Score-1, 0)
	}
	h.isWorse = false
}
