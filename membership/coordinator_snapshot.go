package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file starts a node from a known list of members, without the messages of a join.

// Snapshot is the state of a converged cluster. Many coordinators can start from
// one snapshot (Import) and share its memory. It is immutable.
type Snapshot struct {
	// table holds the records, from which Import restores a node's table.
	table *records.Snapshot
	// members lists the same members as applications see them.
	members []Member
	// view is the template of each importing node's first view.
	view *View
}

// NewSnapshot returns the snapshot of the live members of a cluster, one record each. The caller may reuse
// the records afterwards. An error, which unwraps to ErrRefused, names
// the invalid record.
func NewSnapshot(cluster string, members []hearsayv1.NodeRecord) (*Snapshot, error) {
	table, err := records.NewSnapshot(cluster, members)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{table: table}
	profiles := table.Profiles()
	list := make([]viewMember, len(profiles))
	for i, p := range profiles {
		list[i] = viewMember{p, newViewStatus(p.OwnStatus(), HealthUnreported, nil, "")}
		s.members = append(s.members, list[i].member())
	}
	s.view = new(View).with(list)
	return s, nil
}

// Import starts the node at now as a member that joined long ago and has heard all members
// of the snapshot. Call it instead of Join. Use it to simulate large clusters, or to hand
// a running node over to another process after the first process has stopped.
func (c *Coordinator) Import(now Instant, s *Snapshot) error {
	c.begin(now)
	if c.stage != stageNew {
		return ErrJoined
	}
	if err := c.table.Restore(c.now, s.table); err != nil {
		return err
	}
	c.own.adopt()
	c.lifecycle.becomeUp(Never)
	c.assessor.noteCurrent() // the view is fresh from the start
	c.startClock()
	view := *s.view
	view.Version = 1
	view.Hash = c.table.ViewHash()
	view.Self = c.cfg.ID
	c.views.start(&view, s.members)
	if self := c.table.Self(); serviceListOf(self) != nil {
		c.markForNextView(self)
	}
	return nil
}
