package notation

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

// Package config tests the spellings, in each of its sources.

func TestDurationsOfGoKeepTheirMeaning(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`[+-]?(\d{0,5}(\.\d{0,3})?(ns|us|µs|ms|s|m|h)){1,3}`).Draw(t, "text")
		if want, err := time.ParseDuration(text); err == nil {
			if got, err := Duration(text); err != nil || (got-want).Abs() > 3 { // Go rounds each part
				t.Fatalf("got %v, %v; want %v", got, err, want)
			}
		}
	})
}

func TestLinesOfAList(t *testing.T) {
	for line, want := range map[string][]string{
		"a, b; c\td # e\n": {"a", "b", "c", "d"}, `  "a:1"`: {"a:1"}, "- a": {"- a"}, "[fd00::7], [::1]": {"[fd00::7]", "[::1]"},
		"a 1, b 2": {"a 1", "b 2"}, "// a": {"// a"}, "a\u200cb": {"a\u200cb"}, "//8=": {"//8="}, "10.0.0.1 7000": {"10.0.0.1 7000"}, "10.0.0.1,7000": {"10.0.0.1", "7000"},
	} {
		if got := Words(Line(line)); !slices.Equal(got, want) {
			t.Errorf("%q has the words %q, want %q", line, got, want)
		}
	}
}
