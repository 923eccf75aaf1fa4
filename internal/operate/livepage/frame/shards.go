package frame

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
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

// nextShards returns the shards of a sample, or nil if no owner has changed. It also returns the
// moves since the last sample.
func (r *Recorder) nextShards(at int64, placements []Placement) (shards []Shards, moves []Change) {
	if r.hasShards && reflect.DeepEqual(r.placements, placements) {
		return nil, nil
	}
	for _, p := range placements {
		i := slices.IndexFunc(r.placements, func(known Placement) bool { return known.Name == p.Name && len(known.Owners) == len(p.Owners) })
		if i < 0 {
			continue
		}
		if text := movesText(r.placements[i].Owners, p.Owners); text != "" {
			moves = append(moves, Change{At: at, Kind: "shards", Text: text})
		}
	}
	r.placements, r.hasShards = placements, true
	return shardsOf(placements), moves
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
