package main

import (
	"math"
	"strings"
	"testing"
)

func TestAllToAllRoundFillsEveryRow(t *testing.T) {
	const size = 20 // more than the overlay connects, so that the calls need new connections
	results := allToAllResults{own: samples{}, bare: samples{}}
	if err := results.addRound(size, 0, runCluster); err != nil {
		t.Fatal(err)
	}
	for _, r := range allToAllRows {
		if own, bare := results.own[r.metric], results.bare[r.metric]; len(own.Values) != 1 || len(bare.Values) != 1 {
			t.Errorf("%s: %+v, and %+v with bare quic-go", r.label, own, bare)
		}
	}
	// hearsay can have two connections for a pair, or one that only one end knows yet.
	own, bare := min(results.own[quietConnections].median(), size-1), results.bare[quietConnections].median()
	if math.Abs(own-bare) > 0.1 {
		t.Errorf("a node has %v connections, and %v with bare quic-go", own, bare)
	}
}

func TestAllToAllTableDividesMediansByThatOfBareQUIC(t *testing.T) {
	table := allToAllResults{
		bare: samples{quietHeap: {Values: []float64{900e3, 400e3, 300e3}}},
		own:  samples{quietHeap: {Values: []float64{500e3}}},
	}.table()
	if want := "| 400 | 500 | 1.25 |"; !strings.Contains(table, want) {
		t.Errorf("%s\nwant a row with %s", table, want)
	}
}
