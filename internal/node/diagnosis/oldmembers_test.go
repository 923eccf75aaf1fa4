package diagnosis

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/membership"
)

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

func TestVersionOfOldMembersIsNoFurtherFinding(t *testing.T) {
	upgraded := healthy("a")
	upgraded.Reported = []Finding{OfOldMembers([]string{"b", "c"})}
	answers := []membership.Answer{{ID: "a", HasAnswered: true, Report: firstAnswer(upgraded, map[string]string{SettingVersion: "v2"}, 1000)}}
	for _, id := range []string{"b", "c"} {
		answers = append(answers, membership.Answer{ID: id, HasAnswered: true, Report: firstAnswer(healthy(id), map[string]string{SettingVersion: "v1"}, 1000)})
	}
	if got := Combine(upgraded, answers, 0).Findings; len(got) != 1 || got[0].Kind != MemberTooOld {
		t.Errorf("the findings are %v", got)
	}
}
