package main

import (
	"fmt"
	"slices"
	"time"
)

// experiment is a scenario at one size. Each of its bars is a row of a table.
type experiment struct {
	title      string
	size, runs int
	scenario   scenario
	bars       []bar
}

// starvedReadTime is what a member that is short of CPU needs to read a datagram.
const starvedReadTime = 500 * time.Microsecond

// The curve repeats these experiments with other settings.
var (
	silentCrash = experiment{title: "Silent crash", size: 16, runs: 40,
		scenario: &crash{members: 1, how: silent},
		bars:     []bar{timeToDead.atMost(5)}}
	mixedPauses = experiment{title: "20 pauses of 1 to 10 s", size: 16, runs: 10,
		scenario: twentyPauses(),
		bars:     []bar{impairedDeaths.atMostMemberlist(), timeDead.unlimited()}}
	mixedOutages = experiment{title: "20 outages of 1 to 10 s", size: 16, runs: 10,
		scenario: twentyOutages(),
		bars:     []bar{healthyDeaths.exactly(0), timeDead.unlimited()}}
)

// detectionTable demands speed with members that are gone, and patience with those that are slow.
var detectionTable = []experiment{
	{title: "Three pauses of 6 s", size: 5, runs: 20,
		scenario: &stalls{kind: paused, members: 1, schedule: schedule{length: 6 * time.Second, gap: 5 * time.Minute, times: 3}},
		bars:     []bar{timeDead.atMost(5)}},
	{title: "Outage of 6 s", size: 16, runs: 20,
		scenario: &partition{members: 1, schedule: once(6 * time.Second)},
		bars:     []bar{timeToLive.atMost(2)}},
	mixedPauses,
	{title: "Starved member", size: 16, runs: 40,
		scenario: &stalls{kind: paused, members: 1, readTime: starvedReadTime,
			schedule: schedule{length: 2 * time.Second, gap: 20 * time.Millisecond, times: 7}},
		bars: []bar{impairedDeaths.atMost(0.1)}},
	{title: "Pause of 3 s", size: 16, runs: 20,
		scenario: &stalls{kind: paused, members: 1, schedule: once(3 * time.Second)},
		bars:     []bar{backlog.atMost(40)}},
	{title: "One killed", size: 16, runs: 40,
		scenario: &crash{members: 1, how: killed},
		bars:     []bar{timeToUnavailable.atMost(1.3), timeToDead.unlimited()}},
	{title: "Three killed", size: 5, runs: 40,
		scenario: &crash{members: 3, how: killed},
		bars:     []bar{timeToUnavailable.atMost(4), timeToDead.unlimited()}},
	{title: "Two killed", size: 3, runs: 40,
		scenario: &crash{members: 2, how: killed},
		bars:     []bar{timeToUnavailable.atMost(4), timeToDead.unlimited()}},
	{title: "Five partitioned for 6 s", size: 16, runs: 40,
		scenario: &partition{members: 5, schedule: once(6 * time.Second)},
		bars:     []bar{healthyDeaths.exactly(0)}},
	{title: "Ten crash", size: 64, runs: 10,
		scenario: &crash{members: 10, how: silent},
		bars:     []bar{timeToDead.atMost(6), viewChanges.atMost(3)}},
	{title: "Crash at a round trip of 600 ms", size: 5, runs: 40,
		scenario: &farLinks{roundTrip: 600 * time.Millisecond},
		bars:     []bar{timeToDead.atMost(7)}},
	{title: "Join; packets above 1,000 bytes vanish", size: 5, runs: 4,
		scenario: &join{mtu: 1000},
		bars:     []bar{timeToJoin.atMost(10)}},
	silentCrash,
}

// robustnessTable has what speed and patience must not cost.
var robustnessTable = slices.Concat(publishedExperiments, disturbances, crashes, ordinaryLife)

// publishedExperiments follow the papers on Lifeguard and Rapid.
var publishedExperiments = []experiment{
	{title: "Lifeguard: eight blocked for 8 s", size: 128, runs: 2,
		scenario: &stalls{kind: blocked, members: 8, schedule: once(8192 * time.Millisecond)},
		bars:     []bar{healthyDeaths.exactly(0), timeDead.unlimited()}},
	{title: "Lifeguard: eight blocked for 3 × 16 s", size: 128, runs: 2,
		scenario: &stalls{kind: blocked, members: 8,
			schedule: schedule{length: 16384 * time.Millisecond, gap: 64 * time.Millisecond, times: 3}},
		bars: []bar{healthyDeaths.exactly(0), timeToLive.unlimited()}},
	{title: "Rapid: flip-flop every 20 s", size: 16, runs: 10,
		scenario: &lossyMember{direction: inbound, loss: 1, schedule: schedule{length: 20 * time.Second, gap: 20 * time.Second, times: 4}},
		bars:     []bar{healthyDeaths.exactly(0), viewChanges.atMost(2), timeToLive.unlimited()}},
	badLink(inbound),
	badLink(outbound),
}

// disturbances are no reason to drop a healthy member.
var disturbances = []experiment{
	lossThenCrash(5),
	lossThenCrash(30),
	harmless("All packets lost for 2 s", &blip{once(2 * time.Second)}),
	harmless("All packets lost for 5 s", &blip{once(5 * time.Second)}),
	harmless("All packets lost for 10 s", &blip{once(10 * time.Second)}),
	harmless("Bufferbloat of 3 s at one member", &bufferbloat{members: 1, delay: 3 * time.Second, length: 30 * time.Second}),
	harmless("Bufferbloat of 1.5 s at all", &bufferbloat{delay: 1500 * time.Millisecond, length: 30 * time.Second}),
	harmless("One throttled to 5 % of a core", &stalls{kind: paused, members: 1, readTime: starvedReadTime,
		schedule: schedule{length: 95 * time.Millisecond, gap: 5 * time.Millisecond, times: 300}}),
	harmless("One behind a NAT's filter", &nat{timeout: 30 * time.Second, length: 3 * time.Minute}),
	{title: "A firewall rejects for 2 s", size: 16, runs: 40,
		scenario: &reject{length: 2 * time.Second},
		bars:     []bar{deaths.exactly(0), timeUnavailable.unlimited()}},
	mixedOutages,
}

var crashes = []experiment{
	silentCrash.resized(3, 40),
	silentCrash.resized(5, 40),
	silentCrash.resized(64, 12),
	silentCrash.resized(128, 8),
	{title: "48 crash", size: 64, runs: 4,
		scenario: &crash{members: 48, how: silent},
		bars:     []bar{timeToDead.atMost(25)}},
	{title: "Crash of a member 600 ms away", size: 16, runs: 10,
		scenario: &farLinks{members: 1, roundTrip: 600 * time.Millisecond},
		bars:     []bar{timeToDead.atMost(7), deaths.exactly(0)}},
	{title: "Crash at a round trip of 1.2 s", size: 16, runs: 10,
		scenario: &farLinks{roundTrip: 1200 * time.Millisecond},
		bars:     []bar{timeToDead.atMost(16), deaths.exactly(0)}},
	{title: "Crash during 30 starts in 1 s", size: 16, runs: 8,
		scenario: &growth{starts: 30, length: time.Second},
		bars:     []bar{timeToDead.atMost(9)}},
	{title: "Crash during 60 starts in 10 s", size: 16, runs: 8,
		scenario: &growth{starts: 60, length: 10 * time.Second},
		bars:     []bar{timeToDead.atMost(9)}},
	{title: "Crash 20 s after a pause of 6 s", size: 16, runs: 20,
		scenario: &slowCrash{length: 6 * time.Second, gap: 20 * time.Second},
		bars:     []bar{timeToDead.unlimited()}},
}

var ordinaryLife = []experiment{
	{title: "Join", size: 128, runs: 2,
		scenario: &join{},
		bars:     []bar{timeToJoin.atMostMemberlist()}},
	{title: "Leave", size: 16, runs: 20,
		scenario: &leave{},
		bars:     []bar{timeToDead.atMost(0.3)}},
	{title: "Idle", size: 16, runs: 4,
		scenario: &idle{length: 2 * time.Minute},
		bars:     []bar{datagramRate.atMost(2.05), byteRate.atMost(132)}},
}

func (e experiment) resized(size, runs int) experiment {
	e.size, e.runs = size, runs
	return e
}

func harmless(title string, s scenario) experiment {
	return experiment{title: title, size: 16, runs: 10, scenario: s, bars: []bar{deaths.exactly(0)}}
}

func badLink(d direction) experiment {
	return experiment{title: fmt.Sprintf("Rapid: one with 80 %% %s loss", d), size: 16, runs: 10,
		scenario: &lossyMember{direction: d, loss: 0.8, schedule: once(2 * time.Minute)},
		bars:     []bar{healthyUnavailable.exactly(0), impairedUnavailable.exactly(1), timeToAvailable.unlimited()}}
}

func lossThenCrash(percent float64) experiment {
	return experiment{title: fmt.Sprintf("%v %% loss, then a crash", percent), size: 16, runs: 10,
		scenario: &lossyNetwork{loss: percent / 100, length: 2 * time.Minute},
		bars:     []bar{deaths.exactly(0), healthyUnavailable.exactly(0), timeToDead.atMost(7)}}
}
