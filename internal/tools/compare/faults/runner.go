package main

import (
	"cmp"
	"runtime"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// runner runs experiments. It remembers their outcomes, so that the tables and the curve agree.
type runner struct {
	options
	t     *testing.T
	known map[trial][]outcome
}

type trial struct {
	title   string
	size    int
	library library
}

func newRunner(t *testing.T, o options) *runner {
	return &runner{options: o, t: t, known: map[trial][]outcome{}}
}

// summarize returns a measure of an experiment.
func (r *runner) summarize(e experiment, l library, m measure) summary {
	key := trial{e.title, e.size, l}
	if r.known[key] == nil {
		r.known[key] = r.run(e, l)
	}
	return m.summarize(r.known[key])
}

// run makes the runs of an experiment, one on each core at a time. Each has its own virtual clock.
func (r *runner) run(e experiment, l library) []outcome {
	outcomes := make([]outcome, cmp.Or(r.runs, e.runs))
	busyCores := make(chan struct{}, runtime.GOMAXPROCS(0))
	var runs sync.WaitGroup
	for i := range outcomes {
		busyCores <- struct{}{}
		runs.Go(func() {
			defer func() { <-busyCores }()
			r.t.Run(e.title, func(t *testing.T) {
				testenv.Virtual(t, func(t *testing.T) { outcomes[i] = runOnce(t, e.scenario, e.size, l) })
			})
		})
	}
	runs.Wait()
	if r.t.Failed() {
		r.t.FailNow()
	}
	return outcomes
}
