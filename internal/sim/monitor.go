package sim

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Monitor compares the reports of the nodes with the simulated events. Its exported
// fields are read-only, except for Disturbed.
type Monitor struct {
	// Calls has the results of the calls that faults have made.
	Calls CallResults
	// Crashes, Updates and Marks have all crashes, updates and marks of the run.
	Crashes []*Crash
	Updates []*Update
	Marks   []*Mark
	// Joins has the time from start to joined of each process.
	Joins []time.Duration
	// Deaths contains all reports of dead members. FalseDeaths counts the reports about
	// running members.
	Deaths      []Death
	FalseDeaths FalseDeaths
	// MaxTableGrowth is the greatest number of table entries per live member, at
	// any node that has joined.
	MaxTableGrowth float64
	// Superseded is the number of processes that found another process with their ID.
	// Evicted is the number of processes that other members removed.
	Superseded, Evicted int
	// Disturbed reports whether packets may have been lost, or a fault has
	// affected a running node. Splits do not count. Faults set it.
	Disturbed bool

	cluster *Cluster
	// undetected contains, by node ID, the crashes that not all nodes have reported yet.
	undetected map[string][]*Crash
	// spreading contains the updates that not all nodes have received yet.
	spreading []*Update
	// statusChanges counts the status changes of one node that another node has reported.
	statusChanges map[report]int
	// digests and views count the running nodes by table digest and by published
	// view.
	digests map[uint64]int
	views   map[publishedView]int
}

// report names the node that reports a status, and the node that it is about.
type report struct{ by, about int }

// publishedView identifies a view. Equal values mean equal members.
type publishedView struct {
	hash uint64
	live int
	// isPublished tells a view without live members from none.
	isPublished bool
}

// Crash is a member whose process was killed.
type Crash struct {
	Node       *Node
	Generation uint64
	At         membership.Instant
	// FirstReportedAt is when the first unimpaired node reported it dead, and
	// ReportedByAllAt when the last node did. 0 means never.
	FirstReportedAt, ReportedByAllAt membership.Instant
	// RestartedEarly reports whether the node restarted before all had reported
	// the crash.
	RestartedEarly bool
	missing        map[int]struct{}
}

// Death is the report of a dead member.
type Death struct {
	At membership.Instant
	// By and About are node IDs.
	By, About string
}

// FalseDeaths counts reports of dead members that run, once for each reporting node
// and incarnation. Reports across a split do not count, and neither do reports of members
// that delay their return.
type FalseDeaths struct {
	// Healthy is the number of reports about members that no fault has affected.
	// ByHealthy includes only reports from nodes that no fault has affected.
	Healthy   int `json:"healthy"`
	ByHealthy int `json:"by_healthy"`
	// Impaired counts reports about members that a fault has affected.
	Impaired int `json:"impaired"`
}

// Update is a change that a node made to its own record, or to its replicated state.
type Update struct {
	Node       *Node
	Generation uint64
	// Version is the version of the record. StateVersion is 0, unless the change
	// concerns the state.
	Version      uint32
	StateVersion uint64
	At           membership.Instant
	// Delays has the time until each other node had the update, in order.
	Delays  []time.Duration
	missing map[int]struct{}
}

// Mark is an instant from which the time to agreement is measured.
type Mark struct {
	Name string
	At   membership.Instant
	// TablesAgreedAt is the first instant at which the tables of all running nodes were
	// equal and complete. ViewsAgreedAt is the first instant at which their published
	// views were. 0 means never.
	TablesAgreedAt, ViewsAgreedAt membership.Instant
	// MaxStatusChanges is Monitor.MaxStatusChanges at the mark.
	MaxStatusChanges int
}

func newMonitor(c *Cluster) Monitor {
	return Monitor{
		cluster: c, Disturbed: c.options.Link.Loss > 0 || c.options.ZoneLink.Loss > 0,
		undetected: make(map[string][]*Crash), statusChanges: make(map[report]int),
		digests: make(map[uint64]int), views: make(map[publishedView]int),
	}
}

// Mark starts to measure the time until all running nodes agree.
func (m *Monitor) Mark(name string) {
	m.Marks = append(m.Marks, &Mark{Name: name, At: m.cluster.now, MaxStatusChanges: m.MaxStatusChanges()})
	m.tablesChanged()
	m.viewsChanged()
}

// MaxStatusChanges returns the greatest number of status changes of one member that one
// unimpaired node has reported.
func (m *Monitor) MaxStatusChanges() int {
	most := 0
	for _, changes := range m.statusChanges {
		most = max(most, changes)
	}
	return most
}

// MaxDeathUpdates returns the greatest number of topology updates with dead members
// that one unimpaired node has published.
func (m *Monitor) MaxDeathUpdates() int {
	most := 0
	for _, n := range m.cluster.nodes {
		if !n.impaired {
			most = max(most, n.deathUpdates)
		}
	}
	return most
}

// started ends the observation of the node's last crash.
func (m *Monitor) started(n *Node) {
	for _, crash := range m.undetected[n.id] {
		crash.RestartedEarly = crash.ReportedByAllAt == 0
	}
	delete(m.undetected, n.id)
}

// ended records a crash, and no longer expects reports from the process.
func (m *Monitor) ended(p *process, how Ending) {
	n, now := p.node, m.cluster.now
	if how == EndingCrash && p.coordinator.Joined() && !n.settings.Observer {
		crash := &Crash{Node: n, Generation: uint64(p.coordinator.Generation()), At: now, missing: m.others(n)}
		for index := range crash.missing {
			// A node that reports the member dead already will not report it again.
			shown, ok := m.cluster.nodes[index].process.coordinator.View().Get(n.id)
			if !ok || uint64(shown.Generation) == crash.Generation && !shown.Status.Live() {
				delete(crash.missing, index)
			}
		}
		m.Crashes = append(m.Crashes, crash)
		m.undetected[n.id] = append(m.undetected[n.id], crash)
	}
	for _, crashes := range m.undetected {
		for _, crash := range crashes {
			crash.remove(n, now, false)
		}
	}
	for _, u := range m.spreading {
		delete(u.missing, n.index)
	}
	m.removeDigest(p)
	m.removeView(p)
}

// others returns the indices of the other running nodes.
func (m *Monitor) others(than *Node) map[int]struct{} {
	others := make(map[int]struct{}, m.cluster.running)
	for n := range m.cluster.RunningNodes() {
		if n != than {
			others[n.index] = struct{}{}
		}
	}
	return others
}

// remove removes a node from the set of nodes that have not reported the crash yet.
// reported is false if the node ended, or if its report does not count.
func (c *Crash) remove(n *Node, now membership.Instant, reported bool) {
	if _, ok := c.missing[n.index]; !ok {
		return
	}
	delete(c.missing, n.index)
	if reported && c.FirstReportedAt == 0 {
		c.FirstReportedAt = now
	}
	if len(c.missing) == 0 && c.FirstReportedAt != 0 {
		c.ReportedByAllAt = now
	}
}

// statusChanged evaluates a status that a process has published.
func (m *Monitor) statusChanged(p *process, event membership.MemberStatusChanged) {
	n, member, now := p.node, event.Member, m.cluster.now
	subject := m.cluster.NodeOf(member)
	if subject != nil && !n.impaired && event.From > membership.StatusJoining {
		m.statusChanges[report{n.index, subject.index}]++
	}
	if member.Status.Live() {
		return
	}
	for _, crash := range m.undetected[member.ID] {
		if crash.Generation == uint64(member.Generation) {
			// An impaired node may report all others dead, which detects nothing.
			crash.remove(n, now, !n.impaired)
		}
	}
	if member.Status != membership.StatusDead || p.machine.Isolated() {
		return // an isolated node shows all others as dead
	}
	m.Deaths = append(m.Deaths, Death{At: now, By: n.id, About: member.ID})
	switch {
	case subject == nil || n.KnowsReturning(subject.id) || m.cluster.network.RecentlySplit(n, subject):
	case subject.impaired || subject.process.leaving:
		m.FalseDeaths.Impaired++
	default:
		m.FalseDeaths.Healthy++
		if !n.impaired {
			m.FalseDeaths.ByHealthy++
		}
	}
}

// updated records a change of the process's own record.
func (m *Monitor) updated(p *process) {
	self := p.coordinator.Table().Self()
	if self == nil {
		return // the node has not joined: its first record will have the change
	}
	m.addUpdate(p.node, self, 0)
}

// StateWritten starts to measure the time until all other nodes have the state that a
// node has written.
func (m *Monitor) StateWritten(n *Node) {
	if !n.Running() {
		return
	}
	if self := n.process.coordinator.Table().Self(); self != nil {
		m.addUpdate(n, self, self.StateVersion())
	}
}

func (m *Monitor) addUpdate(n *Node, self *records.Entry, stateVersion uint64) {
	u := &Update{
		Node: n, Generation: uint64(self.Generation()), Version: self.Version(), StateVersion: stateVersion,
		At: m.cluster.now, missing: m.others(n),
	}
	m.Updates = append(m.Updates, u)
	m.spreading = append(m.spreading, u)
}

// Complete reports whether all nodes have the update. Nodes that have ended do not
// count.
func (u *Update) Complete() bool { return len(u.missing) == 0 }

// in reports whether a table has the update, or a newer one.
func (u *Update) in(table *records.Table) bool {
	e := table.LookupID(u.Node.id)
	if e == nil {
		return false
	}
	g := uint64(e.Generation())
	return g > u.Generation || g == u.Generation && e.Version() >= u.Version && e.ContiguousVersion() >= u.StateVersion
}
