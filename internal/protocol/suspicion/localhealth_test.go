package suspicion

import (
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

func TestLocalHealthFollowsSignsOfLocalFault(t *testing.T) {
	answered := Report{Sent: 1, Acks: 1}
	var h LocalHealth
	for _, o := range []Outcome{
		{Helpers: 3},
		{Helpers: 3, Nacks: 1},
		{Helpers: 3, Acked: true},
		{},
		{Helpers: 3, HasHardEvidence: hearsayv1.EvidenceUnreachable},
	} {
		h.Probed(o)
	}
	if h.Score != 1 {
		t.Fatalf("score %d, want 1: only a probe without any answer counts", h.Score)
	}
	h.EndPeriod(answered)
	if h.Score != 1 {
		t.Fatal("the period of the fault improved the score")
	}
	h.EndPeriod(Report{Sent: 1})
	h.EndPeriod(answered)
	if h.Score != 0 {
		t.Fatal("a good period did not improve the score")
	}
	h.EndPeriod(answered)
	h.EndPeriod(Report{Acks: 1, Voided: 1})
	h.EndPeriod(Report{Acks: 1, LocalErrors: 3})
	if h.Score != 2 {
		t.Fatalf("score %d after a late tick and a transport error, want 2", h.Score)
	}
	for range 20 {
		h.Worsen()
	}
	if h.Score != WorstHealth {
		t.Fatalf("score %d, want at most %d", h.Score, WorstHealth)
	}
}
