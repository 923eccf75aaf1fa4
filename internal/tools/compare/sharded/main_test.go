package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestEachRowOfHearsayMakesChanges(t *testing.T) {
	testenv.Long(t)
	for _, network := range []string{"udp", "quic"} {
		c := &cluster{network: network}
		defer c.close()
		if err := c.start(testenv.Context(t), t.TempDir()); err != nil {
			t.Fatal(err)
		}
		if _, err := measureAll(t.Context(), append(c.rows(), c.directRow()), 1, 0); err != nil {
			t.Error(err)
		}
	}
}

func TestFailedChangeIsNoResult(t *testing.T) {
	r := row{keys: []string{"key"}, change: func(context.Context, int, string, []byte) error { return errors.New("failed") }}
	if _, err := r.measure(t.Context(), 2, 0); err == nil {
		t.Error("it counts")
	}
}

func TestTableDividesMediansByThatOfTheFirstRow(t *testing.T) {
	table := results{"a/1": {{900, 1}, {50, 2}, {40, 3}}, "a/64": {{20, 4}}, "b/1": {{75, 5}}, "b/64": {{10, 6}}}.table([]row{{name: "a"}, {name: "b"}})
	if want := "| 75 | 1.50 | 5 | 10 | 0.50 | 6 |"; !strings.Contains(table, want) {
		t.Errorf("%s\nwant a row with %s", table, want)
	}
}
