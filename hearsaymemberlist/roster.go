package hearsaymemberlist

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay"
)

// roster has the members that the program sees. One goroutine, runRoster, changes them and calls the EventDelegate. It
// gathers the facts about a name, and applies the decision of standing.go. Other goroutines post to its inbox.
type roster struct {
	inbox inbox

	// mu is held while the program is told of a change. So a reader that the change has woken waits for it, and then sees it.
	mu     sync.RWMutex
	shown  map[string]member // by name
	listed int               // the shown members that the original lists

	// The rest belongs to the goroutine.
	entries   map[string]*entry // by name
	names     map[string]string // of the processes that hearsay shows, by ID
	due       map[string]bool   // the names that the next pass decides about, even without news
	reprieves reprieves
}

// entry is what the roster remembers about a name.
type entry struct {
	heard       []member                      // the processes that hearsay shows
	standings   map[string]standing           // of the last decision, by ID
	generations map[string]hearsay.Generation // at that time, by ID
	inquiries   map[question]*inquiry         // for its questions
	conflicts   []question                    // those that the program has been told of
	deadID      string                        // the last process that has died for hearsay, unless it is back
}

// recallDeath returns what hearsay says about a process, but keeps it dead when it is forgotten. Nodes that learn of its return
// as plain memberlist do that, and to one that lacks their news it looks like a leave.
func (e *entry) recallDeath(id string, f facts) hearsayWord {
	switch {
	case f.hearsay == hearsayDead:
		e.deadID = id
	case e.deadID != id:
	case f.hearsay == hearsayLeft && (!f.isPlain || f.original != originalListed):
		return hearsayDead
	default:
		e.deadID = ""
	}
	return f.hearsay
}

func newRoster() roster {
	return roster{
		inbox:     inbox{filled: make(chan struct{}, 1), news: noNews()},
		shown:     map[string]member{},
		entries:   map[string]*entry{},
		names:     map[string]string{},
		due:       map[string]bool{},
		reprieves: reprieves{vouched: map[string][]string{}, own: map[string]*testimony{}},
	}
}

// members returns the shown members in a random order.
func (r *roster) members() []member {
	r.mu.RLock()
	defer r.mu.RUnlock()
	all := slices.AppendSeq(make([]member, 0, len(r.shown)), maps.Values(r.shown))
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// hasUnlisted reports whether the original lacks a shown member.
func (r *roster) hasUnlisted() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.listed < len(r.shown)
}

// member returns the shown member with a name.
func (r *roster) member(name string) (member, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	shown, ok := r.shown[name]
	return shown, ok
}

// wake makes the roster decide about a name soon.
func (r *roster) wake(name string) {
	r.inbox.post(func(n *news) { n.names[name] = true })
}

// reconcile waits until the program has been told of all news so far, or until Shutdown. With isFull, the roster reads all
// members from hearsay: Join cannot wait for followHearsay, and that skips a change which is undone at once.
func (m *Memberlist) reconcile(isFull bool) {
	done := make(chan struct{})
	m.roster.inbox.post(func(n *news) {
		n.isFull = n.isFull || isFull
		n.waiters = append(n.waiters, done)
	})
	select {
	case <-done:
	case <-m.running.Done():
	}
}

// followHearsay passes the changes in hearsay to the roster. If that node ends by itself, the original leaves too.
func (m *Memberlist) followHearsay() {
	if rosters, err := hearsay.Rosters(m.running, undoubting{m.node}, m.node.Metadata()); err == nil {
		for view := range rosters {
			m.roster.inbox.post(func(n *news) {
				for _, id := range view.Changed() {
					n.ids[id] = true
				}
			})
		}
	}
	if m.running.Err() == nil && !m.hasLeft.Load() {
		m.logf("WARN", "the hearsay node has stopped, so memberlist leaves too; restart the program to join again")
		_ = m.Leave(m.conf.TCPTimeout) // at worst, the others see a crash
	}
}

// runRoster is the roster's goroutine. All functions below run in it.
func (m *Memberlist) runRoster() {
	drain(m.running.Done(), m.roster.inbox.filled, func(struct{}) { m.pass(m.roster.inbox.take()) })
}

// pass reads the news, and decides about each name that has some or is not settled.
func (m *Memberlist) pass(n news) {
	r := &m.roster
	if n.isFull {
		for id := range r.names {
			n.ids[id] = true
		}
		for known := range m.node.Members() {
			n.ids[known.ID] = true
		}
	}
	for id := range n.ids {
		m.readHearsay(id)
	}
	m.testify()

	maps.Copy(n.names, r.due)
	clear(r.due)
	for name := range n.names {
		m.apply(name)
	}
	for _, done := range n.waiters {
		close(done)
	}
}

// entry returns the entry of a name, and adds it if it is missing.
func (r *roster) entry(name string) *entry {
	if r.entries[name] == nil {
		r.entries[name] = &entry{}
	}
	return r.entries[name]
}

// readHearsay copies what hearsay shows of a process into the entry of its name.
func (m *Memberlist) readHearsay(id string) {
	r := &m.roster
	known, _ := m.node.View().Get(id)
	m.noteForReprieves(id, known)
	address, runsOriginal := known.Service(serviceName)
	if !runsOriginal || !isPresent(known) {
		r.dropHeard(id)
		return
	}
	heard, ok := fromHearsay(id, address, m.node.Metadata().Shared(id, uint64(known.Generation)))
	if !ok {
		return // after a restart, the member stays as it is until its new state is there
	}
	r.dropHeard(id)
	e := r.entry(heard.Name)
	e.heard = append(e.heard, heard)
	r.names[id] = heard.Name
	r.due[heard.Name] = true
	m.table.addContact(address, heard.Name)
}

// dropHeard removes what hearsay has shown of a process.
func (r *roster) dropHeard(id string) {
	name, ok := r.names[id]
	if !ok {
		return
	}
	e := r.entry(name)
	e.heard = slices.DeleteFunc(e.heard, func(p member) bool { return p.id == id })
	delete(r.names, id)
	r.due[name] = true
}

// apply decides about a name, and does what follows. No other function changes a standing.
func (m *Memberlist) apply(name string) {
	r := &m.roster
	e, last := r.entry(name), r.shown[name]
	answers := m.answers(e.inquiries) // first, because a search changes the listing before it ends
	listed := m.table.listing(name)
	if listed.id == m.node.ID() && listed.word == originalListed {
		listed.mode = m.mode()
		m.publish(listed.member)
	}
	processes, described := m.gather(e, listed, last)

	d := decide(processes, answers)

	wasSought := e.standings[last.id] == standingSought
	e.standings = d.standings
	e.inquiries = m.inquire(d.questions, e.inquiries, described)
	for _, conflict := range d.conflicts {
		if !slices.Contains(e.conflicts, conflict) {
			m.reportConflict(described[conflict.id], described[conflict.rival])
		}
	}
	e.conflicts = d.conflicts
	if next := described[d.holder]; next != last {
		m.show(name, last, next, d.event)
	}
	if d.event == eventLeave && !wasSought {
		m.lookForPlain(last)
	}

	for _, s := range d.standings {
		if !s.isSettled() {
			r.due[name] = true
		}
	}
	if d.holder == "" && len(e.heard) == 0 && !r.due[name] {
		delete(r.entries, name)
	}
}

// gather returns the processes that claim a name, and by ID what the program would see of each. listed is the one that
// the original has, and last the one that the program sees.
func (m *Memberlist) gather(e *entry, listed listing, last member) (processes []process, described map[string]member) {
	described = map[string]member{}
	earlier := e.generations
	e.generations = map[string]hearsay.Generation{}
	for i, claim := range slices.Concat(e.heard, []member{listed.member, last}) {
		if _, isDone := described[claim.id]; isDone || claim.Node == nil {
			continue
		}
		isHeard := i < len(e.heard)
		f := m.factsOf(claim, isHeard, listed)
		f.hearsay = e.recallDeath(claim.id, f)
		e.generations[claim.id] = m.generationOf(claim.id)
		f.hasRestarted = earlier[claim.id] != 0 && earlier[claim.id] != e.generations[claim.id]
		if f.original == originalListed {
			claim.isListed = true
			if f.isSelf || f.isPlain {
				claim = listed.member // hearsay's description is older
			}
		}

		isShown := claim.id == last.id
		hasSameMeta := isShown && bytes.Equal(claim.Meta, last.Meta)
		switch {
		case !isHeard && f.original != originalListed:
			// Neither protocol describes it any more, so there is nothing to admit.
			if isShown {
				claim.Node = last.Node
			}
		case hasSameMeta && claim.versions() == last.versions():
		// It has been admitted as it is.
		case m.admitMember(claim) == nil:
			f.hasNewMeta = !hasSameMeta
		default:
			f.isRefused = true
			if isShown {
				claim.Node = last.Node
			}
		}
		described[claim.id] = claim
		processes = append(processes, process{id: claim.id, was: e.standings[claim.id], facts: f})
	}
	return processes, described
}

// factsOf returns what the two protocols say about a process. isHeard: hearsay has given its name and Meta.
func (m *Memberlist) factsOf(claim member, isHeard bool, listed listing) facts {
	known, isKnown := m.node.View().Get(claim.id)
	_, runsOriginal := known.Service(serviceName)
	f := facts{
		isSelf:      claim.id == m.node.ID(),
		inModeBoth:  m.mode() == Both,
		isPlain:     m.table.isPlain(claim.Node),
		isUp:        known.Status == hearsay.StatusUp,
		hasReprieve: m.roster.reprieves.covers(known),
	}
	if listed.id == claim.id {
		f.original = listed.word
	}
	switch {
	case isHeard:
		f.hearsay = hearsayLive
	case !isKnown, isPresent(known) && !runsOriginal:
		f.hearsay = hearsayUnknown
	case isPresent(known):
		f.hearsay = hearsayPartial
	case known.Status == hearsay.StatusDead:
		f.hearsay = hearsayDead
	default:
		f.hearsay = hearsayLeft
	}
	return f
}

// publish describes this node in hearsay. That fails only after the end of the node.
func (m *Memberlist) publish(self member) {
	_ = m.node.Metadata().SetLabelsEntry(modeLabel, string(self.mode))
	_ = m.node.Metadata().SetLabelsEntry(nodeLabel, self.label())
}

// show replaces the member with a name, and tells the program.
func (m *Memberlist) show(name string, last, next member, what event) {
	m.roster.mu.Lock()
	defer m.roster.mu.Unlock()
	if what == eventLeave {
		delete(m.roster.shown, name)
	} else {
		m.roster.shown[name] = next
	}
	if last.isListed {
		m.roster.listed--
	}
	if next.isListed {
		m.roster.listed++
	}
	if last.Node != nil && last.id != next.id {
		m.table.removeContact(addressOf(last.Node), name)
	}
	if m.conf.Events == nil || m.running.Err() != nil {
		return
	}
	switch what {
	case eventJoin:
		m.conf.Events.NotifyJoin(next.Node)
	case eventUpdate:
		m.conf.Events.NotifyUpdate(next.Node)
	case eventLeave:
		m.conf.Events.NotifyLeave(last.Node)
	}
}

// reportConflict tells the operator and the program that two processes run with one name.
func (m *Memberlist) reportConflict(holder, rival member) {
	if m.running.Err() != nil {
		return
	}
	m.logf("ERR", "two processes use the name %q, at %v and %v: stop one, or give it another name", holder.Name, holder.Address(), rival.Address())
	if m.conf.Conflict != nil {
		m.conf.Conflict.NotifyConflict(holder.Node, rival.Node)
	}
}
