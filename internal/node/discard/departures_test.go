package discard

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// sighting returns a report about a run, which has a counter and a nonce.
func sighting(counter, nonce uint32, fate discardv1.Fate) discardv1.Sighting {
	return discardv1.Sighting{Generation: uint64(records.NewGeneration(counter, nonce)), Fate: fate}
}

func TestDeparturesKeepTheLatestRun(t *testing.T) {
	left := sighting(5, 100, discardv1.FateLeft)
	for name, row := range map[string]struct {
		shown []discardv1.Sighting
		want  discardv1.Fate
	}{
		"forgotten":             {[]discardv1.Sighting{{}}, discardv1.FateLeft},
		"stale view":            {[]discardv1.Sighting{sighting(4, 90, discardv1.FateVanished), sighting(5, 100, discardv1.FateRunning)}, discardv1.FateLeft},
		"runs again":            {[]discardv1.Sighting{sighting(6, 200, discardv1.FateRunning)}, discardv1.FateVanished},
		"leaves again":          {[]discardv1.Sighting{sighting(6, 200, discardv1.FateRunning), sighting(6, 200, discardv1.FateLeft)}, discardv1.FateLeft},
		"runs on a new disk":    {[]discardv1.Sighting{sighting(1, 200, discardv1.FateRunning)}, discardv1.FateVanished},
		"leaves its new disk":   {[]discardv1.Sighting{sighting(1, 200, discardv1.FateRunning), sighting(1, 200, discardv1.FateLeftWithState)}, discardv1.FateLeftWithState},
		"has crashed unnoticed": {[]discardv1.Sighting{sighting(6, 200, discardv1.FateVanished)}, discardv1.FateVanished},
	} {
		var absent, present departures
		absent.note("n1", left)
		present.note("n1", left)
		for _, s := range row.shown {
			present.note("n1", s)
		}
		// A member that was absent meanwhile must neither undo what the other has seen, nor miss it.
		present.merge(absent.list)
		absent.merge(present.list)
		for _, d := range []*departures{&present, &absent} {
			if got := d.latest("n1", discardv1.Sighting{}); got.Fate != row.want {
				t.Errorf("%s: the member has %v, want %v", name, got.Fate, row.want)
			}
		}
	}
}

func TestRunningMemberIsNotTakenForItsEarlierRun(t *testing.T) {
	var d departures
	earlier := sighting(5, 100, discardv1.FateLeft)
	d.note("n1", earlier)
	if got := d.latest("n1", sighting(1, 200, discardv1.FateRunning)); got.Fate != discardv1.FateRunning || compareSightings(got, earlier) <= 0 {
		t.Errorf("a member that counts its runs from 1 again has %v", got)
	}
}

func TestDeparturesForgetTheOldest(t *testing.T) {
	var own, other departures
	for i := range maxDepartures + 10 {
		other.note(fmt.Sprint("n", i), sighting(1, 1, discardv1.FateLeft))
	}
	own.note("recent", sighting(1, 1, discardv1.FateLeft))
	own.note("running", sighting(1, 1, discardv1.FateRunning))
	own.merge(other.list)
	if first, last := own.list[0].Member, own.list[len(own.list)-1].Member; len(own.list) != maxDepartures || first != "n11" || last != "recent" {
		t.Errorf("the list has %d members, from %s to %s", len(own.list), first, last)
	}
}

func TestInvalidDeparturesAreIgnored(t *testing.T) {
	valid := discardv1.Departure{Member: "n1", Generation: 1 << 32, Fate: discardv1.FateLeft, Volume: &discardv1.Volume{IsSeen: true}}
	list := discardv1.Departures{Departures: []discardv1.Departure{
		valid, valid,
		{Fate: discardv1.FateLeft},
		{Member: strings.Repeat("n", records.MaxIDBytes+1), Fate: discardv1.FateLeft},
		{Member: "n2", Fate: discardv1.FateRunning},
		{Member: "n3", Fate: 99},
	}}
	var d departures
	d.restore([]byte{0xff})
	d.merge(list.Departures)
	if !slices.EqualFunc(d.list, []discardv1.Departure{valid}, func(a, b discardv1.Departure) bool { return a.Equal(&b) }) {
		t.Errorf("the list is %v", d.list)
	}
}

func TestDeparturesKeepWhatAVolumeHas(t *testing.T) {
	with := func(s discardv1.Sighting, volume discardv1.Volume) discardv1.Sighting {
		s.Volume = &volume
		return s
	}
	first, second := sighting(5, 1<<30, discardv1.FateVanished), sighting(6, 1<<31, discardv1.FateVanished)
	seen := discardv1.Volume{IsSeen: true, HasQuorum: true, Quorum: 7, HasClusterState: true}
	outdated, moved := seen, seen
	outdated.IsSeen, moved.Quorum = false, 8
	for name, row := range map[string]struct {
		next discardv1.Sighting
		want discardv1.Volume
	}{
		"the same run without its state": {with(first, discardv1.Volume{}), seen},
		"a report of 0.6":                {first, seen},
		"an unseen run":                  {with(second, discardv1.Volume{}), outdated},
		"a run that opens nothing":       {with(second, discardv1.Volume{IsSeen: true}), seen},
		"a run in another quorum":        {with(second, moved), moved},
	} {
		var before, after departures
		before.note("n1", with(first, seen))
		after.restore(before.encode())
		after.note("n1", row.next)
		if got := after.latest("n1", discardv1.Sighting{}).Volume; !got.Equal(&row.want) {
			t.Errorf("%s: the volume is %v, want %v", name, got, &row.want)
		}
	}
}
