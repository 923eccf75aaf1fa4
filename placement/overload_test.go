package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// inZones returns a member for each letter, which is its zone. A dot stands for none.
func inZones(layout string) (members []Member) {
	for i, zone := range strings.Split(layout, "") {
		members = append(members, Member{ID: fmt.Sprintf("n%02d", i), Zone: strings.Trim(zone, "."), Weight: DefaultWeight})
	}
	return members
}

func overloadsOf(shards, copies int, members []Member) (found []string) {
	table := newTable(shards, copies, members, nil)
	for _, m := range members {
		if f := (&Shards{self: m.ID, config: Config{Copies: copies}}).findOverload(table); f != nil {
			found = append(found, f.String())
		}
	}
	return found
}

func TestOddZoneIsAnOverload(t *testing.T) {
	for _, c := range []struct {
		layout string
		copies int
		want   string
	}{
		{".aaaaaa", 2, "it has no zone"},
		{"Aaaa", 2, "misspelled"},
		{"xaaabbb", 3, `"x" is far smaller than "a"`},
		{"a" + strings.Repeat(".", 29), 2, "give all members one"},
	} {
		found := overloadsOf(256, c.copies, inZones(c.layout))
		if len(found) != 1 || !strings.HasPrefix(found[0], "n00: owns 256 of the 256") || !strings.Contains(found[0], c.want) {
			t.Errorf("%s: %q", c.layout, found)
		}
	}
}

func TestEvenZonesAreNoOverloadEvenWhileAMemberRestarts(t *testing.T) {
	halfIntroduced := strings.Repeat("abc...", 3)
	for _, layout := range []string{".....", "abc", "aabb", "aaabbb", "aabbcc", "aaabbbccc", "abcdefghijkl", halfIntroduced} {
		for _, shards := range []int{1, 16, 256} {
			for copies := 1; copies <= 3; copies++ {
				for away := range len(layout) + 1 {
					members := slices.Delete(inZones(layout), away, min(away+1, len(layout)))
					if found := overloadsOf(shards, copies, members); found != nil {
						t.Errorf("%s without member %d, %d copies: %q", layout, away, copies, found)
					}
				}
			}
		}
	}
}
