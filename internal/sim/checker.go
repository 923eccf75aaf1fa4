package sim

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Checker is a rule that must hold throughout a run. It belongs to one run.
type Checker struct {
	// Name identifies the rule in a Failure.
	Name string
	// Rule implements one or more of the interfaces below. Their methods return an error if
	// the rule is broken.
	Rule any
}

// A NodeChecker checks a running node after its steps, as Options.Checking selects.
type NodeChecker interface {
	Node(c *Cluster, n *Node) error
}

// A SubmitChecker checks every envelope that the protocol passes to the transport.
// It is called only with CheckEveryStep.
type SubmitChecker interface {
	Submitted(c *Cluster, n *Node, out transport.Outbound) error
}

// A SendChecker checks every datagram that reaches the network. encoded is valid
// during the call. It is called only with CheckEveryStep.
type SendChecker interface {
	Sent(c *Cluster, n *Node, out transport.Outbound, encoded []byte) error
}

// A ReceiveChecker checks every envelope before the node receives it. It is called
// only with CheckEveryStep.
type ReceiveChecker interface {
	Received(c *Cluster, n *Node, in transport.Inbound) error
}

// An EventChecker checks every event that a node publishes.
type EventChecker interface {
	Event(c *Cluster, n *Node, event membership.Event) error
}

// Failure is the first broken rule of a run.
type Failure struct {
	// Checker is the name of the rule.
	Checker string
	// Node is the ID of the node. It is empty if the failure concerns the cluster.
	Node string
	// At is the time since the beginning of the run.
	At  time.Duration
	Err error
	// Repeat is the command that repeats the run. Package scenario sets it.
	Repeat string
}

// Error returns all fields as text.
func (f *Failure) Error() string {
	where := "the cluster"
	if f.Node != "" {
		where = f.Node
	}
	text := fmt.Sprintf("%s failed at %s, %.6f s: %v", f.Checker, where, f.At.Seconds(), f.Err)
	if f.Repeat != "" {
		text += "\nrepeat with: " + f.Repeat
	}
	return text
}

// Unwrap returns Err.
func (f *Failure) Unwrap() error { return f.Err }

// Fail ends the run with a Failure. It does nothing if err is nil or the run has
// failed already. n may be nil.
func (c *Cluster) Fail(checker string, n *Node, err error) {
	if err == nil || c.failure != nil {
		return
	}
	c.failure = &Failure{Checker: checker, At: time.Duration(c.now), Err: err}
	if n != nil {
		c.failure.Node = n.id
	}
	c.log.begin(c.now, "failure").word(checker).word(c.failure.Node).word(err.Error()).endText() // it may hold a stack trace
}

// err returns the failure as an error, or nil.
func (c *Cluster) err() error {
	if c.failure == nil {
		return nil
	}
	return c.failure
}

// checkers are the checkers of a run, sorted by the interfaces that they implement.
type checkers struct {
	node    []named[NodeChecker]
	submit  []named[SubmitChecker]
	send    []named[SendChecker]
	receive []named[ReceiveChecker]
	event   []named[EventChecker]
	call    []named[CallChecker]
}

type named[T any] struct {
	name    string
	checker T
}

func sortCheckers(all []Checker) checkers {
	return checkers{
		implementing[NodeChecker](all), implementing[SubmitChecker](all), implementing[SendChecker](all),
		implementing[ReceiveChecker](all), implementing[EventChecker](all), implementing[CallChecker](all),
	}
}

func implementing[T any](all []Checker) []named[T] {
	var found []named[T]
	for _, checker := range all {
		if t, ok := checker.Rule.(T); ok {
			found = append(found, named[T]{checker.Name, t})
		}
	}
	return found
}

// check calls checkers for a node, and ends the run if a rule is broken.
func check[T any](c *Cluster, n *Node, all []named[T], call func(T) error) {
	for _, one := range all {
		c.Fail(one.name, n, call(one.checker))
	}
}

// checksPackets reports whether the checkers see every datagram.
func (c *Cluster) checksPackets() bool { return c.options.Checking == CheckEveryStep }

// checkStep checks a node after a step, if Options.Checking demands it.
func (c *Cluster) checkStep(n *Node) {
	if c.checksPackets() || c.now.Sub(n.process.checkedAt) >= c.options.Period {
		n.process.checkedAt = c.now
		c.checkNode(n)
	}
}

func (c *Cluster) checkNode(n *Node) {
	check(c, n, c.checkers.node, func(r NodeChecker) error { return r.Node(c, n) })
	n.process.tableChanged = false
}

// Check checks every running node now. It returns the failure, if there is one.
func (c *Cluster) Check() error {
	for n := range c.RunningNodes() {
		if c.failure == nil {
			c.checkNode(n)
		}
	}
	return c.err()
}

// Finish checks every running node and ends the event log. It returns the failure,
// if there is one.
func (c *Cluster) Finish() error {
	err := c.Check()
	c.log.begin(c.now, "end").number("steps", c.steps).number("running", uint64(c.running)).end()
	return err
}

// Expect ends the run with a Failure if err is not nil. It returns the failure, if
// there is one.
func (c *Cluster) Expect(expectation string, err error) error {
	c.Fail(expectation, nil, err)
	return c.err()
}
