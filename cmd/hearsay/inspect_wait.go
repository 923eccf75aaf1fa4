package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

const (
	defaultWaitTimeout = time.Minute
	// waitInterval is the time between two looks at the view.
	waitInterval = 100 * time.Millisecond
)

type waitCondition struct {
	clusterFlags
	members int
	up      []string
	ready   bool
	// discarded and abandoned are the values of -safe-to-discard and -abandon.
	discarded, abandoned []string
	// needsView is false if -safe-to-discard is the only condition.
	needsView bool
	// asked is the ID of the node that the command has asked.
	asked string
	// freshness is that of the last view that the command has read.
	freshness hearsay.Freshness
	// isPartial is true if the members have agreed only apart from quarantines.
	isPartial bool
}

func waitCommand(h host) *cobra.Command {
	w := waitCondition{clusterFlags: clusterFlags{host: h, timeout: defaultWaitTimeout}}
	c := &cobra.Command{
		Use:   "wait",
		Short: "Wait until enough members are up and their views agree",
		Long: `Waits until at least -members members are up, including every member named with -up, and all
live members have the same view. It also waits while the queried node's view is pending and, if
that node replicates cluster state, until the state is loaded. With -ready, it also waits until that
node has its vote and its replicas, so that the next member may stop.

A member may hide those that it has quarantined. The output then says so. -members and -up count only
the members that the queried node shows.

With -safe-to-discard, it waits until the cluster does not need the volumes of the named members,
which must have stopped. Ask a member that stays and is ready, and delete the volumes only after
the exit code 0. The conditions above then apply only with -members, -up or -ready, and come first.` + clusterHelp + answersHelp + `

Exit codes:
  0  The conditions hold.
  1  Any other failure.
  2  Invalid command line.
  4  Timed out; the error lists the missing members, or says why the volumes are needed.`,
		Example: "  hearsay wait -members 3 -up n1 -config node.yaml\n  hearsay wait -safe-to-discard n1 -safe-to-discard n2 -timeout 5m",
		RunE: func(c *cobra.Command, _ []string) error {
			w.needsView = len(w.discarded) == 0 || slices.ContainsFunc([]string{"members", "up", "ready"}, c.Flags().Changed)
			seen, err := w.run(c.Context())
			if err != nil {
				return err
			}
			if w.freshness == hearsay.FreshnessStale {
				fmt.Fprintln(c.ErrOrStderr(), staleNote)
			}
			_, err = fmt.Fprint(c.OutOrStdout(), w.summary(seen))
			return err
		},
	}
	w.register(c.Flags())
	c.Flags().IntVar(&w.members, "members", 1, "minimum `number` of members that must be up")
	c.Flags().StringArrayVar(&w.up, "up", nil, "node `ID` of a member that must be up (repeatable)")
	c.Flags().BoolVar(&w.ready, "ready", false, "also wait until the queried node is ready, as /readyz reports it")
	c.Flags().StringArrayVar(&w.discarded, "safe-to-discard", nil,
		"wait until the cluster does not need the volume of the stopped member with this node `ID` (repeatable)")
	c.Flags().StringArrayVar(&w.abandoned, "abandon", nil,
		"with -safe-to-discard, accept the loss of the data with this `name`: placement/NAME, cluster-state or volume/ID (repeatable)")
	return c
}

// summary returns a line for each condition that has held.
func (c *waitCondition) summary(seen hearsay.Converged) (text string) {
	switch {
	case c.ready:
		text = fmt.Sprintf("%s is ready, with %s up%s\n", cli.Word(c.asked), counted(seen.Members, "member", "members"), quarantineNote(c.isPartial))
	case c.needsView && seen.Members == 1:
		text = "1 member is up" + quarantineNote(c.isPartial) + "\n"
	case c.needsView:
		text = fmt.Sprintf("%d members have the same view%s\n", seen.Members, quarantineNote(c.isPartial))
	}
	for _, id := range c.discarded {
		text += "the cluster does not need the volume of " + cli.Word(id) + "\n"
	}
	return text
}

// run checks the flags and waits for up to -timeout.
func (c *waitCondition) run(ctx context.Context) (seen hearsay.Converged, err error) {
	if err := c.check(); err != nil {
		return hearsay.Converged{}, err
	}
	if c.members < 1 {
		return hearsay.Converged{}, cli.Usagef("-members %d: give a positive number", c.members)
	}
	if c.ready && c.file != "" {
		return hearsay.Converged{}, cli.Usagef("-ready asks a member about itself: run it on that member's host, without -config")
	}
	if err := c.checkDiscardFlags(); err != nil {
		return hearsay.Converged{}, err
	}
	deadline := time.Now().Add(c.timeout)
	if c.needsView {
		seen, err = c.waitForView(ctx, deadline)
	}
	if err == nil && len(c.discarded) > 0 {
		err = c.waitSafeToDiscard(ctx, deadline)
	}
	return seen, err
}

// waitForView waits up to a deadline for the conditions that a view shows.
func (c *waitCondition) waitForView(ctx context.Context, deadline time.Time) (hearsay.Converged, error) {
	waiting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	seen, err := c.wait(ctx, waiting)
	switch {
	case ctx.Err() != nil:
		return seen, context.Cause(ctx)
	case err != nil && waiting.Err() != nil:
		return seen, c.timedOut(err)
	}
	return seen, err
}

func (c *waitCondition) timedOut(reason error) error {
	return cli.WithCode(exitNotConverged, fmt.Sprintf("not within %v: %v", c.timeout, reason))
}

// wait waits until the cluster meets the conditions. If ctx ends first, the error
// describes the missing condition. command ends with an interrupt.
func (c *waitCondition) wait(command, ctx context.Context) (hearsay.Converged, error) {
	node, err := c.connect(ctx)
	if err != nil {
		return hearsay.Converged{}, err
	}
	defer node.Close()
	return c.waitAt(command, ctx, node)
}

// waitAt is wait for a connected node.
func (c *waitCondition) waitAt(command, ctx context.Context, node source) (hearsay.Converged, error) {
	next := time.NewTicker(waitInterval)
	defer next.Stop()
	for ctx.Err() == nil {
		view, err := c.view(ctx, node)
		if err == nil && c.isMet(view) {
			seen, isPartial, err := node.WaitConvergedApartFromQuarantines(ctx)
			if err == nil && c.isStillMet(ctx, node) {
				c.isPartial = isPartial
				return seen, nil
			}
		}
		if errors.Is(err, fs.ErrPermission) {
			return hearsay.Converged{}, err
		}
		select { // after another error, too: an agent that restarts does not answer for a while
		case <-ctx.Done():
		case <-next.C:
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	view, err := c.view(last, node)
	if err == nil {
		err = errors.New(c.missing(view))
	}
	if status, failed := node.Status(last); failed == nil {
		err = fmt.Errorf("%w%s", err, findingLines(explain(command, node, status)))
	}
	return hearsay.Converged{}, err
}

// isStillMet checks the conditions again after the members have confirmed a view. That can be a later one, for
// example with the death of a member that did not answer.
func (c *waitCondition) isStillMet(ctx context.Context, node source) bool {
	view, err := c.view(ctx, node)
	return err == nil && c.isMet(view)
}

// view returns the view of a node, or an error if the node does not know its cluster, is cut off, or still loads the cluster state.
func (c *waitCondition) view(ctx context.Context, node source) (*hearsay.View, error) {
	status, err := node.Status(ctx)
	if err != nil {
		return nil, withRemedy(c.admin, err)
	}
	if !isInCluster(&status.Node) || status.Node.Isolated {
		return nil, fmt.Errorf("node %s: %s", cli.Word(status.Node.ID), nodeStatus(&status.Node))
	}
	if isCutOff(status) {
		return nil, fmt.Errorf("node %s: %s", cli.Word(status.Node.ID), cutOffStatus)
	}
	c.asked, c.freshness = status.Node.ID, status.View.Freshness
	if c.freshness == hearsay.FreshnessPending {
		return nil, fmt.Errorf("node %s does not know its cluster yet", cli.Word(status.Node.ID))
	}
	if loaded, hasStore := clusterStateOf(status)["loaded"]; hasStore && loaded == 0 {
		return nil, fmt.Errorf("node %s has not loaded the cluster state yet", cli.Word(status.Node.ID))
	}
	if c.ready && status.Node.NotReady != "" {
		return nil, fmt.Errorf("node %s is not ready: %q", cli.Word(status.Node.ID), status.Node.NotReady)
	}
	return status.View, nil
}

// isMet reports whether enough members are up, and all -up members.
func (c *waitCondition) isMet(view *hearsay.View) bool {
	return countUp(view) >= c.members && !slices.ContainsFunc(c.up, func(id string) bool {
		m, _ := view.Get(id)
		return m.Status != hearsay.StatusUp
	})
}

func countUp(view *hearsay.View) int {
	count := 0
	for m := range view.Members() {
		if m.Status == hearsay.StatusUp {
			count++
		}
	}
	return count
}

// missing describes the difference between a view and the conditions.
func (c *waitCondition) missing(view *hearsay.View) string {
	text := counted(countUp(view), "member is", "members are") + " up, " + counted(c.members, "is", "are") + " required"
	if c.isMet(view) {
		text = "the members are up, but not all have confirmed the same view"
	}
	ids := slices.Clone(c.up)
	for _, m := range knownMembers(view) {
		if m.Status != hearsay.StatusRemoved {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	byStatus := make(map[string][]string)
	for _, id := range slices.Compact(ids) {
		if m, isKnown := view.Get(id); !isKnown {
			byStatus["unknown"] = append(byStatus["unknown"], cli.Word(id))
		} else if m.Status != hearsay.StatusUp {
			byStatus[m.Status.String()] = append(byStatus[m.Status.String()], cli.Word(id))
		}
	}
	for _, status := range slices.Sorted(maps.Keys(byStatus)) {
		text += "; " + diagnosis.List(byStatus[status]) + choose(len(byStatus[status]) == 1, " is ", " are ") + status
	}
	return text
}
