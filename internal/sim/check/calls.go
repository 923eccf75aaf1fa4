package check

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

// handledOnce: a call ends once, with a result for each receiver. No member handles it twice, not even after a restart.
// A result that comes from a handler has one that has run, and one that rules this out has none, then or later.
type handledOnce struct {
	open map[*membership.Call]bool
	// starts has the process of each generation that has called.
	starts map[calls.Process]start
	// hasRun is true for the deliveries whose handler has run, and false for those whose handler never may.
	hasRun map[delivery]bool
}

type start struct {
	node  *sim.Node
	count int
}

type delivery struct {
	caller   start
	number   uint64
	receiver string
}

func newHandledOnce() *handledOnce {
	return &handledOnce{open: make(map[*membership.Call]bool), starts: make(map[calls.Process]start), hasRun: make(map[delivery]bool)}
}

// note returns the process of a running node, and remembers its generation.
func (h *handledOnce) note(n *sim.Node) start {
	s := start{n, n.Starts()}
	h.starts[calls.Process{Key: n.Key(), Nonce: uint32(n.Generation())}] = s
	return s
}

// CallStarted implements sim.CallChecker.
func (h *handledOnce) CallStarted(_ *sim.Cluster, n *sim.Node, call *membership.Call) error {
	h.note(n)
	h.open[call] = true
	return nil
}

// CallHandled implements sim.CallChecker.
func (h *handledOnce) CallHandled(c *sim.Cluster, n *sim.Node, r *membership.CallRequest) error {
	if _, isKnown := h.starts[r.From]; !isKnown && !r.IsOwn() { // the caller has a new generation
		for other := range c.RunningNodes() {
			h.note(other)
		}
	}
	d := delivery{h.starts[r.From], r.Number, n.ID()}
	if r.IsOwn() {
		d.caller = h.note(n)
	}
	hasRun, isKnown := h.hasRun[d]
	h.hasRun[d] = true
	switch {
	case hasRun:
		return fmt.Errorf("handles call %d of %s for the second time", r.Number, r.Caller)
	case isKnown:
		return fmt.Errorf("handles call %d of %s, which was reported as not called", r.Number, r.Caller)
	}
	return nil
}

// CallOver implements sim.CallChecker.
func (h *handledOnce) CallOver(_ *sim.Cluster, n *sim.Node, call *membership.Call) error {
	if !h.open[call] {
		return fmt.Errorf("call %d ends for the second time", call.Number)
	}
	delete(h.open, call)
	for _, r := range call.Results {
		d := delivery{h.note(n), call.Number, r.Member}
		switch hasRun := h.hasRun[d]; {
		case r.Outcome == calls.Open:
			return fmt.Errorf("call %d is over without a result for %s", call.Number, r.Member)
		case !hasRun && (r.Outcome == calls.Done || r.Outcome == calls.Failed):
			return fmt.Errorf("call %d has a response of %s, whose handler has not run", call.Number, r.Member)
		case hasRun && !r.MayHaveRun:
			return fmt.Errorf("call %d reports %s as not called, but its handler has run", call.Number, r.Member)
		case !r.MayHaveRun:
			h.hasRun[d] = false
		}
	}
	return nil
}
