package hearsaymemberlist

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// What a node publishes in hearsay. The service is in its record, so others know at once that it runs the original.
const (
	serviceName = "memberlist"
	modeLabel   = "memberlist.mode"
	nodeLabel   = "memberlist.node" // in base64: the name as a field, the six versions, and Meta
)

// member is a process that claims a name.
type member struct {
	*memberlist.Node    // for the program; it never changes
	id                  string
	isListed, isDropped bool // the original has it; it had it until a moment ago
	mode                Mode // empty if hearsay does not show it
}

func fromOriginal(n *memberlist.Node) member {
	copied := *n
	copied.DMax &^= hearsayBit
	return member{Node: &copied, id: idOf(n.Name, addressOf(n)), isListed: true}
}

// fromHearsay decodes the state of the member with an ID. It reports false if that is missing or invalid.
func fromHearsay(id string, address netip.AddrPort, state *hearsay.Metadata) (member, bool) {
	labels := cmp.Or(state, &hearsay.Metadata{}).Labels
	b, err := base64.StdEncoding.DecodeString(labels[nodeLabel])
	name, b, ok := cutField(b)
	if err != nil || !ok || len(b) < 6 || len(b) > 6+memberlist.MetaMaxSize || idOf(string(name), address) != id {
		return member{}, false
	}
	return member{id: id, mode: Mode(labels[modeLabel]), Node: &memberlist.Node{
		Name: string(name), Addr: address.Addr().AsSlice(), Port: address.Port(),
		PMin: b[0], PMax: b[1], PCur: b[2], DMin: b[3], DMax: b[4], DCur: b[5], Meta: b[6:],
	}}, true
}

// isPresent reports whether a member of hearsay's view would be one in the original.
func isPresent(m hearsay.Member) bool { return m.Status.Live() && m.Status != hearsay.StatusLeaving }

// addressOf returns the address of a node. Packets for an unspecified one reach the own host.
func addressOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	if ip.Unmap().IsUnspecified() {
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// idOf returns the node ID of a process. With the address in it, two processes with one name can both run, as in the original.
func idOf(name string, address netip.AddrPort) string { return fit(name + "@" + address.String()) }
func clusterOf(label string) string                   { return fit("memberlist/" + label) }

// fit returns a text as it is if hearsay accepts it as a name, and otherwise its start and its hash.
func fit(text string) string {
	if len(text) <= transport.MaxNameBytes && text == strings.ToValidUTF8(text, "") {
		return text
	}
	hash := fmt.Sprintf("#%.8x", sha256.Sum256([]byte(text)))
	return strings.ToValidUTF8(text[:min(len(text), transport.MaxNameBytes-len(hash))], "") + hash
}

// roster has the members that the program sees. They follow hearsay's view, and the original for all others.
type roster struct {
	pending   sync.Map      // the names that have news, or that the last reconciliation has left open
	changed   chan struct{} // wakes the goroutine that settles them
	accepting sync.Mutex    // the original never calls the AliveDelegate concurrently
	// mu is held while the program is told of a change. So a reader that the change has woken waits for it, and then sees it.
	mu    sync.RWMutex
	shown map[string]member // by name

	reconciling        sync.Mutex           // protects the rest, and orders the changes of shown
	heard              map[string][]member  // the processes that hearsay shows, by name
	names              map[string]string    // their names, by ID
	asked, askedBefore map[string]*question // in this reconciliation and the last one
	reprieves          reprieves
}

// question is whether a process answers the original's Ping. A yes is final. After a no, by silence or a closed port, the node keeps asking.
type question struct {
	yes, no, isOpen atomic.Bool
	isReported      bool // as a conflict
}

// members returns the shown members in a random order.
func (r *roster) members() []member {
	r.mu.RLock()
	defer r.mu.RUnlock()
	all := slices.AppendSeq(make([]member, 0, len(r.shown)), maps.Values(r.shown))
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (r *roster) wake(name string) {
	r.pending.Store(name, true)
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// followHearsay passes the changes in hearsay to the roster. If that node ends by itself, the original leaves too.
func (m *Memberlist) followHearsay() {
	if rosters, err := hearsay.Rosters(m.running, undoubting{m.node}, m.node.Metadata()); err == nil {
		for view := range rosters {
			m.reconcile(false, view.Changed()...)
		}
	}
	if m.running.Err() == nil && !m.hasLeft.Load() {
		m.logf("WARN", "the hearsay node has stopped, so memberlist leaves too; restart the program to join again")
		_ = m.Leave(m.conf.TCPTimeout) // at worst, the others see a crash
	}
}

// reconcile reads some members from hearsay, and then settles all names that are pending. With isFull it reads all: Join
// cannot wait for followHearsay, and that skips a change which is undone at once.
func (m *Memberlist) reconcile(isFull bool, ids ...string) {
	r := &m.roster
	r.reconciling.Lock()
	defer r.reconciling.Unlock()
	if isFull {
		ids = slices.Collect(maps.Keys(r.names))
		m.node.Members()(func(known hearsay.Member) bool { ids = append(ids, known.ID); return true })
	}
	for _, id := range ids {
		known, _ := m.node.View().Get(id)
		m.noteForReprieves(id, known)
		address, runsOriginal := known.Service(serviceName)
		isOld := func(claim member) bool { return claim.id == id }
		if name, ok := r.names[id]; ok && !(runsOriginal && isPresent(known)) {
			if r.heard[name] = slices.DeleteFunc(r.heard[name], isOld); len(r.heard[name]) == 0 {
				delete(r.heard, name)
			}
			r.pending.Store(name, true)
			delete(r.names, id)
		} else if claim, ok := fromHearsay(id, address, m.node.Metadata().Shared(id, uint64(known.Generation))); ok && isPresent(known) {
			r.names[id], r.heard[claim.Name] = claim.Name, append(slices.DeleteFunc(r.heard[claim.Name], isOld), claim)
			r.pending.Store(claim.Name, true)
			m.table.contacts.LoadOrStore(address, contact{name: claim.Name})
		} // after a restart, the member stays as it is until its new state is there
	}
	m.testify()
	r.asked, r.askedBefore = map[string]*question{}, r.asked
	for name := range maps.Collect(r.pending.Range) { // a copy, because settle can leave a name open
		r.pending.Delete(name)
		m.settle(name.(string))
	}
}

// settle decides who holds a name, and tells the program of a change.
func (m *Memberlist) settle(name string) {
	r, last, next := &m.roster, m.roster.shown[name], member{}
	for _, claim := range m.claims(name) {
		if isSame(last, claim) || m.accepts(claim) == nil {
			next = m.contest(next, claim)
		} else if r.pending.Store(name, true); claim.id == last.id { // only its new Meta is refused
			next = m.contest(next, last)
		}
	}
	known, _ := m.node.View().Get(last.id)
	if _, runsOriginal := known.Service(serviceName); next.Node == nil && runsOriginal && isPresent(known) && name != m.conf.Name {
		r.pending.Store(name, true) // hearsay has the member, but not yet its state
	} else if next.Node == nil && r.reprieves.covers(known) {
		r.pending.Store(name, true)
		return
	} else if last != next {
		m.show(name, last, next)
	}
	if next.Node == nil && known.Status == hearsay.StatusDead && !last.isListed {
		go m.ping(last, func() { m.joinOriginal(last) }) // it may be back as plain memberlist, without seeds
	}
}

// claims returns the running processes with a name. For that of this node, it also publishes the node.
func (m *Memberlist) claims(name string) []member {
	claims := slices.DeleteFunc(slices.Clone(m.roster.heard[name]), func(claim member) bool { return claim.id == m.node.ID() })
	value, isListed := m.table.listed.Load(name)
	listed, _ := value.(member)
	i := slices.IndexFunc(claims, func(claim member) bool { return claim.id == listed.id })
	switch known, _ := m.node.View().Get(listed.id); {
	case !isListed || listed.isDropped && (known.Status != hearsay.StatusDead || m.roster.shown[name].id != listed.id): // see NotifyLeave
	case listed.id == m.node.ID():
		listed.mode = map[bool]Mode{false: Alone, true: Both}[m.isBoth.Load()]
		b := append(appendField(nil, []byte(name)), listed.PMin, listed.PMax, listed.PCur, listed.DMin, listed.DMax, listed.DCur)
		_ = m.node.Metadata().SetLabelsEntry(modeLabel, string(listed.mode)) // both fail only after the end of the node
		_ = m.node.Metadata().SetLabelsEntry(nodeLabel, base64.StdEncoding.EncodeToString(append(b, listed.Meta...)))
		return append(claims, listed)
	case i >= 0 && m.table.contact(addressOf(listed.Node)).isPlain:
		claims[i] = listed
	case i >= 0:
		claims[i].isListed = true
	case m.stillRuns(listed):
		return append(claims, listed)
	}
	return claims
}

// stillRuns decides about a member that the original lists and hearsay does not show. If it has gone for hearsay, it may
// have returned as plain memberlist, of which this node has not heard yet. So it goes only when it also fails a Ping.
func (m *Memberlist) stillRuns(claim member) bool {
	known, isKnown := m.node.View().Get(claim.id)
	if !isKnown || isPresent(known) || m.table.contact(addressOf(claim.Node)).isPlain {
		return true
	}
	if m.roster.shown[claim.Name].id == claim.id && m.roster.reprieves.covers(known) {
		m.roster.pending.Store(claim.Name, true)
		return true // Pings would only pile up in its socket
	}
	q := m.ask(claim, "")
	return q.yes.Load() || !q.no.Load() && m.roster.shown[claim.Name].id == claim.id
}

// contest returns the holder of a name that two processes claim. The one that is shown keeps it, unless it is silent: that
// is a restart at a new address. If both answer, it is a conflict. A new process that is up need not answer: Pings would swamp it.
func (m *Memberlist) contest(holder, other member) member {
	if self := m.node.ID(); holder.Node == nil {
		return other
	} else if other.id == self || holder.id != self && other.id == m.roster.shown[other.Name].id {
		holder, other = other, holder
	}
	known, _ := m.node.View().Get(other.id)
	wasAsked := slices.ContainsFunc(slices.Collect(maps.Keys(m.roster.askedBefore)), func(key string) bool { return strings.HasPrefix(key, other.id) })
	if (wasAsked || known.Status != hearsay.StatusUp) && !m.ask(other, holder.id).yes.Load() {
		return holder
	} else if first := m.ask(holder, other.id); first.no.Load() && !first.yes.Load() {
		return other
	} else if first.yes.Load() && m.ask(other, holder.id).yes.Load() && !first.isReported && m.running.Err() == nil {
		m.logf("ERR", "two processes use the name %q, at %v and %v: stop one, or give it another name", holder.Name, holder.Address(), other.Address())
		if first.isReported = true; m.conf.Conflict != nil {
			m.conf.Conflict.NotifyConflict(holder.Node, other.Node)
		}
	}
	return holder
}

// ask returns the question about a process, and pings it if no Ping is on its way. Each rival and each restart gets a new answer.
func (m *Memberlist) ask(claim member, rival string) *question {
	known, _ := m.node.View().Get(claim.id)
	r, key := &m.roster, fmt.Sprint(claim.id, rival, known.Generation)
	q := cmp.Or(r.asked[key], r.askedBefore[key], new(question))
	r.asked[key] = q
	if r.pending.Store(claim.Name, true); claim.id == m.node.ID() {
		q.yes.Store(true)
	} else if !q.yes.Load() && m.running.Err() == nil && !q.isOpen.Swap(true) {
		go func() {
			defer q.isOpen.Store(false)
			ping := func() { m.ping(claim, func() { q.yes.Store(true); r.wake(claim.Name) }) }
			knock := func() {
				if m.port.knock(claim, m.conf.ProbeTimeout) == portClosed {
					q.no.Store(true)
					r.wake(claim.Name)
				}
			}
			meanwhile := []func(){knock, ping, ping, ping, ping} // a Ping can be lost, or come before the process starts
			for i := 0; i < len(meanwhile) && !q.no.Load(); i++ {
				defer time.AfterFunc(m.conf.ProbeTimeout*time.Duration(2*i+1)/10, meanwhile[i]).Stop()
			}
			if ping(); !q.yes.Load() && !q.no.Swap(true) {
				r.wake(claim.Name)
			}
		}()
	}
	return q
}

func (m *Memberlist) ping(claim member, onAnswer func()) {
	if _, err := m.Ping(claim.Name, net.UDPAddrFromAddrPort(addressOf(claim.Node))); err == nil {
		onAnswer()
	}
}

// accepts applies the program's rules to a member.
func (m *Memberlist) accepts(claim member) error {
	m.roster.accepting.Lock()
	defer m.roster.accepting.Unlock()
	if err := m.conf.IPAllowed(claim.Addr); err != nil || m.conf.Alive == nil {
		return err
	}
	return m.conf.Alive.NotifyAlive(claim.Node)
}

func isSame(a, b member) bool { return a.id == b.id && slices.Equal(a.Meta, b.Meta) } // no event is due

// show makes one change, and tells the program. A member without a Node stands for none.
func (m *Memberlist) show(name string, last, next member) {
	m.roster.mu.Lock()
	defer m.roster.mu.Unlock()
	if m.roster.shown[name] = next; next.Node == nil {
		delete(m.roster.shown, name)
	}
	if last.Node != nil && last.id != next.id && m.table.contact(addressOf(last.Node)).name == name {
		m.table.contacts.Delete(addressOf(last.Node))
	}
	switch events := m.conf.Events; {
	case events == nil || m.running.Err() != nil:
	case next.Node == nil:
		events.NotifyLeave(last.Node)
	case last.Node == nil:
		events.NotifyJoin(next.Node)
	case !isSame(last, next):
		events.NotifyUpdate(next.Node)
	}
}
