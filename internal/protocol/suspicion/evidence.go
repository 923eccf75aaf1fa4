package suspicion

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file judges the results of probes. A node probes a member directly, and without an ack asks other members, the
// helpers, to probe it too. A helper that gets no ack either replies with a nack. That is one round. A failed probe alone
// proves little, because the fault may be the prober's own. So the node accuses the member (gossips a suspicion) only after
// a confirmed failure.

// Report summarises this node's own probes in one probe interval.
type Report struct {
	// Sent counts the probes that were started.
	Sent int
	// Acks counts the acks, whether direct or through a helper.
	Acks int
	// Nacks counts the nacks of helpers. Like acks, they prove that this node can send and receive.
	Nacks int
	// Voided counts the probes that were dropped without an outcome, because this node was late or many nodes were starting.
	Voided int
	// LocalErrors counts the transport errors with a local cause.
	LocalErrors int
}

// HasAnswers reports whether this node received any ack or nack in the interval.
func (r *Report) HasAnswers() bool { return r.Acks+r.Nacks > 0 }

// Outcome is the result of one complete probe. If it was not acked, it failed. A
// probe whose deadline this node missed has no outcome.
type Outcome struct {
	// Subject is the probed member, with its generation and incarnation at the start of the probe.
	Subject records.Subject
	// Acked is true if the member responded, directly or through a helper.
	Acked bool
	// Helpers counts the helpers that the last round has asked.
	Helpers int
	// Nacks counts the nacks of all rounds.
	Nacks int
	// Requests counts the requests to helpers in all rounds.
	Requests int
	// Answers counts the acks and nacks for any of this node's probes, from the start of the probe interval in which this
	// probe ended. If it is not 0, this node's network works.
	Answers int
	// HasHardEvidence is evidence beyond silence: EvidenceWrongIdentity if another process responded at the member's address, or
	// EvidenceUnreachable if its port is closed. Otherwise it is EvidenceUnspecified.
	HasHardEvidence hearsayv1.Evidence
}

// Evidence returns the strongest evidence of a failed probe.
func (o *Outcome) Evidence() hearsayv1.Evidence {
	switch {
	case o.HasHardEvidence != hearsayv1.EvidenceUnspecified:
		return o.HasHardEvidence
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
	switch o.HasHardEvidence {
	case hearsayv1.EvidenceWrongIdentity:
		return true
	case hearsayv1.EvidenceUnreachable:
		// A fault of this node's own network can cause the same error, so some other response must have got through.
		return o.Nacks > 0 || o.Answers > 0
	}
	return o.Nacks > 0
}

// FoundPortClosed reports whether the probe has found a closed port, and no helper has reached the member.
func (o *Outcome) FoundPortClosed() bool {
	return !o.Acked && o.HasHardEvidence == hearsayv1.EvidenceUnreachable
}

// HasSilentHelpers reports whether so many helpers have not replied that they may have failed too.
func (o *Outcome) HasSilentHelpers() bool { return 4*o.Nacks < 3*o.Requests }

// MaxRounds is how many times a probe is made before its failure counts. With
// 25 % packet loss, one probe with three helpers fails 6 times in 100 although
// the target is healthy, and three probes fail 2 times in 10,000.
const MaxRounds = 3

// IsConfirmer reports whether this node is one of the count confirmers of a suspect: the members that probe it as soon as
// they learn of the suspicion. They are chosen by rendezvous hashing, so the nodes agree on them without a message. Further
// accusations then arrive together, and not only when each member's regular probe happens to reach the suspect.
//
// The function counts the candidates that rank before this node, and usually stops early. Suspects and accusers are no
// candidates, nor are members that this node has never heard from, which may not exist. If this node shares a network with
// the suspect, only members that do so too are candidates. Otherwise a suspect on a rare network might get no confirmer
// that can reach it.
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
		winsTie := rank == own && e.Key() < self
		if rank < own || winsTie {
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
	// Score is the current value, which the node reports as a metric.
	Score int
	// isWorse is true if Worsen was called in the current probe interval.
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
	heardNothing := !o.Acked && o.Nacks == 0 && o.HasHardEvidence == hearsayv1.EvidenceUnspecified
	if heardNothing && o.Helpers > 0 {
		h.Worsen()
	}
}

// EndPeriod ends a probe interval. The score improves if the node received answers and
// there was no sign of a local fault.
func (h *LocalHealth) EndPeriod(report Report) {
	switch {
	case report.Voided+report.LocalErrors > 0:
		h.Worsen()
	case report.HasAnswers() && !h.isWorse:
		h.Score = max(h.Score-1, 0)
	}
	h.isWorse = false
}
