package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// Errors of a cluster. Test for them with errors.Is.
var (
	// ErrConditionNotMet: the condition of Until did not hold in time. The run can
	// continue.
	ErrConditionNotMet = errors.New("condition not met")
	// ErrReentered: Run, Until or Check was called during a run, by a Main, a timer, a function
	// or a rule. The run has stopped.
	ErrReentered = errors.New("sim: Run, Until or Check was called during a run: call them only from the test, and use After or Go in a service")
)

// Failure is the error of a run in which a rule was broken or code panicked. If the
// rule is neither yours (Cluster.Always) nor "panic", "progress" or "real time", it is a rule of
// the protocol, and you have found a bug in hearsay. Please report it with the test
// and the seed.
type Failure struct {
	// Seed is Options.Seed of the run. It reproduces the failure.
	Seed uint64
	// Rule is the name of the broken rule. It is "panic" after a panic, "progress"
	// if work at one instant does not end, and "real time" for a context with a real deadline.
	Rule string
	// Node is the ID of the node. It is empty if the rule concerns the cluster.
	Node string
	// At is the time since the beginning of the run.
	At time.Duration
	// Err describes the problem.
	Err error
	// Events has the last lines of the event log, up to 20.
	Events []string
}

// Error returns all fields as text, with a line for each event.
func (f *Failure) Error() string {
	where := ""
	if f.Node != "" {
		where = " at " + f.Node
	}
	return fmt.Sprintf("sim: seed %d: after %v%s: %s: %v%s", f.Seed, f.At, where, f.Rule, f.Err, describeEvents(f.Events))
}

// Unwrap returns Err.
func (f *Failure) Unwrap() error { return f.Err }

// end ends the run with an error. It does nothing if err is nil or the run has ended.
func (c *Cluster) end(err error) { c.runErr = cmp.Or(c.runErr, err) }

// wrap adds the seed and the time to an error of the internal simulator.
func (c *Cluster) wrap(err error) error {
	if err == nil {
		return nil
	}
	if inner, ok := errors.AsType[*sim.Failure](err); ok {
		return &Failure{Seed: c.options.Seed, Rule: inner.Checker, Node: inner.Node, At: inner.At, Err: inner.Err, Events: c.sim.Log().Recent()}
	}
	return fmt.Errorf("sim: seed %d: after %v: %w", c.options.Seed, c.Now(), errortext.Cause(err))
}

// ruleFailure returns the Failure for a rule that is broken now.
func (c *Cluster) ruleFailure(rule string, err error) error {
	return &Failure{Seed: c.options.Seed, Rule: rule, At: c.Now(), Err: err, Events: c.sim.Log().Recent()}
}

// describeEvents returns the last lines of an event log as the end of an error message.
func describeEvents(events []string) string {
	if len(events) == 0 {
		return ""
	}
	return "\nlast events, with the time in seconds:\n  " + strings.Join(events, "\n  ")
}

// maxViews is the maximum number of views in an error message.
const maxViews = 6

// describeViews returns, as text, the live members in the view of each node. Nodes
// with equal views are listed together, the largest group first.
func (c *Cluster) describeViews() string {
	var views []string
	nodes := map[string][]string{} // node IDs by view
	for _, n := range c.nodes {
		if !n.Running() {
			continue
		}
		view := listMembers(n)
		if nodes[view] == nil {
			views = append(views, view)
		}
		nodes[view] = append(nodes[view], n.ID())
	}
	slices.SortStableFunc(views, func(a, b string) int { return len(nodes[b]) - len(nodes[a]) })
	var texts []string
	for _, view := range views[:min(len(views), maxViews)] {
		texts = append(texts, list(nodes[view])+" see "+view)
	}
	if extra := len(views) - maxViews; extra > 0 {
		texts = append(texts, fmt.Sprintf("and %d more views", extra))
	}
	return strings.Join(texts, "; ")
}

// listMembers returns the IDs of the live members that a node sees.
func listMembers(n *Node) string {
	var members []string
	for m := range n.Members() {
		members = append(members, m.ID)
	}
	return list(members)
}

// list joins node IDs. It omits all but the first 12.
func list(ids []string) string {
	const maxIDs = 12
	if len(ids) == 0 {
		return "no members"
	}
	if extra := len(ids) - maxIDs; extra > 0 {
		ids = append(slices.Clone(ids[:maxIDs]), fmt.Sprintf("and %d more", extra))
	}
	return strings.Join(ids, " ")
}
