package frame

import (
	"reflect"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
)

// owners returns a placement. The n-th letter is the owner of the n-th shard, and "-" is none.
func owners(letters string) Placement {
	p := Placement{Name: "orders"}
	for _, letter := range strings.Split(letters, "") {
		p.Owners = append(p.Owners, strings.Trim(letter, "-"))
	}
	return p
}

func TestMovesOfShards(t *testing.T) {
	for _, test := range []struct{ before, after, want string }{
		{"aabbcc", "aabbcc", ""},
		{"aabbcc", "aabbca", "1 shard moved from c to a"},
		{"aaabbb", "bcdbbb", "3 shards moved from a"},
		{"aabbcc", "adbdcd", "3 shards moved to d"},
		{"aabbcc", "aabbdd", "2 shards moved from c to d"},
		{"abcd", "badc", "4 shards moved"},
		{"aabb", "aa--", ""},
		{"----", "aabb", ""},
		{"aa", "aabb", ""}, // another number of shards is another placement
	} {
		var r Recorder
		s := Sample{Views: []*hearsay.View{view("a", 1, up("a"))}, Placements: []Placement{owners(test.before)}}
		r.Next(s)
		s.Placements = []Placement{owners(test.after)}
		if f, isNew := r.Next(s); texts(f) != "" || isNew != (test.before != test.after) || (f.Shards != nil) != isNew {
			t.Errorf("%s to %s: the first frame is %+v", test.before, test.after, f)
		}
		s.At = s.At.Add(moveTime)
		if f, isNew := r.Next(s); texts(f) != test.want || isNew != (test.want != "") {
			t.Errorf("%s to %s: %q, want %q", test.before, test.after, texts(f), test.want)
		}
	}
}

func TestShardsDoNotMoveToTheDead(t *testing.T) {
	var r Recorder
	r.Next(Sample{Views: []*hearsay.View{view("a", 1, up("a"), up("b"), up("c"))}, Placements: []Placement{owners("abc")}})
	alone := view("a", 2, up("a"), dead("b"), dead("c"))
	alone.Freshness = hearsay.FreshnessStale
	s := Sample{Views: []*hearsay.View{alone}, Placements: []Placement{owners("abb")}}
	if f, _ := r.Next(s); !reflect.DeepEqual(f.Shards[0].Owners, owners("a--").Owners) {
		t.Errorf("the owners are %q", f.Shards[0].Owners)
	}
	s.At = s.At.Add(moveTime)
	if f, _ := r.Next(s); texts(f) != "" {
		t.Errorf("the changes are %q", texts(f))
	}
	s.Views, s.Quorum = []*hearsay.View{view("a", 2, up("a"), dead("b"), dead("c"))}, &Quorum{State: "no_leader"}
	if f, _ := r.Next(s); texts(f) != "" {
		t.Errorf("without a leader, the changes are %q", texts(f))
	}
}

func TestPageDrawsSomeOfManyShards(t *testing.T) {
	many := owners(strings.Repeat("ab", maxDrawnShards))
	var r Recorder
	f, _ := r.Next(Sample{Views: []*hearsay.View{view("a", 1, up("a"))}, Placements: []Placement{many}})
	if s := f.Shards[0]; s.Count != 2*maxDrawnShards || len(s.Owners) != maxDrawnShards || !reflect.DeepEqual(s.Counts, map[string]int{"a": maxDrawnShards, "b": maxDrawnShards}) {
		t.Errorf("%d shards, %d drawn, counts %v", s.Count, len(s.Owners), s.Counts)
	}
}
