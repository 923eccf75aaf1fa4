//go:build linux

package main

import (
	"math"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial"
)

func TestTableShowsMisses(t *testing.T) {
	columns := []*column{{serftrial.Both, 16, map[*metric][]float64{
		calmCrashSeen: {7, 4, 4.6, 5},
		joinTime:      {1, math.Inf(1), 0.5},
	}}}
	var text strings.Builder
	printTable(&text, columns)
	for _, want := range []string{
		"| all see a kill in a calm cluster, s | 4.8 (4.0–7.0) |",
		"| `Join` returns, ms | 1000 (500–over ",
		"| CPU of an idle process, ms/s | not measured |",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &text)
		}
	}
}
