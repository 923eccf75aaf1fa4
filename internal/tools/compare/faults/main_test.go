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
	for _, entry := range catalogue() {
		for _, l := range bothLibraries {
			r.run(experiment{title: entry.name(), size: 5, scenario: entry.scenario}, l)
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
	e := experiment{size: 3, runs: 1, scenario: &join{mtu: 1}, bars: []bar{timeToJoin.unlimited()}}
	err := missedBars(newRunner(t, options{}).table(io.Discard, "", []experiment{e}))
	if err == nil || !strings.Contains(err.Error(), "join -n=3 -mtu=1") {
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

func TestArgumentsReproduceEachExperiment(t *testing.T) {
	for _, e := range slices.Concat(detectionTable, robustnessTable) {
		line := arguments(e.scenario, e.size)
		o, err := parseOptions(strings.Fields(line), io.Discard)
		if err != nil || !reflect.DeepEqual(o.scenario, e.scenario) || !slices.Equal(o.sizes, []int{e.size}) {
			t.Errorf("%s: got %+v and %v, want %+v", line, o.scenario, err, e.scenario)
		}
	}
}

func TestBadArgumentsAreExplained(t *testing.T) {
	for line, want := range map[string]string{
		"crush":                      "give one of idle, join",
		"-runs 2 crash":              "before all flags",
		"-runs 0":                    "a whole number from 1",
		"-only serf":                 "hearsay, memberlist",
		"-part curve -data x":        "leave out -part",
		"-data missing/x":            "use -data ../",
		"crash -length 1s":           "not defined: -length",
		"crash -n 5,1":               "from 2 to 1000",
		"crash -n 16,3 -members 3":   "-n 4 or more",
		"crash -pause-tolerance 1ms": "PauseTolerance",
		"pause -length 6":            "a duration from 1ms",
		"loss -loss 30":              "from 0 to 1",
		"loss -loss NaN":             "from 0 to 1",
	} {
		if _, err := parseOptions(strings.Fields(line), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
