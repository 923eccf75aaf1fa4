package hearsaymemberlist

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// roster has the members that the program sees. They follow hearsay's view, and the original for all others.
type roster struct {
	// mu is held while the program is told of a change. So a reader that the change has woken waits for it, and then sees it.
	mu    sync.RWMutex
	shown map[string]member        // by name
	list  atomic.Pointer[[]member] // the same, for the loops

	reconciling sync.Mutex        // protects the rest, and the changes of shown
	decoded     map[string]member // from hearsay, by ID
	questions   map[string]*question
}

// question is whether a process answers the original's Ping. A yes is final. After a no, the node keeps asking.
type question struct {
	yes, no    atomic.Bool
	isOpen     atomic.Bool // a Ping is on its way
	askedAt    time.Time
	isUsed     bool // by the present reconciliation
	isReported bool // as a conflict
}

// followHearsay wakes the roster after each change in hearsay. If the node ends otherwise than by Leave or Shutdown, as by
// the command "hearsay leave", the original leaves too.
func (m *Memberlist) followHearsay() {
	if rosters, err := hearsay.Rosters(m.running, m.node, m.node.Metadata()); err == nil {
		for range rosters {
			m.table.wake()
		}
	}
	if m.running.Err() == nil && !m.hasLeft.Load() {
		m.logf("WARN", "the hearsay node has ended, so memberlist leaves too; restart the program to join again")
		_ = m.Leave(m.conf.TCPTimeout) // the original logs what fails
	}
}

func (m *Memberlist) followChanges() {
	for {
		select {
		case <-m.table.changed:
			m.reconcile()
		case <-m.running.Done():
			return
		}
	}
}

// reconcile publishes this node, decides who holds each name, and tells the program of the differences.
func (m *Memberlist) reconcile() {
	r := &m.roster
	r.reconciling.Lock()
	defer r.reconciling.Unlock()
	listed, holders, contacts := m.table.read(), map[string]member{}, map[netip.AddrPort]member{}
	m.publish(listed[m.conf.Name])
	for _, claim := range m.claims(listed) {
		contacts[addressOf(claim.Node)] = claim
		if other, ok := holders[claim.Name]; ok {
			claim = m.contest(other, claim)
		}
		holders[claim.Name] = claim
	}
	m.table.contacts.Store(&contacts)
	maps.DeleteFunc(r.questions, func(_ string, q *question) bool { defer func() { q.isUsed = false }(); return !q.isUsed })
	for name, last := range r.shown {
		if _, stays := holders[name]; !stays {
			m.show(last, member{})
		}
	}
	for name, next := range holders {
		if last := r.shown[name]; last != next && (last.Node != nil && isSame(last, next) || m.accepts(next) == nil) {
			m.show(last, next)
		}
	}
	list := slices.Collect(maps.Values(r.shown))
	r.list.Store(&list)
}

// publish writes the original's own node to hearsay. The setters fail only after the end of the node.
func (m *Memberlist) publish(self member) {
	mode := Alone
	if m.table.admitsAll.Load() {
		mode = Both
	}
	if self.Node != nil {
		_ = m.node.Metadata().SetLabelsEntry(modeLabel, string(mode))
		_ = m.node.Metadata().SetLabelsEntry(metaLabel, metaOf(self.Node))
	}
}

// claims returns the processes that run: first those that only the original shows, then those that hearsay shows.
func (m *Memberlist) claims(listed map[string]member) (claims []member) {
	r, view, decoded := &m.roster, m.node.View(), map[string]member{}
	for known := range view.Members() {
		if _, runsOriginal := known.Service(serviceName); !runsOriginal || !isPresent(known) || known.ID == m.node.ID() {
			continue
		}
		claim := r.decoded[known.ID] // after a restart, it stays until the new state is there
		if state := m.node.Metadata().Shared(known.ID, uint64(known.Generation)); state != nil && state != claim.state {
			if next, ok := fromHearsay(known, state); ok {
				claim = next
			}
		}
		if claim.Node != nil {
			claim.isListed = listed[claim.Name].id == claim.id
			decoded[claim.id] = claim
		}
	}
	r.decoded = decoded
	for _, claim := range listed {
		if _, ok := decoded[claim.id]; !ok && m.stillRuns(claim, view) {
			claims = append(claims, claim)
		}
	}
	return slices.AppendSeq(claims, maps.Values(decoded))
}

// stillRuns decides about a member that the original lists and hearsay does not show. If it has gone for hearsay, it may
// have returned as plain memberlist, of which this node has not heard yet. So it goes only when it also fails a Ping.
func (m *Memberlist) stillRuns(claim member, view *hearsay.View) bool {
	known, isKnown := view.Get(claim.id)
	if !claim.hasHearsay || !isKnown || isPresent(known) || claim.id == m.node.ID() {
		return true
	}
	q := m.ask(claim)
	return q.yes.Load() || !q.no.Load() && m.roster.shown[claim.Name].id == claim.id
}

// contest returns the holder of a name that two processes claim. The one that is shown keeps it, unless only the other one
// answers: that is a restart at a new address. If both answer, it is a conflict.
func (m *Memberlist) contest(holder, other member) member {
	if self := m.node.ID(); other.id == self || holder.id != self && other.id == m.roster.shown[other.Name].id {
		holder, other = other, holder
	}
	first, second := m.ask(holder), m.ask(other)
	switch {
	case !second.yes.Load():
	case first.yes.Load() && !second.isReported:
		second.isReported = true
		m.logf("ERR", "two processes use the name %q, at %v and %v: stop one, or give it another name", holder.Name, holder.Address(), other.Address())
		if m.conf.Conflict != nil && m.running.Err() == nil {
			m.conf.Conflict.NotifyConflict(holder.Node, other.Node)
		}
	case !first.yes.Load() && first.no.Load():
		return other
	}
	return holder
}

// ask returns the question about a process. It pings the process if that is due, and the result wakes the roster.
func (m *Memberlist) ask(claim member) *question {
	q := m.roster.questions[claim.id]
	if q == nil {
		q = new(question)
		q.yes.Store(claim.id == m.node.ID())
		m.roster.questions[claim.id] = q
	}
	if q.isUsed = true; !q.yes.Load() && time.Since(q.askedAt) >= m.probeInterval && m.running.Err() == nil && !q.isOpen.Swap(true) {
		q.askedAt = time.Now()
		go func() {
			_, err := m.Ping(claim.Name, net.UDPAddrFromAddrPort(addressOf(claim.Node)))
			q.yes.Store(err == nil)
			q.no.Store(err != nil)
			q.isOpen.Store(false)
			m.table.wake()
		}()
	}
	return q
}

// accepts applies the program's rules to a member.
func (m *Memberlist) accepts(claim member) error {
	if err := m.conf.IPAllowed(claim.Addr); err != nil || m.conf.Alive == nil {
		return err
	}
	return m.conf.Alive.NotifyAlive(claim.Node)
}

// show makes one change, and tells the program. A member without a Node stands for none.
func (m *Memberlist) show(last, next member) {
	r, events := &m.roster, m.conf.Events
	r.mu.Lock()
	defer r.mu.Unlock()
	if next.Node == nil {
		delete(r.shown, last.Name)
	} else {
		r.shown[next.Name] = next
	}
	switch {
	case events == nil || m.running.Err() != nil:
	case next.Node == nil:
		events.NotifyLeave(last.Node)
	case last.Node == nil:
		events.NotifyJoin(next.Node)
	case !isSame(last, next):
		events.NotifyUpdate(next.Node)
	}
}
