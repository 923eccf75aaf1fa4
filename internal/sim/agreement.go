package sim

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/membership"
)

// stepped evaluates the table of a process after a step.
func (m *Monitor) stepped(p *process) {
	n, c, table := p.node, m.cluster, p.coordinator.Table()
	if !p.joined && p.coordinator.Joined() {
		p.joined = true
		m.Joins = append(m.Joins, c.now.Sub(p.startedAt))
		c.log.begin(c.now, n.id).word("joined").hex("generation", uint64(p.coordinator.Generation())).end()
	}
	if table.Version() == p.tableVersion && p.hasDigest {
		return
	}
	p.tableVersion, p.tableChanged = table.Version(), true
	if p.joined {
		m.MaxTableGrowth = max(m.MaxTableGrowth, float64(table.Len())/float64(max(table.LiveCount(), 1)))
	}
	if digest := table.Digest(); digest != p.digest || !p.hasDigest {
		m.removeDigest(p)
		p.digest, p.hasDigest = digest, true
		m.digests[digest]++
	}
	m.tablesChanged()
	for _, u := range m.spreading {
		if _, missing := u.missing[n.index]; missing && u.in(table) {
			delete(u.missing, n.index)
			u.Delays = append(u.Delays, c.now.Sub(u.At))
		}
	}
	m.spreading = slices.DeleteFunc(m.spreading, (*Update).Complete)
}

func (m *Monitor) removeDigest(p *process) {
	if !p.hasDigest {
		return
	}
	m.digests[p.digest]--
	if m.digests[p.digest] == 0 {
		delete(m.digests, p.digest)
	}
}

// TablesAgree reports whether the tables of all running nodes are equal, and have
// exactly the running members as live.
func (m *Monitor) TablesAgree() bool {
	if len(m.digests) != 1 {
		return false
	}
	for _, n := range m.cluster.nodes {
		if n.Running() {
			return m.digests[n.process.digest] == m.cluster.running &&
				n.process.coordinator.Table().LiveCount() == m.cluster.Members()
		}
	}
	return false
}

// tablesChanged completes the marks that wait for equal tables.
func (m *Monitor) tablesChanged() {
	if !slices.ContainsFunc(m.Marks, func(mark *Mark) bool { return mark.TablesAgreedAt == 0 }) || !m.TablesAgree() {
		return
	}
	for _, mark := range m.Marks {
		if mark.TablesAgreedAt == 0 {
			mark.TablesAgreedAt = m.cluster.now
		}
	}
}

// published evaluates a view that a process has published.
func (m *Monitor) published(p *process, update membership.TopologyUpdated) {
	if len(update.Dead) > 0 {
		p.node.deathUpdates++
	}
	m.removeView(p)
	p.view = publishedView{hash: update.View.Hash, live: update.View.Len(), isPublished: true}
	m.views[p.view]++
	m.viewsChanged()
}

func (m *Monitor) removeView(p *process) {
	if p.view == (publishedView{}) {
		return
	}
	m.views[p.view]--
	if m.views[p.view] == 0 {
		delete(m.views, p.view)
	}
	p.view = publishedView{}
}

// viewsChanged completes the marks that wait for equal views.
func (m *Monitor) viewsChanged() {
	if len(m.views) != 1 {
		return
	}
	for view, nodes := range m.views {
		if nodes != m.cluster.running || view.live != m.cluster.Members() {
			return
		}
	}
	for _, mark := range m.Marks {
		if mark.ViewsAgreedAt == 0 {
			mark.ViewsAgreedAt = m.cluster.now
		}
	}
}
