package livepage

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// moment is what the page of the member a is told at one time.
type moment struct {
	second int
	// b is the status of the other member and its generation, such as "up 1".
	b         string
	freshness string
	findings  []hearsay.Finding
	quorum    *frame.Quorum
	// want has the cards, each with "?" if it is unconfirmed, and then the new lines of the changes.
	want string
}

func (m moment) tell(t *testing.T, h *history) string {
	status, generation, _ := strings.Cut(m.b, " ")
	a, b := `{"id": "a", "generation": "1.00000001", "status": "up"}`, fmt.Sprintf(`{"id": "b", "generation": "%s.00000001", "status": %q}`, generation, status)
	members, examined := fmt.Sprintf(`"members": [%s, %s]`, a, b), []string{"a", "b"}
	if status != "up" {
		members, examined = fmt.Sprintf(`"members": [%s], "gone": [%s]`, a, b), examined[:1]
	}
	view := new(hearsay.View)
	if err := json.Unmarshal(fmt.Appendf(nil, `{"self": "a", "hash": "0000000000000001", "freshness": %q, %s}`, m.freshness, members), view); err != nil {
		t.Fatal(err)
	}
	at := time.Unix(int64(m.second)+1, 0)
	checked := result[hearsay.Diagnosis]{value: hearsay.Diagnosis{Findings: m.findings, Examined: examined}, at: at}
	o, changes := overviewOf(frame.Sample{At: at, Views: []*hearsay.View{view}, Quorum: m.quorum}, checked, result[inventory.Facts]{at: at}, h)
	var shown []string
	for _, c := range o.Problems {
		shown = append(shown, c.Kind+" "+c.Subject.String()+map[bool]string{true: "?"}[c.IsUnconfirmed])
	}
	for _, c := range changes {
		shown = append(shown, c.Text)
	}
	return strings.Join(shown, "; ")
}

func TestFindingEndsOnlyWhenSomeoneCanKnow(t *testing.T) {
	of := func(kind, id string) []hearsay.Finding { return []hearsay.Finding{{Kind: kind, Nodes: []string{id}}} }
	lock := func(leader string, isStranded bool) *frame.Quorum {
		return &frame.Quorum{Leader: leader, Locks: []frame.Lock{{Name: "backup", Member: "a", IsStranded: isStranded}}}
	}
	const stranded = "lock_stranded lock backup on a"
	noLeader, ready := new(frame.Quorum), &frame.Quorum{Leader: "a"}
	for name, moments := range map[string][]moment{
		"its reporter says so": {
			{0, "up 1", "current", of("clock", "b"), nil, "clock b; problem: clock"},
			{1, "up 1", "current", nil, nil, "resolved: clock"},
		},
		"its reporter dies and restarts": {
			{0, "up 1", "current", of("clock", "b"), nil, "clock b; problem: clock"},
			{1, "dead 1", "current", of(diagnosis.Dead, "b"), nil, "dead b"},
			{60, "up 2", "current", nil, nil, "clock b?"},
			{70, "up 2", "current", of("clock", "b"), nil, "clock b"},
			{80, "up 3", "current", nil, nil, "clock b?"},
			{100, "up 3", "current", nil, nil, "resolved: clock"},
		},
		"its reporter leaves": {
			{0, "up 1", "current", of("clock", "b"), nil, "clock b; problem: clock"},
			{1, "removed 1", "current", nil, nil, "resolved: clock"},
		},
		"the Raft leader dies": {
			{0, "up 1", "current", nil, lock("b", true), stranded + "; problem: lock_stranded (backup)"},
			{1, "removed 1", "current", nil, noLeader, stranded + "?"},
			{60, "removed 1", "current", nil, noLeader, stranded + "?"},
			{61, "removed 1", "current", nil, lock("a", false), stranded + "?"},
			{73, "removed 1", "current", nil, lock("a", true), stranded},
			{74, "removed 1", "current", nil, ready, "resolved: lock_stranded (backup)"},
		},
		"the node is cut off, and restarts alone": {
			{0, "dead 1", "stale", slices.Concat(of(diagnosis.CutOff, "a"), of("quorum_lost", "a")), noLeader, "cut_off a; problem: cut_off; problem: quorum_lost"},
			{1, "removed 1", "pending", of(diagnosis.NotJoined, "a"), nil, "not_joined a; problem: not_joined"},
			{60, "up 2", "current", nil, noLeader, "quorum_lost quorum?; resolved: not_joined"},
			{61, "up 2", "current", nil, ready, "resolved: quorum_lost"},
		},
	} {
		var h history
		for _, m := range moments {
			if got := m.tell(t, &h); got != m.want {
				t.Errorf("%s, second %d: got %q, want %q", name, m.second, got, m.want)
			}
		}
	}
}
