package voters

import (
	"slices"
	"strings"
	"testing"
)

func TestChoose(t *testing.T) {
	// Each letter is a candidate, and names its zone. Capitals are persistent. The IDs count from 1, through both lists.
	for _, c := range []struct {
		healthy, reserves string
		want              []uint64
	}{
		{"", "", nil},
		{"aa", "", []uint64{1}},
		{"aaaa", "a", []uint64{1, 2, 3}},
		{"aaaaaa", "", []uint64{1, 2, 3, 4, 5}},
		{"a", "aaa", []uint64{1, 2, 3}},
		{"aaabbcc", "", []uint64{1, 4, 6, 2, 5}},
		{"aaaabc", "", []uint64{1, 5, 6}},
		{"aaaab", "", []uint64{1, 5, 2, 3, 4}},
		{"AAaaa", "A", []uint64{1, 2, 6}},
		{"Aaa", "", []uint64{1, 2, 3}},
	} {
		var all []Candidate
		for i, zone := range c.healthy + c.reserves {
			all = append(all, Candidate{uint64(i + 1), strings.ToLower(string(zone)), zone < 'a'})
		}
		if got := Choose(all[:len(c.healthy)], all[len(c.healthy):]); !slices.Equal(got, c.want) {
			t.Errorf("%q with the reserves %q: got %v, want %v", c.healthy, c.reserves, got, c.want)
		}
	}
}
