package frame

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// Placement has the first owner of each shard of a placement; see package placement.
type Placement struct {
	Name   string
	Owners []string
}

// maxDrawnShards is the number of shards that the page draws. They are a random sample of all.
const maxDrawnShards = 512

// Shards has the shards of a placement, as the page draws them.
type Shards struct {
	Name string `json:"name"`
	// Count is the number of all shards, and Counts that of each owner.
	Count  int            `json:"count"`
	Counts map[string]int `json:"counts"`
	// Owners has the owner of each drawn shard.
	Owners []string `json:"owners"`
}

// shardsOf returns the shards of placements. The result is never nil.
func shardsOf(placements []Placement) []Shards {
	all := make([]Shards, 0, len(placements))
	for _, p := range placements {
		s := Shards{Name: p.Name, Count: len(p.Owners), Counts: map[string]int{}, Owners: p.Owners[:min(len(p.Owners), maxDrawnShards)]}
		for _, owner := range p.Owners {
			s.Counts[owner]++
		}
		all = append(all, s)
	}
	return all
}

// moveTime is how long owners must stay before their shards count as moved. When several members fail at once, the table first
// gives the shards of one to the others.
const moveTime = 3 * time.Second

// nextShards returns the shards of a sample, or nil if no owner has changed. It also returns the moves that have lasted.
func (r *Recorder) nextShards(s Sample) (shards []Shards, moves []Change) {
	placements := r.withLiveOwners(s.Placements)
	if !r.hasShards || !reflect.DeepEqual(r.placements, placements) {
		if !r.hasShards {
			r.listed = s.Placements
		}
		r.placements, r.hasShards, r.movedAt = placements, true, s.At
		return shardsOf(placements), nil
	}
	isViewInDoubt := len(s.Views) == 1 && s.Views[0].Freshness != hearsay.FreshnessCurrent
	quorum := s.seenQuorum()
	lacksLeader := quorum != nil && quorum.Leader == "" // then no new owner gets a lease
	if isViewInDoubt || lacksLeader || s.At.Sub(r.movedAt) < moveTime {
		return nil, nil
	}
	for _, p := range s.Placements {
		i := slices.IndexFunc(r.listed, func(known Placement) bool { return known.Name == p.Name && len(known.Owners) == len(p.Owners) })
		if i < 0 {
			continue
		}
		if text := movesText(r.listed[i].Owners, p.Owners); text != "" {
			moves = append(moves, Change{At: s.At.UnixMilli(), Kind: "shards", Text: text})
		}
	}
	r.listed = s.Placements
	return nil, moves
}

// withLiveOwners takes their shards from dead members. The table of a stale view still has them.
func (r *Recorder) withLiveOwners(placements []Placement) []Placement {
	isDead := make(map[string]bool)
	for _, m := range r.members {
		isDead[m.ID] = m.Status == hearsay.StatusDead
	}
	placements = slices.Clone(placements)
	for i, p := range placements {
		placements[i].Owners = slices.Clone(p.Owners)
		for shard, owner := range p.Owners {
			if isDead[owner] {
				placements[i].Owners[shard] = ""
			}
		}
	}
	return placements
}

// movesText describes the shards that have another owner. It names a member that has lost or
// received most of them.
func movesText(before, after []string) string {
	moved, lost, received := 0, map[string]int{}, map[string]int{}
	for shard, owner := range after {
		if old := before[shard]; old != owner && old != "" && owner != "" {
			moved++
			lost[old]++
			received[owner]++
		}
	}
	if moved == 0 {
		return ""
	}
	text := fmt.Sprintf("%d shards moved", moved)
	if moved == 1 {
		text = "1 shard moved"
	}
	from, lostMost := most(lost)
	to, receivedMost := most(received)
	if lostMost*2 > moved && lostMost >= receivedMost {
		text += " from " + from
	}
	if receivedMost*2 > moved && receivedMost >= lostMost {
		text += " to " + to
	}
	return text
}

// most returns the member with the greatest count, or the first of several.
func most(counts map[string]int) (id string, count int) {
	for candidate, n := range counts { // the order does not matter
		if n > count || n == count && cmp.Less(candidate, id) {
			id, count = candidate, n
		}
	}
	return id, count
}
