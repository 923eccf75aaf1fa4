package settings

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/placement"
)

const maxShards, maxCopies, maxWeight = 1 << 20, 16, 1000

func TestLimitsAreThoseOfPackagePlacement(t *testing.T) {
	_, err := placement.NewTable(maxShards+1, maxCopies+1, []placement.Member{{ID: "a", Weight: maxWeight + 1}})
	for _, limit := range []int{maxShards, maxCopies, maxWeight} {
		if !strings.Contains(fmt.Sprintln(err), fmt.Sprintln(" to", limit)) {
			t.Errorf("no limit is %d: %v", limit, err)
		}
	}
}

func TestPlacementsOfAnAgent(t *testing.T) {
	largest := fmt.Sprintf("shards=%d, copies=%d, weight=%d", maxShards, maxCopies, maxWeight)
	s, err := parseAgent(t, []byte("agent: {placements: [{name: jobs, shards: 64, role: worker}, '"+largest+"']}"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if want := []Placement{
		{Name: "jobs", Role: "worker", Shards: 64, Copies: 1, Weight: placement.DefaultWeight},
		{Shards: maxShards, Copies: maxCopies, Weight: maxWeight},
	}; !slices.Equal(s.Placements.All, want) {
		t.Errorf("got %+v", s.Placements.All)
	}
	for entries, want := range map[string]string{
		"jobs":                             "like name=jobs,shards=64",
		"name=jobs":                        "shards is missing",
		"shards=1,shards=2":                "set twice",
		"shard=1":                          "not one of the fields",
		"shards=0":                         "shards:",
		"[shards=1, {shards: 2}]":          "an earlier placement",
		fmt.Sprint("shards=", maxShards+1): "shards:",
		fmt.Sprint("shards=1,copies=", maxCopies+1): "copies:",
		fmt.Sprint("shards=1,weight=", maxWeight+1): "weight:",
	} {
		if _, err := parseAgent(t, nil, nil, []string{"agent.placements=" + entries}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", entries, err, want)
		}
	}
}
