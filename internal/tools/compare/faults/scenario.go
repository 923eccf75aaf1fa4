package main

import "time"

// scenario is something that happens to a cluster. Its fields are its parameters.
type scenario interface {
	// run forms the cluster, applies the fault, and waits for its effects. It does not change the scenario.
	run(*cluster)
}

// schedule says how long and how often a fault occurs.
type schedule struct {
	length, gap time.Duration
	times       int
}

func once(length time.Duration) schedule { return schedule{length: length, times: 1} }

// repeat calls occur, which must take s.length, with the gaps in between.
func (s schedule) repeat(occur func()) {
	for i := range s.times {
		if i > 0 {
			time.Sleep(s.gap)
		}
		occur()
	}
}
