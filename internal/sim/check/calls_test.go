package check

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

func TestWrongResultsOfCallsBreakRule(t *testing.T) {
	c := formedCluster(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	from, to := c.Nodes()[0], c.Nodes()[1]
	var rule *handledOnce
	call := &membership.Call{Number: 1}
	handle := func() error {
		return rule.CallHandled(c, to, &membership.CallRequest{Number: 1, From: calls.Process{Key: from.Key(), Nonce: uint32(from.Generation())}})
	}
	end := func(outcome calls.Outcome, mayHaveRun bool) func() error {
		return func() error {
			call.Results = []calls.Result{{Member: to.ID(), Outcome: outcome, MayHaveRun: mayHaveRun}}
			return rule.CallOver(c, from, call)
		}
	}
	nothing := func() error { return nil }
	for text, steps := range map[string][2]func() error{
		"handles call 1 of  for the second time": {handle, handle},
		"ends for the second time":               {end(calls.Gone, true), end(calls.Gone, true)},
		"without a result":                       {nothing, end(calls.Open, true)},
		"whose handler has not run":              {nothing, end(calls.Done, true)},
		"but its handler has run":                {handle, end(calls.NoHandler, false)},
		"was reported as not called":             {end(calls.NoHandler, false), handle},
	} {
		rule = newHandledOnce()
		if err := rule.CallStarted(c, from, call); err != nil {
			t.Fatal(err)
		}
		wantBroken(t, steps[0](), steps[1](), text)
	}
}
