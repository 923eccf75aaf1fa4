//go:build linux

package main

import (
	"math"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial"
)

func TestTableAndBarsShowMisses(t *testing.T) {
	columns := []*column{{serftrial.Both, barSize, map[*metric][]float64{
		crashSeen: {7, 4, 4.6, 5},
		moveSeen:  {1, math.Inf(1), 0.5},
	}}}
	var text strings.Builder
	printTable(&text, columns)
	printBars(&text, columns)
	for _, want := range []string{
		"| all see a kill just after a member has joined, s | 4.8 (4.0–7.0) |",
		"| all see a restart at a new address, s | 1.00 (0.50–over 10) |",
		"| all see new tags, s | not measured |",
		"the bar of 5 for the median is met with 4.8",
		"the bar of 0.2 for the worst is not measured",
		"the bar of 2 for the worst is MISSED with over 10",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &text)
		}
	}
}
