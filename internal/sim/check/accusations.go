package check

import (
	"fmt"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// suspect is one incarnation of an accused member.
type suspect struct {
	key         uint64
	generation  uint64
	incarnation uint32
}

func suspectOf(e *records.Entry) suspect {
	return suspect{e.Key(), uint64(e.Generation()), uint32(e.Incarnation())}
}

// accusations: every accusation has evidence, and no member accuses itself.
type accusations struct {
	// suspects has every incarnation that was ever accused.
	suspects map[suspect]struct{}
	// isolated has the keys of all nodes that were isolated at some time. When such a node is asked from
	// outside, it accuses the members that do not answer it then, and declares them dead.
	isolated map[uint64]bool
	versions perProcess[uint64]
	scratch  []hearsayv1.Accusation
}

func newAccusations() *accusations {
	return &accusations{suspects: make(map[suspect]struct{}), isolated: make(map[uint64]bool)}
}

// Event implements sim.EventChecker.
func (a *accusations) Event(_ *sim.Cluster, n *sim.Node, event membership.Event) error {
	if _, ok := event.(membership.Isolated); ok {
		a.isolated[n.Key()] = true
	}
	return nil
}

// Sent implements sim.SendChecker.
func (a *accusations) Sent(_ *sim.Cluster, _ *sim.Node, out transport.Outbound, _ []byte) error {
	return a.check(out.Envelope.Accusations)
}

// Node implements sim.NodeChecker.
func (a *accusations) Node(_ *sim.Cluster, n *sim.Node) error {
	table, version := n.Coordinator().Table(), a.versions.of(n)
	for e := range table.ChangedSince(*version) {
		a.scratch = e.AppendAccusations(a.scratch[:0])
		if err := a.check(a.scratch); err != nil {
			return err
		}
	}
	*version = table.Version()
	return nil
}

func (a *accusations) check(all []hearsayv1.Accusation) error {
	for i := range all {
		one := &all[i]
		switch {
		case one.Accuser == one.Subject:
			return fmt.Errorf("%x accuses itself", one.Subject)
		case one.Evidence == hearsayv1.EvidenceUnspecified:
			return fmt.Errorf("%x accuses %x without evidence", one.Accuser, one.Subject)
		case one.Evidence == hearsayv1.EvidenceSilence && !a.isolated[one.Accuser]:
			return fmt.Errorf("%x accuses %x without a second node that confirms the silence", one.Accuser, one.Subject)
		}
		a.suspects[suspect{one.Subject, one.Generation, one.Incarnation}] = struct{}{}
	}
	return nil
}

// deaths: a member is dead only at an incarnation that was accused before.
type deaths struct {
	accusations *accusations
	versions    perProcess[uint64]
}

// Node implements sim.NodeChecker.
func (d *deaths) Node(_ *sim.Cluster, n *sim.Node) error {
	table, version := n.Coordinator().Table(), d.versions.of(n)
	for e := range table.ChangedSince(*version) {
		if e.Verdict() != hearsayv1.VerdictDead {
			continue
		}
		if _, accused := d.accusations.suspects[suspectOf(e)]; !accused {
			return fmt.Errorf("%s is dead at generation %v, incarnation %d, without an accusation", e.ID(), e.Generation(), e.Incarnation())
		}
	}
	*version = table.Version()
	return nil
}
