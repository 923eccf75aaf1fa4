package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"
)

func TestDataFileKeepsEverySample(t *testing.T) {
	name, want := filepath.Join(t.TempDir(), "data.json"), newDataFile([]string{"-n", "16"}, time.Time{})
	want.add(16, map[variant]samples{variants[0]: {joinTime: {[]float64{1, 0.25}, 1}, crashFirst: {Late: 2}}, variants[1]: {}})
	if err := want.write(name); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var got dataFile
	if err := json.Unmarshal(text, &got); err != nil || len(got.Results) != 1 || !reflect.DeepEqual(&got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestPlanOfEachRound(t *testing.T) {
	full := plan{Size: 16, Quiet: time.Second, Updates: 6, Leaves: 3, Crashes: 3}
	brief := plan{Size: 16, Updates: 6, Crashes: 3, SkipWrites: true}
	for _, test := range []struct {
		comparison
		first, second plan
	}{
		{comparison{full: full}, full, plan{Size: 16}},
		{comparison{full: full, repeat: true, detailed: []int{16}}, full, full},
		{comparison{full: full, repeat: true, detailed: []int{128}}, brief, brief},
	} {
		for round, want := range []plan{test.first, test.second} {
			if got := test.plan(variant{}, 16, round); got != want {
				t.Errorf("%+v, round %d: got %+v, want %+v", test.comparison, round, got, want)
			}
		}
	}
}
