package placement

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

func TestWaitAfterChangesOfMembers(t *testing.T) {
	contact := hearsay.Contact{Lag: 3 * time.Second, DeathLag: time.Second}
	views := func(statuses ...hearsay.Status) (all []*hearsay.View) {
		for i, status := range statuses {
			var b hearsay.ViewBuilder
			all = append(all, b.Apply(hearsay.TopologyUpdated{
				View: &hearsay.View{Version: uint64(i)}, Full: true, Changed: []hearsay.Member{{ID: "a", Status: status}},
			}))
		}
		return all
	}
	for _, c := range []struct {
		name          string
		before, after hearsay.Status
		want          time.Duration
	}{
		{"crash", hearsay.StatusSuspect, hearsay.StatusDead, time.Second},
		{"removed while it was running", hearsay.StatusUp, hearsay.StatusRemoved, time.Second},
		{"leave", hearsay.StatusLeaving, hearsay.StatusRemoved, 0},
		{"old death", hearsay.StatusDead, hearsay.StatusDead, 0},
		{"removed after its death", hearsay.StatusDead, hearsay.StatusRemoved, 0},
		{"suspicion", hearsay.StatusUp, hearsay.StatusSuspect, 0},
	} {
		v := views(c.before, c.after)
		if got := (&reviewer{view: v[0]}).waitAfter(contact, v[1]); got != c.want {
			t.Errorf("%s: the wait is %v, want %v", c.name, got, c.want)
		}
	}
	if got := (&reviewer{}).waitAfter(contact, views(hearsay.StatusUp)[0]); got != contact.Lag {
		t.Errorf("at the start, the wait is %v, want %v", got, contact.Lag)
	}
}
