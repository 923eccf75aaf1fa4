package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	receiveIfChild()
	m.Run()
}

func TestCPUOfAPairIncludesTheOtherProcess(t *testing.T) {
	var used time.Duration
	p := pair{caller: answeringCaller{}, receiver: endpoint{cpu: func() (time.Duration, error) {
		used += time.Hour
		return used, nil
	}}}
	if got, err := (speedRow{calls: 1, atOnce: 1}).measure(t.Context(), p); err != nil || got < time.Hour.Seconds()/micro {
		t.Errorf("measured %v µs, %v; want at least the hour of the receiver", got, err)
	}
}

func TestRoundBesideGRPCFillsEveryCell(t *testing.T) {
	rows := slices.Clone(speedRows)
	for i := range rows {
		rows[i].calls = 2
	}
	results := speedResults{}
	if err := results.addRound(t.Context(), slices.Concat(speedColumns, inTwoProcesses(speedColumns)), rows); err != nil {
		t.Fatal(err)
	}
	for _, c := range speedColumns {
		for _, r := range speedRows {
			if got := results[c.name][metric(r.name)].Values; len(got) != 2 {
				t.Errorf("%s/%s has the results %v, want those of one and of two processes", c.name, r.name, got)
			}
		}
	}
}

func TestSpeedTableDividesMediansByThatOfGRPC(t *testing.T) {
	table := speedResults{
		"grpc": {"small": {Values: []float64{900, 50, 40}}},
		"udp":  {"small": {Values: []float64{30}}},
	}.table()
	if want := "| 50 (40–900) | **0.60 ×** 30 | – | – |"; !strings.Contains(table, want) {
		t.Errorf("%s\nwant a row with %s", table, want)
	}
}

// answeringCaller answers every call in the same way.
type answeringCaller struct {
	response []byte
	err      error
}

func (p answeringCaller) call(context.Context, []byte) ([]byte, error) { return p.response, p.err }
func (answeringCaller) close()                                         {}

func TestFailedCallIsNoResult(t *testing.T) {
	r := speedRow{response: 2, calls: 9, atOnce: 2}
	for _, p := range []answeringCaller{{response: []byte{1}}, {response: []byte{1, 2}, err: errors.New("failed")}} {
		if _, err := r.measure(t.Context(), pair{caller: p}); err == nil {
			t.Errorf("the answer %+v counts", p)
		}
	}
}
