package apptest

import (
	"context"
	"regexp"
	"runtime/pprof"
	"strings"
	"time"
)

// This file explains a simulation that would otherwise hang until the timeout of its test.

const (
	stallInterval = 3 * time.Second
	// stallSamples is how often in a row a function must be seen in the same wait. Waits for a log or a disk are much shorter.
	stallSamples = 5
)

var ordinaryWait = regexp.MustCompile(`^goroutine \d+ \[(sync\.|chan |select|sleep)`)

// watchForStalls panics if a simulated function stays in an ordinary wait. Only the simulator could end that, and it is waiting for the function.
func watchForStalls(ctx context.Context) {
	ticker := time.NewTicker(stallInterval)
	defer ticker.Stop()
	samples := map[string]int{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		next := map[string]int{}
		for _, stack := range waitingFunctions() {
			next[stack] = samples[stack] + 1
			if next[stack] == stallSamples {
				panic("apptest: a function of the service waits for a channel, a timer or a lock, which stops the simulation: " +
					"use App.WaitSignal, or test the service with apptest.Run, which allows ordinary Go\n\n" + stack)
			}
		}
		samples = next
	}
}

// waitingFunctions returns the stacks of the simulated functions that are in an ordinary wait.
func waitingFunctions() (stacks []string) {
	var all strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&all, 2) // a Builder cannot fail
	for stack := range strings.SplitSeq(all.String(), "\n\n") {
		if ordinaryWait.MatchString(stack) && strings.Contains(stack, "/sim.(*process).start") {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}
