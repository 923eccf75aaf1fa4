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
	*memberlist.Node // for the program; it never changes
	id               string
	isListed         bool              // the original has it
	mode             Mode              // empty if hearsay does not show it
	state            *hearsay.Metadata // from which it is decoded, or nil
}

func fromOriginal(n *memberlist.Node) member {
	copied := *n
	copied.DMax &^= hearsayBit
	return member{Node: &copied, id: idOf(n.Name, addressOf(n)), isListed: true}
}

// fromHearsay decodes the state of the member with an ID. It reports false if that is missing or invalid.
func fromHearsay(id string, address netip.AddrPort, state *hearsay.Metadata) (member, bool) {
	b, err := base64.StdEncoding.DecodeString(state.Labels[nodeLabel])
	name, b, ok := cutField(b)
	if err != nil || !ok || len(b) < 6 || len(b) > 6+memberlist.MetaMaxSize || idOf(string(name), address) != id {
		return member{}, false
	}
	return member{id: id, mode: Mode(state.Labels[modeLabel]), state: state, Node: &memberlist.Node{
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

func clusterOf(label string) string { return fit("memberlist/" + label) }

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
	changed   chan struct{}
	accepting sync.Mutex // the original never calls the AliveDelegate concurrently
	// mu is held while the program is told of a change. So a reader that the change has woken waits for it, and then sees it.
	mu    sync.RWMutex
	shown map[string]member // by name

	reconciling        sync.Mutex           // protects the rest, and orders the changes of shown
	decoded            map[string]member    // from hearsay, by ID
	asked, askedBefore map[string]*question // in this reconciliation and the last one, by ID
}

// question is whether a process answers the original's Ping. A yes is final. After a no, the node keeps asking.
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

func (r *roster) wake() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// followHearsay wakes the roster after each change in hearsay. If that node ends by itself, the original leaves too.
func (m *Memberlist) followHearsay() {
	if rosters, err := hearsay.Rosters(m.running, m.node, m.node.Metadata()); err == nil {
		rosters(func(*hearsay.RosterView[hearsay.Metadata]) bool { m.roster.wake(); return true })
	}
	if m.running.Err() == nil && !m.hasLeft.Load() {
		m.logf("WARN", "the hearsay node has ended, so memberlist leaves too; restart the program to join again")
		_ = m.Leave(m.conf.TCPTimeout) // at worst, the others see a crash
	}
}

// reconcile decides who holds each name, and tells the program of the differences.
func (m *Memberlist) reconcile() {
	r, holders := &m.roster, map[string]member{}
	r.reconciling.Lock()
	defer r.reconciling.Unlock()
	r.asked, r.askedBefore = map[string]*question{}, r.asked
	for _, claim := range m.claims() {
		if other, ok := holders[claim.Name]; ok {
			claim = m.contest(other, claim)
		}
		holders[claim.Name] = claim
	}
	for name, last := range r.shown {
		if _, stays := holders[name]; !stays {
			m.show(last, member{})
			if known, _ := m.node.View().Get(last.id); known.Status == hearsay.StatusDead && !last.isListed {
				go m.ping(last, func() { m.joinOriginal(last) }) // it is back as plain memberlist, and has no seeds
			}
		}
	}
	for name, next := range holders {
		if last := r.shown[name]; last != next && (isSame(last, next) || m.accepts(next) == nil) {
			m.show(last, next)
		}
	}
}

// claims publishes this node, and returns the processes that run: first those that only the original shows.
func (m *Memberlist) claims() (claims []member) {
	view, states, decoded := m.node.View(), m.node.Metadata(), map[string]member{}
	for known := range view.Members() {
		claim := m.roster.decoded[known.ID] // after a restart, it stays until the new state is there
		address, runsOriginal := known.Service(serviceName)
		if state := states.Shared(known.ID, uint64(known.Generation)); state != nil && state != claim.state {
			if next, ok := fromHearsay(known.ID, address, state); ok {
				claim = next
				m.table.contacts.LoadOrStore(address, contact{name: next.Name})
			}
		}
		if claim.isListed = false; claim.Node != nil && runsOriginal && isPresent(known) && known.ID != m.node.ID() {
			decoded[known.ID] = claim
		}
	}
	for _, value := range m.table.listed.Range {
		claim := value.(member)
		if known, ok := decoded[claim.id]; ok && !m.table.contact(addressOf(claim.Node)).isPlain {
			known.isListed = true
			decoded[claim.id] = known
		} else if claim.id == m.node.ID() {
			claim.mode = map[bool]Mode{false: Alone, true: Both}[m.isBoth.Load()]
			_ = states.SetLabelsEntry(modeLabel, string(claim.mode)) // both fail only after the end of the node
			b := append(appendField(nil, []byte(claim.Name)), claim.PMin, claim.PMax, claim.PCur, claim.DMin, claim.DMax, claim.DCur)
			_ = states.SetLabelsEntry(nodeLabel, base64.StdEncoding.EncodeToString(append(b, claim.Meta...)))
			claims = append(claims, claim)
		} else if delete(decoded, claim.id); m.stillRuns(claim, view) {
			claims = append(claims, claim)
		}
	}
	m.roster.decoded = decoded
	return slices.AppendSeq(claims, maps.Values(decoded))
}

// stillRuns decides about a member that the original lists and hearsay does not show. If it has gone for hearsay, it may
// have returned as plain memberlist, of which this node has not heard yet. So it goes only when it also fails a Ping.
func (m *Memberlist) stillRuns(claim member, view *hearsay.View) bool {
	if known, isKnown := view.Get(claim.id); !isKnown || isPresent(known) || m.table.contact(addressOf(claim.Node)).isPlain {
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
	if !first.yes.Load() && first.no.Load() && second.yes.Load() {
		return other
	} else if first.yes.Load() && second.yes.Load() && !second.isReported && m.running.Err() == nil {
		m.logf("ERR", "two processes use the name %q, at %v and %v: stop one, or give it another name", holder.Name, holder.Address(), other.Address())
		if second.isReported = true; m.conf.Conflict != nil {
			m.conf.Conflict.NotifyConflict(holder.Node, other.Node)
		}
	}
	return holder
}

// ask returns the question about a process, and pings it if no Ping is on its way. A new result wakes the roster.
func (m *Memberlist) ask(claim member) *question {
	q := cmp.Or(m.roster.asked[claim.id], m.roster.askedBefore[claim.id], new(question))
	if m.roster.asked[claim.id] = q; claim.id == m.node.ID() {
		q.yes.Store(true)
	} else if !q.yes.Load() && m.running.Err() == nil && !q.isOpen.Swap(true) {
		go func() {
			defer q.isOpen.Store(false)
			ping := func() { m.ping(claim, func() { q.yes.Store(true); m.roster.wake() }) }
			defer time.AfterFunc(m.conf.ProbeTimeout*9/10, ping).Stop() // for a process that has started meanwhile
			if ping(); !q.yes.Load() && !q.no.Swap(true) {
				m.roster.wake()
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

// isSame reports whether the original would report no change from one member to the other.
func isSame(a, b member) bool { return a.id == b.id && slices.Equal(a.Meta, b.Meta) }

// show makes one change, and tells the program. A member without a Node stands for none.
func (m *Memberlist) show(last, next member) {
	m.roster.mu.Lock()
	defer m.roster.mu.Unlock()
	if next.Node == nil {
		delete(m.roster.shown, last.Name)
	} else {
		m.roster.shown[next.Name] = next
	}
	if last.Node != nil && last.id != next.id {
		m.table.contacts.CompareAndDelete(addressOf(last.Node), contact{name: last.Name})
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
