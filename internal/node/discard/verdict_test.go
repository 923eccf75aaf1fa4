package discard

import (
	"slices"
	"strings"
	"testing"

	discardv1 "github.com/hearsay-gossip/hearsay/internal/node/discard/gen/hearsay/discard/v1"
)

// soundEvidence has the answers of two members of three, after the third has left. Each holds one of two shards.
func soundEvidence() *evidence {
	e := &evidence{members: []string{"n2"}, isViewCurrent: true}
	for i := range 2 {
		volume := &discardv1.Volume{IsSeen: true, HasQuorum: true, Quorum: 6, HasClusterState: true}
		e.answers = append(e.answers, discardv1.Answer{
			Sightings:    []discardv1.Sighting{{Generation: 5, Fate: discardv1.FateLeft, Volume: volume}},
			Vote:         &discardv1.Vote{Lineage: 6, Group: 7, Term: 3, Voters: []uint64{1, 2, 3}, IsLeader: i == 0, Stays: true},
			Shards:       []discardv1.Shards{{Name: "placement/a", Count: 2, Concerned: []byte{3}, Secured: []byte{1 << i}, IsStarted: true}},
			ClusterState: discardv1.ClusterStateUsed,
		})
	}
	return e
}

func TestVerdict(t *testing.T) {
	sight := func(generation uint64, fates ...discardv1.Fate) func(*evidence) {
		return func(e *evidence) {
			for i, fate := range fates {
				s := &e.answers[i].Sightings[0]
				s.Generation, s.Fate = generation, fate
			}
		}
	}
	saw := func(volumes ...discardv1.Volume) func(*evidence) {
		return func(e *evidence) {
			for i, volume := range volumes {
				e.answers[i].Sightings[0].Volume = &volume
			}
		}
	}
	var unseen discardv1.Volume
	empty, undecided := discardv1.Volume{IsSeen: true}, discardv1.Volume{IsSeen: true, HasQuorum: true}
	in := func(quorum uint64) discardv1.Volume {
		return discardv1.Volume{IsSeen: true, HasQuorum: true, Quorum: quorum}
	}
	asRelease06 := func(a *discardv1.Answer) { a.Sightings[0].Volume, a.Vote.Lineage = nil, 0 }
	withoutQuorum := func(e *evidence) {
		for i := range e.answers {
			e.answers[i].Vote, e.answers[i].Shards, e.answers[i].ClusterState = nil, nil, discardv1.ClusterStateNone
		}
	}
	const safe = ""
	for name, row := range map[string]struct {
		change func(*evidence)
		want   string
	}{
		"sound":                       {func(*evidence) {}, safe},
		"one has not heard of it":     {sight(0, discardv1.FateUnknown), safe},
		"nobody has heard of it":      {sight(0, discardv1.FateUnknown, discardv1.FateUnknown), "knows of n2"},
		"one has missed the leave":    {sight(5, discardv1.FateVanished), safe},
		"one has seen it run again":   {sight(6, discardv1.FateRunning), "n2 as running"},
		"one has seen it crash later": {sight(6, discardv1.FateVanished), "knows of a clean leave"},
		"dead only for some":          {sight(5, discardv1.FateVanished, discardv1.FateRunning), "n2 as running"},
		"left with state":             {sight(5, discardv1.FateLeftWithState), "no other member has saved"},
		"silent member":               {func(e *evidence) { e.silent = []string{"n7"} }, "no answer from n7"},
		"objection":                   {func(e *evidence) { e.answers[1].Vote.Objection = "two quorums" }, "two quorums"},
		"no leader":                   {func(e *evidence) { e.answers[0].Vote.IsLeader = false }, "no leader"},
		"deposed leader":              {func(e *evidence) { e.answers[1].Vote.Term++ }, "only 1 of"},
		"voter of another group":      {func(e *evidence) { e.answers[1].Vote.Group++ }, "only 1 of"},
		"stopping voter":              {func(e *evidence) { e.answers[1].Vote.Stays = false }, "only 1 of"},
		"change not saved":            {func(e *evidence) { e.answers[1].Vote.Voters = []uint64{1, 2, 4} }, "only 1 of"},
		"change under way":            {func(e *evidence) { e.answers[0].Vote.Voters = nil }, "changing"},
		"shard without a holder":      {func(e *evidence) { e.answers[1].Shards[0].Secured = nil }, "1 shards of placement/a"},
		"other number of shards":      {func(e *evidence) { e.answers[1].Shards[0].Count = 4 }, "shards of placement/a"},
		"stale view":                  {func(e *evidence) { e.isViewCurrent = false }, "stale"},
		"quorum that nobody runs":     {withoutQuorum, "no running member has started the quorum"},
		"no parts":                    {func(e *evidence) { withoutQuorum(e); saw(empty, empty)(e) }, safe},
		"only one has seen its state": {saw(unseen), safe},
		"nobody has seen its state":   {saw(unseen, unseen), "has seen what n2 stores"},
		"it stored nothing":           {saw(unseen, empty), safe},
		"it was looking for a quorum": {saw(undecided, empty), "has seen what n2 stores"},
		"other quorum":                {saw(unseen, in(9)), "n2 was in another quorum"},
		"recovered group on its disk": {saw(unseen, in(7)), safe},
		"unseen later run": {func(e *evidence) {
			saw(unseen)(e)
			e.answers[0].Sightings[0].Generation = sighting(2, 1<<31, 0).Generation
		}, "has seen what n2 stores"},
		"leader of 0.6":      {func(e *evidence) { asRelease06(&e.answers[0]) }, safe},
		"only seen by 0.6":   {func(e *evidence) { saw(unseen, unseen)(e); asRelease06(&e.answers[0]) }, safe},
		"other, despite 0.6": {func(e *evidence) { saw(unseen, in(9))(e); asRelease06(&e.answers[0]) }, "another quorum"},
		"no parts, stale view": {func(e *evidence) {
			withoutQuorum(e)
			saw(empty, empty)(e)
			e.isViewCurrent = false
		}, "stale"},
		"state that nobody runs": {func(e *evidence) {
			withoutQuorum(e)
			saw(empty, discardv1.Volume{IsSeen: true, HasClusterState: true})(e)
			sight(6, discardv1.FateVanished)(e)
		}, "knows of a clean leave"},
	} {
		t.Run(name, func(t *testing.T) {
			e := soundEvidence()
			row.change(e)
			for range 2 {
				err := e.judge()
				if (err == nil) != (row.want == safe) || err != nil && !strings.Contains(err.Error(), row.want) {
					t.Errorf("got %v, want %q", err, row.want)
				}
				slices.Reverse(e.answers)
			}
		})
	}
}

func TestOnlyNamedDataIsAbandoned(t *testing.T) {
	e := soundEvidence()
	e.answers[0].Shards = append(e.answers[0].Shards, discardv1.Shards{Name: "placement/old", Count: 8, Concerned: []byte{255}})
	e.answers[0].Sightings[0].Fate = discardv1.FateLeftWithState
	for _, a := range e.answers {
		a.Sightings[0].Volume.Quorum++
		a.Vote.Group++
	}
	judge := func(abandoned ...string) error {
		e.abandoned = abandoned
		return e.judge()
	}
	all := []string{"placement/old", "volume/n2"}
	for _, abandoned := range [][]string{nil, all[:1], all[1:], {"placement/old", ClusterStateName}, {"placement/old", "volume/n3"}} {
		if judge(abandoned...) == nil {
			t.Errorf("it is enough to abandon %q", abandoned)
		}
	}
	if err := judge(all...); err != nil {
		t.Error(err)
	}
	e.answers[1].Vote.Stays = false
	if judge(append(all, "quorum")...) == nil {
		t.Error("the votes can be abandoned")
	}
	e.answers[1].Vote.Stays = true
	e.answers[0].Sightings[0] = discardv1.Sighting{Generation: 6, Fate: discardv1.FateRunning}
	if judge(all...) == nil {
		t.Error("the volume of a running member can be abandoned")
	}
}

func TestInvalidMembers(t *testing.T) {
	for _, members := range [][]string{nil, {""}, {"n1", strings.Repeat("x", 65)}, slices.Repeat([]string{"n1"}, MaxMembers+1)} {
		if CheckMembers(members) == nil {
			t.Errorf("%.20q passes", members)
		}
	}
}
