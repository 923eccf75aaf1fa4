package main

import (
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var bothLibraries = []library{hearsayLibrary{}, memberlistLibrary{}}

func TestEveryScenarioRunsToItsEnd(t *testing.T) {
	r := newRunner(t, options{runs: 1})
	isDone := map[reflect.Type]bool{}
	for _, e := range slices.Concat(detectionTable, robustnessTable) {
		kind := reflect.TypeOf(e.scenario)
		if isDone[kind] {
			continue
		}
		isDone[kind] = true
		for _, l := range bothLibraries {
			r.run(e, l)
		}
	}
}

func TestLongPauseIsADeathForBothLibraries(t *testing.T) {
	e := experiment{size: 5, runs: 1, scenario: &stalls{kind: paused, members: 1, schedule: once(2 * time.Minute)}}
	for _, l := range bothLibraries {
		o := newRunner(t, options{}).run(e, l)[0]
		if o.live.impairedDrops == 0 || o.live.absence < time.Minute || o.available.absence < o.live.absence || o.backlog == 0 {
			t.Errorf("%s: %+v", l.name(), o)
		}
	}
}

func TestTimeoutMissesEveryBar(t *testing.T) {
	e := experiment{title: "Tiny packets", size: 3, runs: 1, scenario: &join{mtu: 1}, bars: []bar{timeToJoin.unlimited()}}
	err := missedBars(newRunner(t, options{}).table(io.Discard, "", []experiment{e}))
	if err == nil || !strings.Contains(err.Error(), `-title "Tiny packets"`) {
		t.Errorf("got %v", err)
	}
}

func TestBars(t *testing.T) {
	of := func(a, b float64) summary { return backlog.summarize([]outcome{{backlog: a}, {backlog: b}}) }
	for _, c := range []struct {
		bar         bar
		met, missed summary
	}{
		{backlog.atMost(2), of(1, 3), of(2, 3)},
		{backlog.exactly(1), of(1, 1), of(0, 2)},
		{backlog.atMostMemberlist(), of(0, 10), of(5, 6)},
	} {
		if memberlist := of(4, 6); c.bar.isMissed(c.met, memberlist) || !c.bar.isMissed(c.missed, memberlist) {
			t.Errorf("the bar %s should accept %v and reject %v", c.bar.text, c.met, c.missed)
		}
	}
}

// The runner remembers outcomes by title and size, and the command for a missed bar selects by title.
func TestTitleAndSizeIdentifyAnExperiment(t *testing.T) {
	all, seen := slices.Concat(detectionTable, robustnessTable), map[trial]bool{}
	for _, e := range all {
		key := trial{title: e.title, size: e.size}
		o, err := parseOptions([]string{"-title", e.title}, io.Discard)
		if count := len(o.selected(all)); err != nil || seen[key] || count == len(all) {
			t.Errorf("%+v: repeated: %v, selects %d experiments, %v", key, seen[key], count, err)
		}
		seen[key] = true
	}
}

func TestBadArgumentsAreExplained(t *testing.T) {
	for line, want := range map[string]string{
		"crash":               "with -title",
		"-title crush":        "no title has",
		"-runs -1":            "a whole number from 1",
		"-title Idle -data x": "leave out -title",
		"-data missing/x":     "use -data ../",
	} {
		if _, err := parseOptions(strings.Fields(line), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
