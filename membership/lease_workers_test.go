package membership

import (
	"slices"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

func TestPollThatLacksOnlyWorkers(t *testing.T) {
	// The first letter of an ID is its kind: a user of leases, a worker, or a member whose record is full.
	features := map[byte]uint64{'c': records.FeatureContender, 'w': records.FeatureWorker, 'f': 0}
	for _, c := range []struct {
		name                              string
		voting, silent, dead, provisional []string
		want                              bool
	}{
		{name: "all users", voting: []string{"c1", "c2"}, want: true},
		{name: "silent worker", voting: []string{"c1", "c2"}, silent: []string{"w1"}, want: true},
		{name: "one provisional", voting: []string{"c1", "c2"}, provisional: []string{"c1"}, want: true},
		{name: "all provisional", voting: []string{"c1", "w1"}, provisional: []string{"c1"}},
		{name: "silent user", voting: []string{"c1", "c2"}, silent: []string{"c3"}},
		{name: "dead user", voting: []string{"c1", "c2"}, dead: []string{"c3"}},
		{name: "dead member without features", voting: []string{"c1", "c2"}, dead: []string{"f1"}},
		{name: "live member without features", voting: []string{"c1", "c2", "f1"}},
		{name: "cut off", voting: []string{"c1"}, silent: []string{"w1", "w2"}},
	} {
		v := voterSet{table: tableOf(t), deaths: deathList{}, provisional: map[string]bool{}}
		dead := append(c.dead, "w6", "w7", "w8", "w9")
		var live []Member
		for i, id := range slices.Concat(c.voting, c.silent, dead) {
			merge(t, v.table, id, func(record *hearsayv1.NodeRecord) {
				part := ownerAt(byte(i+1), hearsayv1.NodeStatusUp)
				part.Features = features[id[0]]
				record.Owner = part.AppendTo(nil)
			})
			if slices.Contains(dead, id) {
				v.deaths.note(id, StatusUp, StatusDead, 1, 1)
			} else {
				live = append(live, Member{ID: id, Status: StatusUp})
			}
			v.setProvisional(id, slices.Contains(c.provisional, id))
		}
		view := new(ViewBuilder).Apply(TopologyUpdated{View: &View{}, Full: true, Changed: live})
		if got := v.isWon(view, view.Len(), func(id string) bool { return slices.Contains(c.voting, id) }); got != c.want {
			t.Errorf("%s: won is %v, want %v", c.name, got, c.want)
		}
	}
}
