package sim

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
)

// stateFile has what the file of a real node has. The lease of the next process depends on all of it.
type stateFile struct {
	// counter is that of the last generation.
	counter uint32
	// company is the last view with other live members, or nil. A node that is alone keeps their addresses.
	company *membership.View
	// dead has the members with a verdict at savedAt.
	dead    []hearsayv1.NodeRecord
	savedAt time.Duration
}

// note is called with each view of a process.
func (f *stateFile) note(p *process, view *membership.View) {
	self, _ := view.Get(view.Self)
	if hasOthers := view.Len() > 1 || view.Len() == 1 && !self.Status.Live(); hasOthers && !p.coordinator.MissesLastRun() {
		f.company = view
	}
}

// save is called at the end of a process.
func (f *stateFile) save(p *process) {
	f.note(p, p.gossiper.View()) // a process that has started converged may have published none
	f.counter, f.savedAt = p.coordinator.Generation().Counter(), p.node.cluster.Now()
	f.dead = p.coordinator.Dead(p.node.local())
}

// restore passes the file to a process that has not joined.
func (f *stateFile) restore(p *process) {
	n := p.node
	for i := range f.dead {
		f.dead[i].GoneSeconds += uint32((n.cluster.Now() - f.savedAt) / time.Second)
	}
	p.coordinator.RememberDead(n.local(), f.dead)
	if f.company != nil {
		p.coordinator.Rejoin(n.local(), membership.RejoinAddresses(f.company))
	}
}
