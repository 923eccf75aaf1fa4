package diagnosis

import "testing"

func TestWhatOldMembersMissIsNoFurtherFinding(t *testing.T) {
	all := findings{OfOldMembers([]string{"a"})}
	for _, kind := range []string{quorumDegraded, quorumLost, stateDiffers} {
		all.add(kind, "misses b", "start it", "a")
	}
	all.add(quorumLost, "misses b", "start it", "c")
	got := all.tidy()
	if len(got) != 2 || got[0].Kind != MemberTooOld || List(got[1].Nodes) != "c" {
		t.Errorf("the findings are %v", got)
	}
}
