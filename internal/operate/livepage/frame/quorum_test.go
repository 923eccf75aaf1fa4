package frame

import (
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay"
)

func TestQuorumAgreesWithTheView(t *testing.T) {
	voters := []Voter{{"a", "", true}, {"b", "", true}, {"c", "", true}}
	for _, test := range []struct {
		state    string
		b, c     hearsay.Member
		findings []hearsay.Finding
		want     string
	}{
		{"ready", up("b"), dead("c"), nil, "ready true false"},
		{"ready", dead("b"), dead("c"), nil, "no_leader false false"},
		{"no_leader", up("b"), up("c"), nil, "no_leader true true"},
		{"no_leader", up("b"), up("c"), []hearsay.Finding{{Kind: "cut_off"}}, "no_leader false false"},
	} {
		s := Sample{Views: []*hearsay.View{view("a", 1, up("a"), test.b, test.c)}, Findings: test.findings, Quorum: &Quorum{State: test.state, Voters: voters}}
		f, _ := new(Recorder).Next(s)
		if q := f.Quorum; fmt.Sprintf("%s %v %v", q.State, q.Voters[1].Present, q.Voters[2].Present) != test.want || !q.Voters[0].Present {
			t.Errorf("got %+v, want %s", q, test.want)
		}
	}
}
