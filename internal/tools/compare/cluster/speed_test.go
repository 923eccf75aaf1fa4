package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestRoundBesideGRPCFillsEveryCell(t *testing.T) {
	rows := slices.Clone(speedRows)
	for i := range rows {
		rows[i].calls = 2
	}
	results := speedResults{}
	if err := results.addRound(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	for _, c := range speedColumns {
		for _, r := range speedRows {
			if got := results[c.name][metric(r.name)].Values; len(got) != 1 {
				t.Errorf("%s/%s has the results %v, want one", c.name, r.name, got)
			}
		}
	}
}

func TestSpeedTableDividesMediansByThatOfGRPC(t *testing.T) {
	table := speedResults{
		"grpc": {"small": {Values: []float64{900, 50, 40}}},
		"udp":  {"small": {Values: []float64{30}}},
	}.table()
	if want := "| 50 | 30 | 0.60 | – | – |"; !strings.Contains(table, want) {
		t.Errorf("%s\nwant a row with %s", table, want)
	}
}

// answeringPair answers every call in the same way.
type answeringPair struct {
	response []byte
	err      error
}

func (p answeringPair) call(context.Context, []byte) ([]byte, error) { return p.response, p.err }
func (answeringPair) close()                                         {}

func TestFailedCallIsNoResult(t *testing.T) {
	r := speedRow{response: 2, calls: 9, atOnce: 2}
	for _, p := range []answeringPair{{response: []byte{1}}, {response: []byte{1, 2}, err: errors.New("failed")}} {
		if _, err := r.measure(t.Context(), p); err == nil {
			t.Errorf("the answer %+v counts", p)
		}
	}
}

func TestProfileFindsItsCell(t *testing.T) {
	if c, r, err := findCell("quic/large"); err != nil || c.name != "quic" || r.name != "large" {
		t.Errorf("found %s/%s, %v", c.name, r.name, err)
	}
	if _, _, err := findCell("quic"); err == nil || !strings.Contains(err.Error(), "udp/responses") {
		t.Errorf("the error is %v, want the names of all cells", err)
	}
}
