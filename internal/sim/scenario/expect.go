package scenario

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// converged: the tables and views of all running nodes have exactly the running
// members, and every node has joined.
func converged() Expectation {
	return Expectation{"converged", func(c *sim.Cluster) error {
		if !c.Monitor().TablesAgree() {
			return disagreement(c)
		}
		checked := make(map[uint64]bool)
		for n := range c.RunningNodes() {
			if !n.Joined() {
				return fmt.Errorf("%s has not joined", n.ID())
			}
			if err := viewComplete(c, n, checked); err != nil {
				return err
			}
		}
		return nil
	}}
}

// viewComplete compares a node's view with the running members. checked has the
// hashes of views whose members were compared before.
func viewComplete(c *sim.Cluster, n *sim.Node, checked map[uint64]bool) error {
	view := n.Coordinator().View()
	if view.Len() != c.Members() {
		return fmt.Errorf("%s shows %d live members, and %d run", n.ID(), view.Len(), c.Members())
	}
	for m := range view.Members() {
		if !checked[view.Hash] && c.NodeOf(m) == nil {
			return fmt.Errorf("%s shows %s as %v at generation %v, which does not run", n.ID(), m.ID, m.Status, m.Generation)
		}
		if m.Status == membership.StatusJoining {
			return fmt.Errorf("%s still shows %s as joining", n.ID(), m.ID)
		}
	}
	checked[view.Hash] = true
	return nil
}

// equalViews: all running nodes show the same live members. Each key then has one owner if a
// service chooses the owner by the view.
func equalViews() Expectation {
	return Expectation{"equal views", func(c *sim.Cluster) error {
		var first *sim.Node
		for n := range c.RunningNodes() {
			if first == nil {
				first = n
			}
			if a, b := first.Coordinator().View(), n.Coordinator().View(); a.Hash != b.Hash {
				return fmt.Errorf("%s shows %d live members, and %s shows %d other ones", first.ID(), a.Len(), n.ID(), b.Len())
			}
		}
		return nil
	}}
}

// expect checks an expectation during the run.
func expect(e Expectation) sim.Fault {
	return sim.Fault{Name: "check " + e.Name, Apply: func(c *sim.Cluster) error {
		return c.Expect(e.Name, e.Check(c))
	}}
}

// disagreement returns an error that describes how the tables differ.
func disagreement(c *sim.Cluster) error {
	digests := make(map[uint64]bool)
	example := ""
	for n := range c.RunningNodes() {
		table := n.Coordinator().Table()
		digests[table.Digest()] = true
		if example == "" && table.LiveCount() != c.Members() {
			example = fmt.Sprintf("; %s has %d live members", n.ID(), table.LiveCount())
		}
	}
	return fmt.Errorf("%d nodes run, with %d different tables%s", c.Running(), len(digests), example)
}

// agreed: after a mark, the tables of all nodes became equal.
func agreed(mark string) Expectation {
	return Expectation{"agreed after " + mark, func(c *sim.Cluster) error {
		for _, m := range c.Monitor().Marks {
			if m.Name == mark && m.TablesAgreedAt == 0 {
				return fmt.Errorf("no agreement since %v: %w", time.Duration(m.At), disagreement(c))
			}
		}
		return nil
	}}
}

// detected: all nodes reported every crash, unless the process restarted earlier.
func detected() Expectation {
	return Expectation{"crashes detected", func(c *sim.Cluster) error {
		for _, crash := range c.Monitor().Crashes {
			if !crash.RestartedEarly && crash.ReportedByAllAt == 0 {
				return fmt.Errorf("%s crashed at %v, and not all nodes reported it", crash.Node.ID(), time.Duration(crash.At))
			}
		}
		return nil
	}}
}

// noFalseDeaths: no node showed a healthy member as dead, except across a split.
func noFalseDeaths() Expectation {
	return Expectation{"no false deaths", func(c *sim.Cluster) error {
		if f := c.Monitor().FalseDeaths; f.Healthy > 0 {
			return fmt.Errorf("healthy members were shown Dead %d times, %d of them by healthy nodes", f.Healthy, f.ByHealthy)
		}
		return nil
	}}
}

// noFalseDeathsByHealthy: no healthy node showed a healthy member as dead.
func noFalseDeathsByHealthy() Expectation {
	return Expectation{"no false deaths by healthy nodes", func(c *sim.Cluster) error {
		if f := c.Monitor().FalseDeaths; f.ByHealthy > 0 {
			return fmt.Errorf("healthy nodes showed healthy members Dead %d times", f.ByHealthy)
		}
		return nil
	}}
}

// noDeaths: no node showed any member as dead.
func noDeaths() Expectation {
	return Expectation{"no deaths", func(c *sim.Cluster) error {
		if deaths := c.Monitor().Deaths; len(deaths) > 0 {
			return fmt.Errorf("%s showed %s Dead at %v", deaths[0].By, deaths[0].About, time.Duration(deaths[0].At))
		}
		return nil
	}}
}

// quiet: in the quiet window, nodes sent only probes, acks and reconnect attempts.
func quiet() Expectation {
	return Expectation{"quiet", func(c *sim.Cluster) error {
		windows := c.Traffic().Windows()
		w := windows[slices.IndexFunc(windows, func(w *sim.Window) bool { return w.Name == quietWindow })]
		attempts := maxReconnectAttempts(c, w.To.Sub(w.From))
		for _, bound := range []struct {
			part sim.Part
			most uint64
		}{{sim.PartAntiEntropy, 0}, {sim.PartAccusations, attempts}, {sim.PartRecords, attempts}, {sim.PartJoin, attempts}} {
			if sent := w.Traffic.PartPackets[bound.part]; sent > bound.most {
				return fmt.Errorf("%d packets with %v in the quiet window, more than %d", sent, bound.part, bound.most)
			}
		}
		return nil
	}}
}

// maxReconnectAttempts returns a bound for the reconnect attempts in a period. Their
// rate is min(k/4, 2) per second for k unreachable nodes, and the bound is twice
// that plus 5.
func maxReconnectAttempts(c *sim.Cluster, d time.Duration) uint64 {
	unreachable := 0
	for n := range c.RunningNodes() {
		dead := 0
		for m := range n.Coordinator().View().Gone() {
			if m.Status == membership.StatusDead {
				dead++
			}
		}
		unreachable = max(unreachable, dead)
	}
	for _, n := range c.Nodes()[:c.Options().SeedNodes] {
		if !n.Running() {
			unreachable++
		}
	}
	if unreachable == 0 {
		return 0
	}
	return uint64(2*min(float64(unreachable)/4, 2)*d.Seconds()) + 5
}

// updatesSpread: every node received every update.
func updatesSpread() Expectation {
	return Expectation{"updates spread", func(c *sim.Cluster) error {
		for _, u := range c.Monitor().Updates {
			if !u.Complete() {
				return fmt.Errorf("only %d nodes received the update of %s at %v", len(u.Delays), u.Node.ID(), time.Duration(u.At))
			}
		}
		return nil
	}}
}

// uniqueIDs: no two running processes have the same ID.
func uniqueIDs() Expectation {
	return Expectation{"unique IDs", func(c *sim.Cluster) error {
		running := make(map[string]bool)
		for n := range c.RunningNodes() {
			if running[n.ID()] {
				return fmt.Errorf("two processes run as %s", n.ID())
			}
			running[n.ID()] = true
		}
		return nil
	}}
}

// noneReplaced: no process stopped because of another one with its ID, or because
// other members removed it.
func noneReplaced() Expectation {
	return Expectation{"none replaced", func(c *sim.Cluster) error {
		if m := c.Monitor(); m.Superseded+m.Evicted > 0 {
			return fmt.Errorf("%d processes were superseded and %d evicted", m.Superseded, m.Evicted)
		}
		return nil
	}}
}

// tablesWithin: no table ever had more entries per live member.
func tablesWithin(most float64) Expectation {
	return Expectation{"table size", func(c *sim.Cluster) error {
		if growth := c.Monitor().MaxTableGrowth; growth > most {
			return fmt.Errorf("a table had %.1f entries per live member, more than %.1f", growth, most)
		}
		return nil
	}}
}

// convergedReported: every node that awaits convergence has reported it.
func convergedReported() Expectation {
	return Expectation{"convergence reported", func(c *sim.Cluster) error {
		for _, n := range c.Nodes() {
			if n.MissesConverged() {
				return fmt.Errorf("%s has not reported convergence within %v", n.ID(), convergedWithin)
			}
		}
		return nil
	}}
}

// equalState: every node has the complete state of every running member.
func equalState() Expectation {
	return compareState("equal state", (*state.Store).Equal)
}

// equalContents is equalState without the versions up to which tombstones may be missing.
func equalContents() Expectation {
	return compareState("equal contents", func(held, own *state.Store) bool { return held.Hash() == own.Hash() })
}

func compareState(name string, isEqual func(held, own *state.Store) bool) Expectation {
	return Expectation{name, func(c *sim.Cluster) error {
		for owner := range c.RunningNodes() {
			if owner.Observer() {
				continue
			}
			own := owner.Coordinator().OwnState()
			for n := range c.RunningNodes() {
				if n == owner || own.LatestVersion() == 0 {
					continue
				}
				switch held := n.Coordinator().StateOf(owner.ID()); {
				case held == nil:
					return fmt.Errorf("%s has no state of %s, which has written version %d", n.ID(), owner.ID(), own.LatestVersion())
				case !isEqual(held, own):
					return fmt.Errorf("%s has version %d of the state of %s, which differs from the owner's version %d",
						n.ID(), held.ContiguousVersion(), owner.ID(), own.LatestVersion())
				}
			}
		}
		return nil
	}}
}

// stateWritten: there is state to compare.
func stateWritten() Expectation {
	return Expectation{"state written", func(c *sim.Cluster) error {
		if !slices.ContainsFunc(c.Nodes(), func(n *sim.Node) bool { return len(n.Written()) > 0 }) {
			return errors.New("no node has written state")
		}
		return nil
	}}
}

// steady: no healthy node showed more changes of the status of one member.
func steady(most int) Expectation {
	return Expectation{"steady", func(c *sim.Cluster) error {
		if changes := c.Monitor().MaxStatusChanges(); changes > most {
			return fmt.Errorf("a healthy node showed %d changes of the status of one member, more than %d", changes, most)
		}
		return nil
	}}
}
